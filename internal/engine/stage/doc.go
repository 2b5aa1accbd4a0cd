// Package stage runs one subtask: a chain of operators on a single goroutine, which owns
// their state and timers. It is the boundary between a host and the operators, which never
// know their host. Batches, watermarks, barriers and control messages come in; batches,
// watermarks, barriers and the parts of snapshots go out.
//
// A batch is a Rows, which has no type parameter. A loop that calls a user's function converts it with Vals
// and Keys.
//
// # Order of calls
//
// A host creates each operator with its Factory, connects the chain and the Writer of each
// outgoing edge, and calls NewTask. It then either calls Task.Run on a goroutine of its own,
// or drives the task with Task.Open, Task.Work and Task.Close. It sends control messages with
// the Post methods, and receives snapshots and the end of the input through Host.
//
// Each step of a task handles the control messages, then fires due processing-time timers,
// continues an advance of event time, or reads one batch or control element. If the
// first operator is Asynchronous, the step lets it emit results before it reads.
//
// # Invariants
//
//   - A task takes a step only while every output has room, so control messages are handled
//     under back-pressure. Channel.Push blocks inside user code only if the output of one step
//     exceeds the overdraft.
//   - Records keep their order within a channel. A Writer flushes before it forwards a
//     watermark or a barrier.
//   - A task polls only the inputs that have signaled an element. Input does not wake it while an output is full.
//   - A watermark waits without waking the task only while it cannot advance the task's event time.
//   - A watermark is forwarded only after every operator has fired its timers up to it.
//   - An Asynchronous operator holds back watermarks, the idle status and the end of the
//     input until it has emitted the results of all earlier records. The rest of the chain
//     and the outputs see only what it has released. Barriers are not held back. The waiting records of a
//     Postponing operator hold back only the end of the input.
//   - While that operator is not ready, it receives only records that are ahead of a late
//     barrier. The upstream sources are then not polled until it is ready again; see Gate.
//   - At a barrier, operators only freeze their state. The host encodes and stores the
//     parts on other goroutines, and must release them.
//   - In exactly-once mode, a channel that has delivered a barrier is not read until all
//     channels have delivered it or the checkpoint is aborted.
//   - After the first failure of any operator, the task passes on no batch and no barrier, even if
//     user code has recovered the panic or ignored the error.
//   - A task outlives the end of its input, and keeps taking part in checkpoints until its
//     context ends.
//
// # Files
//
// The prefix of a file names its subject.
//
//   - task: the loop of a subtask. task_run.go opens, runs and ends it, and task_step.go chooses the work of each step.
//     task_barrieralign.go decides when a barrier has arrived, and task_epoch.go ends the epochs after which served
//     tables show a new state. task_async.go lets a barrier pass while an operator is not ready. task_readyset.go
//     finds the inputs that have elements.
//   - time: event time. time_advance.go lets a barrier pass while timers fire, and time_assigner.go replaces the event
//     time of the inputs with that of the first operator. time_notices.go informs later tasks when a source falls idle
//     or wakes up. time_restored.go withdraws the watermark that functions see after a restore.
//     time_waitingwatermarks.go decides which watermarks wake the task.
//   - flow: flow control, which docs/internals/flow-control.md explains. flow_pace.go and flow_intake.go bound the work
//     that is ahead of a barrier, flow_mergebatches.go merges queued batches, and flow_flushpolicy.go decides when
//     output is sent.
//   - load: the ends of the initial load and of the backlog. load_tracker.go has the rules, and the others apply them.
//     load_timers.go holds processing-time timers during a load, and load_unpause.go the timeouts of an assigner.
//   - edge: the writers between stages. edge_preaggregate.go aggregates records before the shuffle.
//   - failure: errors and panics. failure_content.go keeps the content of records out of them.
//     failure_badrecord.go names the record on which an operator fails, and
//     failure_divert.go sends it to an output.
//   - operator, connector: what operators and connectors implement, and what they receive from a host.
//   - rows: batches and their reuse.
//   - metrics: counters, gauges, histograms and the taps for sampling.
package stage
