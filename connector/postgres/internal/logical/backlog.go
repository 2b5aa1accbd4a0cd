package logical

import (
	"context"
	"sync/atomic"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connector/postgres/internal/client"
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
	// logReleased is true once releaseLog has run.
	logReleased atomic.Bool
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

// releaseIsDue reports whether a scheduled run has confirmed its backlog, and has yet to call releaseLog.
func (b *backlog) releaseIsDue() bool {
	return b.advancesSlot.Load() && !b.logReleased.Load() && b.confirmed.Load() >= b.end.Load()
}

// releaseLog lets the server delete its log up to the confirmed position. The slot must not be in use.
//
// A confirmation alone does not suffice. The server keeps its log from restart_lsn, and holds only one candidate for
// that position until the next confirmation. After a backlog that is read at once, the candidate is near its beginning,
// so the slot would keep the log of two periods. An advance reads the confirmed log again, and takes each candidate.
func (r *Reader) releaseLog(ctx context.Context, slot string) error {
	_, err := r.conn.Exec(ctx, `
		SELECT pg_replication_slot_advance(slot_name, greatest(confirmed_flush_lsn, $2::text::pg_lsn))
		FROM pg_replication_slots WHERE slot_name = $1`, slot, pglogrepl.LSN(r.backlog.confirmed.Load()).String())
	switch {
	case client.HasClass(err, "0A", "42", "XX"): // A managed service may forbid or lack the function.
		r.ctx.Logger().Info("the server keeps the log of this run until the next run; "+
			"allow the role to call pg_replication_slot_advance", "slot", slot, "error", err)
	case err != nil:
		return err
	}
	r.backlog.logReleased.Store(true)
	r.ctx.Wake()
	return nil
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
	return b.logReleased.Load()
}
