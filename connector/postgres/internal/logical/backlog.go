package logical

import (
	"context"
	"sync/atomic"

	"github.com/weirstream/weir/internal/jobcontext"
)

// backlog is the progress of the log's reader through the changes that were committed before it started.
type backlog struct {
	// end is the position after those changes. It is 0 until the fetcher has asked the server.
	end atomic.Uint64
	// confirmed is the position to which the fetcher has advanced the slot.
	confirmed atomic.Uint64
	// advancesSlot is true if the backlog counts as read only once the slot has passed it.
	//
	// A reader releases the log only up to a checkpoint of its own that has become the oldest retained one. A scheduled
	// run with only its final snapshot would never get there, and the server would keep its log forever.
	advancesSlot atomic.Bool
	// requested is true from the request of a checkpoint until one completes.
	requested bool
}

// ReportsBacklog implements connector.BacklogReporter.
func (*Source) ReportsBacklog() bool { return true }

// findBacklogEnd sets the end of the backlog at the reader's first connection, if the engine needs it.
func (s *logStream) findBacklogEnd(ctx context.Context) error {
	b, job := &s.reader.backlog, jobcontext.From(s.reader.running)
	if !job.TracksBacklog || b.end.Load() != 0 {
		return nil
	}
	end := s.loadEnd
	if end == 0 {
		var err error
		if end, err = s.reader.conn.flushLog(ctx); err != nil {
			return err
		}
	}
	b.advancesSlot.Store(job.ScheduledRun && !s.copied)
	b.end.Store(uint64(end))
	return nil
}

// confirm notes that the slot has been advanced.
func (r *Reader) confirm(position uint64) {
	if r.backlog.confirmed.Swap(position) != position && r.backlog.advancesSlot.Load() {
		r.ctx.Wake()
	}
}

// BacklogRead implements jobcontext.LateBacklog.
func (r *Reader) BacklogRead() bool {
	if r.current == nil { // Another reader has the log.
		return true
	}
	b, log := &r.backlog, r.current.Log
	end := b.end.Load()
	if log == nil || end == 0 || uint64(log.At.LSN) < end || !r.current.isSettled() {
		return false
	}
	for _, p := range log.Origin.Progress {
		if p.isReloading() {
			return false
		}
	}
	if !b.advancesSlot.Load() {
		return true
	}
	if r.released.Load() < end && !b.requested {
		b.requested = true
		r.ctx.SendEvent(sourceEvent{NeedsCheckpoint: true})
	}
	return b.confirmed.Load() >= end
}
