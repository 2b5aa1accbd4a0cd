package stage

import (
	"sync/atomic"
	"time"
)

const (
	// minShares keeps the queues of a shallow job short: with 2 edges, a share is 100 ms and not 250 ms.
	minShares = 5
	// minQueued is the number of records that even the slowest task admits. With 1, a producer that has two records in a
	// row for one consumer would leave its other consumers without work.
	minQueued = 8
)

// Intake is how much input a task accepts. The task's Pacer updates it; the queues into
// the task and their producers read it concurrently.
type Intake struct {
	// Bytes is the memory for the records on their way to the task, or 0 for no bound. It is constant.
	Bytes int64
	// Depth is the number of edges on the job's longest path, or 0 if the host bounds their sum. It is constant.
	Depth int
	// StepEnded, unless it is nil, is called on the task's goroutine when the task has processed the batches that it has
	// taken from its queues.
	StepEnded func()
	// admitted is the number of records that all queues together may hold.
	admitted atomic.Int64
	// recordBytes is the estimated size of a record, or 0 before the first batch.
	recordBytes atomic.Int64
	// queued is the number of records in all queues into the task.
	queued atomic.Int64
	// queues is the number of these queues. It is constant once the task runs.
	queues int
	_      Padding
}

// AddQueue registers a queue into the task. It is called before any task runs.
func (in *Intake) AddQueue() { in.queues++ }

// Queued adds to the number of queued records; n is negative when records are taken.
func (in *Intake) Queued(n int) { in.queued.Add(int64(n)) }

// Full reports whether the queues hold as many records as the task admits.
func (in *Intake) Full() bool { return in.queued.Load() >= max(in.admitted.Load(), minQueued) }

// Overflows reports whether the queued records have used up Bytes, so that the queues allow no overdraft.
func (in *Intake) Overflows() bool {
	// queuedOverhead covers a record's key, its time and its part of a small batch.
	const queuedOverhead = 256
	return in.Bytes > 0 && in.queued.Load()*(in.recordBytes.Load()+queuedOverhead) >= in.Bytes
}

// BatchLimit is the largest number of records for one batch, at least one. Every
// queue accepts one batch even if the intake is full, so many queues mean
// smaller batches.
func (in *Intake) BatchLimit() int { return int(in.admitted.Load())/max(in.queues, stepsPerShare) + 1 }

// share is the task's part of paceTarget: 50 ms in a job whose longest path has 10 edges.
func (in *Intake) share() time.Duration { return paceTarget / time.Duration(max(in.Depth, minShares)) }
