package connectortest

import (
	"math/rand/v2"
	"sync"
)

func sinkScenarios() []sinkScenario {
	return []sinkScenario{
		{endOfInputScenario, runToEndOfInput},
		{"Checkpoints", runCheckpoints},
		{"Crash", func(j *sinkJob) *sinkAttempt { return endAtEveryStep(j, (*sinkAttempt).crash) }},
		{"Failure", func(j *sinkJob) *sinkAttempt { return endAtEveryStep(j, (*sinkAttempt).fail) }},
		{"CrashInCommit", crashInCommit},
		{"CrashInRecovery", crashInRecovery},
		{"RepeatedCommit", repeatCommits},
		{"Rescale", rescaleSink},
		{"FencedWriter", writeWhileFenced},
		{"FencedCommit", commitWhileFenced},
		{"FencedSweep", sweepWhileFenced},
		{"Savepoint", takeSavepoints},
		{"Fresh", startFresh},
		{"Random", runRandomSchedules},
	}
}

// runToEndOfInput has a writer without records, and a batch that exceeds the usual buffer sizes.
func runToEndOfInput(j *sinkJob) *sinkAttempt {
	a := j.start(3)
	a.writeTo(0, 1)
	a.writeTo(1, 1100)
	a.writeTo(1, 2)
	return a
}

func runCheckpoints(j *sinkJob) *sinkAttempt {
	a := j.start(2)
	a.checkpoint() // The first interval is empty.
	for range 5 {  // The writers may reuse the resources of committed checkpoints.
		a.write(2)
		a.flushTimed()
		a.write(1)
		id := a.barrier()
		j.check()
		a.complete(id)
		a.commit()
	}
	j.check()
	a.checkpoint()
	a.writeTo(1, 1)
	a.checkpoint()

	// The committables of a failed checkpoint belong to the next checkpoint.
	a.write(2)
	a.barrier()
	a.checkpoint()
	j.check()

	// Three checkpoints are pending, and a sweep must leave them and the open transactions alone.
	var ids [3]int64
	for i := range ids {
		a.write(2)
		ids[i] = a.barrier()
	}
	a.write(1)
	a.sweep()
	a.complete(ids[0])
	a.commit()
	j.check()
	a.completeSilently(ids[1])
	a.complete(ids[2])
	a.commit()
	j.check()
	return a
}

// endAtEveryStep runs one attempt for each step of a script, and ends the attempt before that step.
func endAtEveryStep(j *sinkJob, end func(*sinkAttempt)) *sinkAttempt {
	for steps, survived := 1, false; !survived; steps++ {
		a := j.start(2)
		a.stepsLeft = steps
		a.write(2)
		first := a.barrier()
		a.writeTo(0, 1)
		a.complete(first)
		a.commit()
		a.complete(a.barrier())
		a.commit()
		survived = !a.ended()
		end(a)
	}
	for n := 1; n < 4; n++ {
		a := j.start(2)
		a.leaveWork()
		a.commitPartly(j.latest.committables, n)
		end(a)
	}
	return j.start(2)
}

// leaveWork leaves every kind of work for a recovery: a failed and a completed checkpoint to commit,
// and a pending checkpoint and open transactions to abort.
func (a *sinkAttempt) leaveWork() {
	a.write(2)
	a.barrier()
	a.write(1)
	id := a.barrier()
	a.write(1)
	a.barrier()
	a.write(1)
	a.complete(id)
}

// crashInCommit ends attempts at the first writes of Commit to the sink's storage. The destination
// may then be ahead of what the sink has noted there.
func crashInCommit(j *sinkJob) *sinkAttempt {
	for writes, survived := 0, false; !survived && writes < 6; writes++ {
		a := j.start(2)
		a.leaveWork()
		j.logf("%s will crash after %d writes to the sink's storage", a, writes)
		a.storage.crashAfter(writes, a.cancel)
		a.commit()
		survived = !a.ended()
		a.crash()
	}
	return j.start(3)
}

func crashInRecovery(j *sinkJob) *sinkAttempt {
	for steps, survived := 1, false; !survived; steps++ {
		a := j.start(2)
		a.leaveWork()
		a.crash()
		a = j.claim(2)
		a.stepsLeft = steps
		a.recover()
		survived = !a.ended()
		a.crash()
	}
	a := j.start(2)
	a.leaveWork()
	a.crash()
	for n := 1; n < 4; n++ {
		a = j.claim(2)
		a.openCommitter()
		a.commitPartly(a.restored(), n)
		a.crash()
	}
	return j.start(2)
}

func repeatCommits(j *sinkJob) *sinkAttempt {
	a := j.start(2)
	a.write(2)
	a.complete(a.barrier())
	a.commit()
	a.send(j.latest.committables, "the same checkpoint again")
	j.check()

	// The second checkpoint lists the committables of the first, whose commit is still running.
	a.write(2)
	first := a.barrier()
	a.write(2)
	second := a.barrier()
	a.complete(first)
	running := j.latest.committables
	a.complete(second)
	a.send(running, "the previous checkpoint")
	a.crash()
	for range 2 {
		a = j.claim(2)
		a.openCommitter()
		a.inspectRestored()
		a.commitRestored()
		a.commitRestored()
		a.crash()
	}
	j.start(2).crash()
	return j.start(2) // The checkpoint is proven committed, so this attempt does not commit it.
}

func rescaleSink(j *sinkJob) *sinkAttempt {
	for _, parallelism := range []int{1, 4, 2, 3, 1} {
		a := j.start(parallelism)
		a.write(1)
		a.checkpoint()
		a.leaveWork()
		a.crash()
	}
	return j.start(2)
}

func writeWhileFenced(j *sinkJob) *sinkAttempt {
	old := j.start(2)
	old.write(2)
	old.checkpoint()
	old.write(1) // These transactions are open during the recovery.
	a := j.start(2)
	a.write(2)
	old.write(1)
	id := a.barrier()
	old.barrier()
	a.complete(id)
	a.commit()
	a.sweep()
	j.check()

	// These writers open their transactions after the recovery, and close before the commit.
	a.checkpoint()
	old, a = a, j.start(2)
	old.write(2)
	a.write(2)
	id = a.barrier()
	old.barrier()
	old.write(1)
	old.savepointBarrier()
	old.write(1)
	old.fail()
	a.complete(id)
	a.commit()
	a.sweep()
	j.check()
	return a
}

// commitWhileFenced pauses attempts between the completion of a checkpoint and its commit.
func commitWhileFenced(j *sinkJob) *sinkAttempt {
	prepare := func(a *sinkAttempt) {
		a.write(1)
		a.checkpoint()
		a.write(2)
		a.complete(a.barrier())
	}
	// The commit arrives just before the commit of the recovery.
	old := j.start(2)
	prepare(old)
	a := j.claim(2)
	a.openCommitter()
	old.commit()
	a.commitRestored()
	a.markCommitted()
	a.sweep()
	a.openWriters()
	old.fail()
	j.check()

	// The commit arrives after the recovery, or after a later checkpoint.
	for _, late := range []struct{ frozen, afterCheckpoint bool }{{false, true}, {true, false}, {true, true}} {
		old = a
		prepare(old)
		if late.frozen {
			j.logf("%s keeps a copy of the sink's storage", old)
			if err := old.storage.freeze(j.t.Context()); err != nil {
				j.fatalf("copy the sink's storage: %v", err)
			}
		}
		a = j.start(2)
		if late.afterCheckpoint {
			a.write(1)
			a.checkpoint()
		}
		a.write(1)
		id := a.barrier()
		old.commit()
		old.fail()
		a.complete(id)
		a.commit()
		a.sweep()
		j.check()
	}
	return a
}

func sweepWhileFenced(j *sinkJob) *sinkAttempt {
	// The sweep must not abort the transactions of a newer attempt.
	old := j.start(2)
	a := j.start(2)
	a.write(2)
	a.complete(a.barrier())
	old.sweep()
	old.fail()
	a.commit()
	j.check()

	// The sweep must not abort transactions of an earlier attempt either: the newer attempt decides
	// which of them it needs.
	a.leaveWork()
	a.crash()
	old = j.claim(2)
	old.openCommitter()
	a = j.claim(2)
	old.sweep()
	old.crash()
	a.recover()
	j.check()
	if a.committer == nil {
		return a
	}

	// The attempt is fenced just after stillNewest has succeeded, so a later listing is too late.
	old = a
	resume := old.sweepUntilChecked()
	a = j.start(2)
	a.write(2)
	a.complete(a.barrier())
	resume()
	old.fail()
	a.commit()
	j.check()
	return a
}

// sweepUntilChecked begins a sweep and pauses it in its first call of stillNewest, which succeeds.
// The result continues the sweep and waits for it.
func (a *sinkAttempt) sweepUntilChecked() (resume func()) {
	checked, resumed := make(chan struct{}), make(chan struct{})
	var first sync.Once
	stillNewest := func() error {
		err := errFenced
		first.Do(func() {
			close(checked)
			select {
			case <-resumed:
				err = nil
			case <-a.ctx.Done():
			}
		})
		return err
	}
	c := a.begin("Sweep, which pauses after stillNewest", func() error { return a.committer.sweep(a.ctx, stillNewest) })
	c.reachesWithin(checked, a.job.timeout)
	return func() {
		a.job.logf("%s continues its sweep", a)
		close(resumed)
		a.await(c)
	}
}

func takeSavepoints(j *sinkJob) *sinkAttempt {
	// The job continues after a savepoint, and the next checkpoint commits its records.
	a := j.start(2)
	a.write(2)
	a.checkpoint()
	a.write(2)
	a.savepointBarrier()
	a.write(1)
	a.checkpoint()
	j.check()
	a.suspend()

	// The attempt crashes before it commits the savepoint that was to suspend it.
	a = j.start(3)
	a.write(2)
	a.complete(a.savepointBarrier())
	a.crash()

	// A savepoint also publishes the records of an attempt that has crashed.
	a = j.start(2)
	a.write(2)
	a.checkpoint()
	a.crash()
	j.start(1).suspend()

	j.move()
	a = j.start(2)
	a.write(2)
	a.checkpoint()
	return a
}

func startFresh(j *sinkJob) *sinkAttempt {
	for range 2 {
		a := j.start(2)
		a.write(2)
		a.suspend()
		a = j.start(2)
		a.write(1)
		a.barrier()
		a.write(1)
		a.crash()
		j.fresh()
	}
	a := j.start(2)
	a.leaveWork()
	a.crash()
	return j.start(1)
}

func runRandomSchedules(j *sinkJob) *sinkAttempt {
	a := j.start(2)
	for seed := range uint64(3) {
		j.logf("the random schedule with seed %d begins", seed)
		random := rand.New(rand.NewPCG(seed, 0))
		for range 50 {
			a = randomEvent(a, random)
		}
	}
	return a
}

// randomEvent lets one event happen and returns the newest attempt.
func randomEvent(a *sinkAttempt, random *rand.Rand) *sinkAttempt {
	j := a.job
	switch event := random.IntN(20); {
	case event < 6:
		a.writeTo(random.IntN(a.parallelism), 1+random.IntN(5))
	case event < 10:
		a.passBarrier(random.IntN(5) == 0)
	case event < 14:
		if first := max(a.firstCheckpoint, a.completedUpTo+1); first < a.nextCheckpoint {
			a.complete(first + random.Int64N(a.nextCheckpoint-first))
		}
	case event < 16:
		a.commit()
		j.check()
	case event < 17:
		a.flushTimed()
	case event < 18:
		a.sweep()
	default:
		return restartRandomly(a, random)
	}
	return a
}

func restartRandomly(old *sinkAttempt, random *rand.Rand) *sinkAttempt {
	switch random.IntN(4) {
	case 0:
		old.crash()
	case 1:
		old.fail()
	case 2:
		old.commitPartly(old.unconfirmed(old.completedUpTo), 1+random.IntN(3))
		old.crash()
	}
	a := old.job.start(1 + random.IntN(3))
	if !old.ended() {
		old.write(1)
		old.barrier()
		old.commit()
		old.fail()
		a.sweep()
	}
	return a
}
