package connectortest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
)

var errFenced = errors.New("connectortest: a newer attempt has claimed the job")

// sinkAttempt does what the engine does with a sink during one attempt. After the attempt has ended,
// its methods have no effect, so a script may crash at any step and run on.
type sinkAttempt struct {
	job     *sinkJob
	sink    untypedSink
	number  int64
	lineage string
	storage *attemptStorage
	ctx     context.Context
	cancel  context.CancelFunc

	parallelism int
	committer   *untypedCommitter
	writers     []*untypedWriter
	// open holds each writer's records since the last barrier.
	open [][]int
	// pending holds the barriers whose committables are not known to be committed, oldest first.
	pending []*sinkBarrier

	firstCheckpoint, nextCheckpoint int64
	completedUpTo, committedUpTo    int64
	// reusable is the newest committed checkpoint that the latest checkpoint no longer lists, and
	// notifiedUpTo is the last checkpoint that was passed to Writer.Committed.
	reusable, notifiedUpTo int64

	// stepsLeft is the number of steps before the attempt crashes. It is negative if there is no limit.
	stepsLeft int
	// calls is the number of calls that have not returned.
	calls                     int
	recovered, fenced, closed bool
}

// sinkBarrier is the output of all writers between two barriers.
type sinkBarrier struct {
	id      int64
	finish  bool
	records []int
	// committables are ordered by subtask.
	committables [][]byte
}

// claim begins an attempt and fences all earlier attempts. It does not call the sink yet.
func (j *sinkJob) claim(parallelism int) *sinkAttempt {
	for _, earlier := range j.attempts {
		earlier.fenced = true
	}
	j.lastAttempt++
	a := &sinkAttempt{
		job: j, sink: j.newSink(), number: j.lastAttempt, lineage: j.lineage, storage: &attemptStorage{blobs: j.storage},
		parallelism: parallelism, open: make([][]int, parallelism),
		firstCheckpoint: j.lastCheckpoint + 1, nextCheckpoint: j.lastCheckpoint + 1, stepsLeft: -1,
	}
	a.ctx, a.cancel = context.WithCancel(j.t.Context())
	j.attempts = append(j.attempts, a)
	j.rewindInput()
	j.logf("%s starts with parallelism %d", a, parallelism)
	return a
}

// start begins an attempt, recovers and checks the destination.
func (j *sinkJob) start(parallelism int) *sinkAttempt {
	a := j.claim(parallelism)
	a.recover()
	j.check()
	return a
}

func (a *sinkAttempt) String() string {
	if a.fenced {
		return fmt.Sprintf("attempt %d (fenced)", a.number)
	}
	return fmt.Sprintf("attempt %d", a.number)
}

func (a *sinkAttempt) context(subtask int) *Context {
	return &Context{
		Ctx: a.ctx, JobName: "connectortest", OperatorID: "sink",
		LineageID: a.lineage, Former: slices.Clone(a.job.former), AttemptNumber: a.number,
		SubtaskIndex: subtask, SubtaskCount: a.parallelism, Interval: time.Second, Timeout: time.Minute,
		Storage: a.storage, FirstCheckpointID: a.firstCheckpoint,
	}
}

// recover resolves the transactions of earlier attempts and creates the writers. Only then does it
// close the attempts that have crashed, whose Close must not help the recovery.
func (a *sinkAttempt) recover() {
	a.openCommitter()
	a.commitRestored()
	a.markCommitted()
	a.sweep()
	a.openWriters()
}

func (a *sinkAttempt) openCommitter() {
	ctx := a.context(0)
	created := a.call("NewCommitter", func() (err error) {
		a.committer, err = a.sink.newCommitter(ctx)
		return err
	})
	if created && a.committer == nil && a.job.delivery == connector.ExactlyOnce {
		a.job.fatalf("the sink is exactly-once, but NewCommitter returns nil.")
	}
}

// restored returns the committables that recovery must commit.
func (a *sinkAttempt) restored() [][]byte {
	if a.job.latest.proven {
		return nil
	}
	return a.job.latest.committables
}

func (a *sinkAttempt) inspectRestored() {
	if restored := a.restored(); len(restored) > 0 && a.committer.inspect != nil {
		a.call("Inspect", func() error { return a.committer.inspect(a.ctx, restored) })
	}
}

func (a *sinkAttempt) commitRestored() { a.send(a.restored(), "the restored checkpoint") }

// markCommitted records that the latest checkpoint is committed.
func (a *sinkAttempt) markCommitted() {
	if a.step() {
		a.job.latest.proven = true
	}
}

func (a *sinkAttempt) openWriters() {
	for subtask := range a.parallelism {
		ctx := a.context(subtask)
		a.callWriter(subtask, "NewWriter", func() error {
			w, err := a.sink.newWriter(ctx)
			if err == nil {
				a.writers = append(a.writers, w)
			}
			return err
		})
	}
	if !a.ended() {
		a.recovered = true
		a.job.committed()
		a.job.closeEnded()
	}
}

func (a *sinkAttempt) sweep() {
	if a.committer == nil {
		return
	}
	var outcome error
	if a.fenced {
		outcome = errFenced
	}
	a.call("Sweep", func() error { return a.committer.sweep(a.ctx, func() error { return outcome }) })
}

// write passes a batch of n records to each writer.
func (a *sinkAttempt) write(n int) {
	for subtask := range a.writers {
		a.writeTo(subtask, n)
	}
}

func (a *sinkAttempt) writeTo(subtask, n int) {
	if a.ended() {
		return
	}
	numbers, times := a.job.nextRecords(a, subtask, n)
	a.open[subtask] = append(a.open[subtask], numbers...)
	name := fmt.Sprintf("Write of %d records from record %d", n, numbers[0])
	a.callWriter(subtask, name, func() error { return a.writers[subtask].write(numbers, times) })
}

// flush flushes a writer. If finish is true, the writer first closes its open output.
func (a *sinkAttempt) flush(subtask int, finish bool) {
	w := a.writers[subtask].inner
	if finisher, ok := w.(connector.Finisher); ok && finish {
		a.callWriter(subtask, "Finish", func() error { return finisher.Finish(a.ctx) })
	}
	flushed := a.callWriter(subtask, "Flush", func() error { return w.Flush(a.ctx) })
	if flushed && a.committer == nil && !a.fenced && (finish || !a.job.delayed) {
		for _, n := range a.open[subtask] {
			a.job.records[n-1].flushed = true
		}
	}
}

// flushTimed flushes the writers that ask for a Flush between barriers.
func (a *sinkAttempt) flushTimed() {
	for subtask, w := range a.writers {
		if _, ok := w.inner.(connector.TimedFlusher); ok && len(a.open[subtask]) > 0 {
			a.flush(subtask, false)
		}
	}
}

// barrier passes the barrier of a checkpoint through all writers and returns the checkpoint's id.
// The checkpoint has failed unless complete is called with the id.
func (a *sinkAttempt) barrier() int64 { return a.passBarrier(false) }

// savepointBarrier is like barrier for a savepoint or a final snapshot.
func (a *sinkAttempt) savepointBarrier() int64 { return a.passBarrier(true) }

func (a *sinkAttempt) passBarrier(finish bool) int64 {
	b := &sinkBarrier{id: a.nextCheckpoint, finish: finish}
	a.nextCheckpoint++
	if !a.fenced { // A fenced attempt uses the same ids as its successor.
		a.job.lastCheckpoint = b.id
	}
	for subtask, w := range a.writers {
		if a.job.delivery != connector.None {
			a.flush(subtask, finish)
		}
		var committables [][]byte
		a.callWriter(subtask, fmt.Sprintf("PreCommit(%d)", b.id), func() (err error) {
			committables, err = w.preCommit(b.id)
			return err
		})
		b.committables = append(b.committables, committables...)
		b.records, a.open[subtask] = append(b.records, a.open[subtask]...), nil
	}
	if len(b.committables) > 0 && a.committer == nil {
		a.job.fatalf("PreCommit returns committables, but NewCommitter returns nil.")
	}
	a.pending = append(a.pending, b)
	return b.id
}

// unconfirmed returns the committables up to a checkpoint that are not known to be committed.
func (a *sinkAttempt) unconfirmed(id int64) (committables [][]byte) {
	for _, b := range a.pending {
		if b.id <= id {
			committables = append(committables, b.committables...)
		}
	}
	return committables
}

// complete completes a checkpoint and notifies the writers.
func (a *sinkAttempt) complete(id int64) {
	a.completeSilently(id)
	for subtask, w := range a.writers {
		if listener, ok := w.inner.(connector.CompletionListener); ok {
			a.callWriter(subtask, fmt.Sprintf("CheckpointComplete(%d)", id), func() error { return listener.CheckpointComplete(id) })
		}
	}
	if reusable := a.reusable; reusable > a.notifiedUpTo {
		a.notifiedUpTo = reusable
		for subtask, w := range a.writers {
			a.callWriter(subtask, fmt.Sprintf("Committed(%d)", reusable), func() error { return w.inner.Committed(reusable) })
		}
	}
}

// completeSilently completes a checkpoint whose notifications are lost. The checkpoint also covers
// the earlier checkpoints that have failed.
func (a *sinkAttempt) completeSilently(id int64) {
	if !a.step() {
		return
	}
	j := a.job
	j.logf("%s: checkpoint %d is complete", a, id)
	j.latest = sinkSnapshot{id: id, committables: a.unconfirmed(id), finished: j.latest.finished}
	a.completedUpTo, a.reusable = id, a.committedUpTo
	for _, b := range a.pending {
		if b.id > id {
			break
		}
		if b.finish {
			j.latest.finished = b.id
		}
		for _, n := range b.records {
			j.records[n-1].checkpoint = b.id
		}
	}
}

// send passes committables to Commit and reports whether they are committed.
func (a *sinkAttempt) send(committables [][]byte, what string) bool {
	if len(committables) == 0 {
		return !a.ended()
	}
	name := fmt.Sprintf("Commit of %d committables of %s", len(committables), what)
	return a.call(name, func() error { return a.committer.commit(a.ctx, committables) })
}

// commit commits all completed checkpoints.
func (a *sinkAttempt) commit() {
	id := a.completedUpTo
	if !a.send(a.unconfirmed(id), fmt.Sprintf("the checkpoints up to %d", id)) {
		return
	}
	a.committedUpTo = id
	a.pending = slices.DeleteFunc(a.pending, func(b *sinkBarrier) bool { return b.id <= id })
	if !a.fenced {
		a.job.committed()
	}
}

// commitPartly leaves the destination as a crash does after Commit has handled n committables. The
// attempt must end afterwards.
func (a *sinkAttempt) commitPartly(committables [][]byte, n int) {
	a.send(committables[:min(n, len(committables))], "a commit that is interrupted")
}

// checkpoint takes a checkpoint and commits it.
func (a *sinkAttempt) checkpoint() {
	a.complete(a.barrier())
	a.commit()
}

// suspend ends the attempt with a savepoint.
func (a *sinkAttempt) suspend() {
	a.complete(a.savepointBarrier())
	a.commit()
	a.markCommitted()
	a.job.check()
	a.close()
}

// endInput writes the remaining input and ends the attempt with a final snapshot.
func (a *sinkAttempt) endInput() {
	a.writeTo(0, len(a.job.replay)+1)
	for subtask := range a.writers {
		a.flush(subtask, true)
	}
	if a.committer == nil {
		a.job.check() // A job without checkpoints ends here.
	}
	a.suspend()
	a.job.closeAll()
}

func (a *sinkAttempt) ended() bool { return a.ctx.Err() != nil }

// crash ends the attempt without calling Close.
func (a *sinkAttempt) crash() {
	if !a.ended() {
		a.job.logf("%s ends", a)
		a.cancel()
	}
}

// fail ends the attempt as the engine does after an error of another operator.
func (a *sinkAttempt) fail() {
	a.crash()
	a.close()
}

// close closes the writers and the committer. Their errors count only if the attempt is intact.
func (a *sinkAttempt) close() {
	if a.closed || a.calls > 0 { // Close must not run concurrently with a call that hangs.
		return
	}
	a.closed = true
	for subtask, w := range a.writers {
		a.await(a.begin(fmt.Sprintf("writer %d: Close", subtask), w.inner.Close))
	}
	if a.committer != nil {
		a.await(a.begin("committer: Close", a.committer.close))
	}
	a.cancel()
}
