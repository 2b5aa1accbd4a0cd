package streamtest

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/stream"
)

// defaultTimeout is the default of Job.SetTimeout.
const defaultTimeout = 30 * time.Second

// Job is a job that runs on goroutines while the test feeds its sources. Call its methods only on the test's goroutine.
// A method that waits fails the test if the job fails, or if the wait exceeds the timeout; the message lists the
// records that have arrived, how much each source has read, and the watermark of each operator.
type Job[T any] struct {
	control *control
	out     *jobOutput[T]
}

// Start starts a whole job on the production engine, with the real clock and with checkpoints in
// memory. build adds the sources, usually with Source.Stream, and returns the stream that the test
// checks. It is called again by each Restore. The checkpoint and restart settings that build makes
// are ignored: only the test takes checkpoints and restarts the job.
//
// The job is cancelled when the test ends. A failure that Failure has not returned fails the test.
func Start[T any](t testing.TB, build func(*stream.Job) stream.Stream[T], opts ...SharedOption) *Job[T] {
	t.Helper()
	out := &jobOutput[T]{}
	c := &control{t: t, blobs: mem.New(), timeout: defaultTimeout, wake: make(chan struct{}, 1), rollBack: out.rollBack}
	out.notify = c.notify
	c.describe = func() *stream.Job {
		t.Helper()
		j, s := describe(t, build)
		stream.To(s, outputID, out)
		return j
	}
	c.start(opts)
	return &Job[T]{c, out}
}

// SetTimeout sets how long each later call may wait. d must be positive. The default is 30 seconds.
func (j *Job[T]) SetTimeout(d time.Duration) {
	j.control.t.Helper()
	if d <= 0 {
		j.control.t.Fatalf("SetTimeout(%v): the timeout must be positive", d)
	}
	j.control.timeout = d
}

// Next waits for the next n records of the output and returns them. Records count as soon as they
// are emitted, without a checkpoint. The order between keys is not defined.
func (j *Job[T]) Next(n int) []T {
	j.control.t.Helper()
	if n < 0 {
		j.control.t.Fatalf("Next(%d): the number of records is negative", n)
	}
	j.control.awaitOutput(n, j.out.waiting, func() string {
		return list(plain, head(j.out.take(j.out.waiting())))
	})
	return j.out.take(n)
}

// Expect waits for as many records as want has, as Next does, and fails the test with t.Error
// unless they equal want in any order. Records are compared as by Output.Expect.
//
// Without arguments, Expect does not wait, and checks that no record is waiting to be taken. Call
// Checkpoint or Wait first, so that the job has processed its input.
func (j *Job[T]) Expect(want ...T) {
	j.control.t.Helper()
	n := len(want)
	if n == 0 {
		n = j.out.waiting()
	}
	if missing, extra := compare(want, j.Next(n)); len(missing)+len(extra) > 0 {
		form := verb(head(missing), head(extra))
		j.control.t.Errorf("the output differs: %s missing, %s unexpected\nmissing %s\nunexpected %s%s",
			count(missing), count(extra), list(form, head(missing)), list(form, head(extra)), j.control.attempt.balance())
	}
}

// Checkpoint waits until the job has read all that was pushed to its Sources, and then takes a
// checkpoint. Output that an operator emits later, such as that of timers that are still firing,
// follows the checkpoint; wait for it with Expect first if the checkpoint must cover it.
func (j *Job[T]) Checkpoint() {
	j.control.t.Helper()
	j.control.checkpoint()
}

// Crash ends the job without a snapshot, so that all progress since the last checkpoint is lost.
// The output since that checkpoint is withdrawn. After Restore the job emits it again, even if the
// test has already taken it.
func (j *Job[T]) Crash() {
	j.control.t.Helper()
	j.control.crash()
}

// Stop waits until the job has read all that was pushed to its Sources, and then stops it with a
// final snapshot. Open windows and timers are kept.
func (j *Job[T]) Stop() {
	j.control.t.Helper()
	j.control.stop()
}

// Restore starts the job again after Crash, Stop or Failure, from its last snapshot or, if there is
// none, from scratch. Pass Parallelism or Backend to change these settings.
func (j *Job[T]) Restore(opts ...SharedOption) {
	j.control.t.Helper()
	j.control.restore(opts)
}

// Failure waits until the job fails and returns its error. It fails the test if the job finishes
// instead. The output is withdrawn as by Crash.
func (j *Job[T]) Failure() error {
	j.control.t.Helper()
	return j.control.failure()
}

// Wait waits until the job has finished, which needs all its sources to end. It returns the output
// of all attempts as an exactly-once sink would publish it, whether or not the test has taken it.
func (j *Job[T]) Wait() []T {
	j.control.t.Helper()
	j.control.finish()
	return j.out.all()
}
