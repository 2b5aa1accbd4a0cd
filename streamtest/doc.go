// Package streamtest tests functions and jobs written with package stream.
//
// # Testing a function or a part of a job
//
// A Harness runs the operators that a job applies to one of its streams, step by step:
//
//	h := streamtest.Process(t, Click.RequestID, newDedupe)
//	h.Push(a, b, a)
//	h.Expect(a, b)
//
// Process and ProcessUnkeyed take a function, as stream.Process does. New takes any part of a job.
// CoProcess, KeyedBroadcastProcess, BroadcastProcess and NewConnected are their counterparts for
// two inputs, each of which has its own watermark and can end on its own.
//
// A harness runs the real engine: its planner, its operators, its state backends (see Backend), its
// routing by key group and its stage loop. It only leaves out the goroutines. All work happens on
// the test's goroutine during a step, and when the step returns, every record that it caused is in
// the outputs. Tests are therefore deterministic.
//
// The steps are Push, PushAt, Watermark, AdvanceClock, End, Snapshot, Restore and Rescale. Both clocks are virtual and
// move only in a step. Watermark advances event time. AdvanceClock advances the wall clock, which drives
// processing-time timers and a TTL on the wall clock. A call of stream.AsyncMap takes no time on that clock, unless it uses [Sleep].
//
// # Checking output and state
//
// Reading an Output consumes it: Take, TakeRecords and Expect see only the records emitted since
// the previous call of any of them. Side returns a side output. Late, Counter, Gauge and Histogram
// return metrics. Log output of functions goes to the test's log.
//
// Value, List, Map, Aggregating and Keys inspect keyed state. OperatorList, UnionList, Broadcast,
// Raw and KeyedRaw inspect the state of subtasks. Timers inspects timers. An inspection has no side
// effects: it calls no hook and refreshes no TTL.
//
// # Snapshots
//
// A snapshot is taken with a barrier and has the same format as a checkpoint. Rescale takes a
// snapshot and restores it, which creates every function again. Data that a function keeps in a
// field instead of in state is then lost, so the following steps expose the mistake. From starts a
// harness from the snapshot of another harness, for example of the previous version of the job. If
// the input had ended in a snapshot, it has still ended after Restore, and EndInput does not run
// again.
//
// # Testing a whole job
//
// Run runs a job as in production, on goroutines, but in this process and with checkpoints in
// memory. It returns the records that the job emitted. Survives runs the job a second time with
// injected crashes (AtRecord, AfterCheckpoint, AtRandom), optionally with a different parallelism
// after each crash, and compares the records of the two runs.
//
// Start runs a whole job in the background while the test feeds it through a Source:
//
//	in := streamtest.NewSource[Click](t)
//	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[Click] { return dedupe(in.Stream(j, "clicks")) })
//	in.Push(a, b, a)
//	job.Expect(a, b)
//
// The Job waits for output, takes checkpoints, crashes, stops and restores.
//
// # Failures
//
// Misuse of this package fails the test immediately. So does an error or panic in the code under
// test; the message gives the operator's id, the key if there is one, and the stack of a panic. Use
// Harness.Try to receive that error instead.
//
// A function that runs in a harness may end the test itself, for example with t.Fatal. It must not
// call steps or inspections of that harness. Harnesses are closed when the test ends, and an error
// from a function's Close fails the test.
package streamtest
