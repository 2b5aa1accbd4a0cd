package connectortest

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
)

// SinkCase describes a sink and its empty destination to [TestSink].
type SinkCase[T, C any] struct {
	// Sink creates the sink. It is called for every attempt, as if in a new process, and each sink
	// must write to the same destination.
	Sink func() connector.Sink[T, C]
	// Record returns the record with the number n. The numbers begin at 1, and a test uses fewer
	// than 10,000. The same number must give the same record.
	Record func(n int) T
	// Read returns the numbers of all records that a consumer of the destination can see, in any
	// order and with all duplicates. If records are missing, the suite calls Read again until
	// Timeout has passed.
	Read func() ([]int, error)
	// Delayed is true if the sink keeps output open across checkpoints. A committed record must then
	// be visible only after [connector.Finisher.Finish] and the commit that follows it.
	Delayed bool
	// Idempotent is true if an at-least-once sink must leave no duplicates at the end of a job,
	// for example because it writes by key.
	Idempotent bool
	// Timeout limits each call of the sink, and the wait for committed records to become visible.
	// The default is 60 s.
	Timeout time.Duration
}

// TestSink is the acceptance suite for sinks. It calls writers and committers in the order in which
// the engine does, and compares the destination with the sink's delivery guarantee:
//
//   - [connector.ExactlyOnce]: a record is not visible before its checkpoint is complete, is visible
//     after the commit, appears once and never disappears. The records after the last completed
//     checkpoint of a failed attempt never become visible.
//   - [connector.AtLeastOnce]: a record is visible after Flush, or after the commit if the sink has a
//     committer. The suite writes the records after the last completed checkpoint again.
//   - [connector.None]: all records are visible at the end of the input. Only EndOfInput runs.
//
// Each subtest calls newCase once, which must create an empty destination and may call t.Parallel.
// The subtests are:
//
//   - EndOfInput, Checkpoints: a job without failures, with empty intervals, failed checkpoints,
//     lost notifications and several pending checkpoints.
//   - Crash, Failure: an attempt ends between any two calls, or between the commits of a
//     checkpoint. After a crash, Close is called only when the next attempt has recovered. After a
//     failure, Close is called at once.
//   - CrashInCommit, CrashInRecovery: an attempt ends at a write to the sink's storage during
//     Commit, or at any step of its recovery.
//   - RepeatedCommit: the same committer and later attempts commit the same committables again.
//   - Rescale: the parallelism rises and falls while commits are pending.
//   - FencedWriter, FencedCommit, FencedSweep: an attempt continues after a newer attempt has
//     started. Its calls may fail, and the suite cancels a call that keeps retrying.
//   - Savepoint, Fresh: the job resumes from a savepoint, also in another checkpoint directory, or
//     begins a new lineage.
//   - Random: seeded random sequences of these events.
//
// A failure lists the calls that led to it.
func TestSink[T, C any](t *testing.T, newCase func(t *testing.T) SinkCase[T, C]) {
	for _, scenario := range sinkScenarios() {
		t.Run(scenario.name, func(t *testing.T) { scenario.run(t, newCase(t).untyped(t)) })
	}
}

// sinkScenario is a subtest of TestSink. Its script returns the attempt that finishes the job.
type sinkScenario struct {
	name   string
	script func(*sinkJob) *sinkAttempt
}

const endOfInputScenario = "EndOfInput"

func (s sinkScenario) run(t testing.TB, c untypedCase) {
	j := newSinkJob(t, c)
	if j.delivery == connector.None && s.name != endOfInputScenario {
		t.Skip("the sink has no delivery guarantee")
	}
	defer j.closeAll()
	s.script(j).endInput()
	j.checkEnd()
}
