package coord

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

const (
	// sweepPause is the minimum time between two sweeps of the sinks in a running attempt.
	sweepPause = time.Minute
	// sweepTimeout limits one sweep, because commits wait for it.
	sweepTimeout = 10 * time.Second
	// paceReportPause limits a sink whose commits are always slow to 6 lines of the log per hour.
	paceReportPause = 10 * time.Minute
)

// sink is the commit state of one sink. At most one call of its committer is in progress;
// checkpoints that complete in the meantime are committed by the next call.
type sink struct {
	committer stage.Committer
	queue     *serialQueue
	busy      bool
	// done is the checkpoint up to which commits have returned.
	done int64
	// queued is the time at which the oldest checkpoint of the next call completed, or zero if there is no such call.
	queued time.Time
	// reported is when the log last named the sink for its slow commits.
	reported time.Time
}

// commit commits the committables up to the completed checkpoint id. Each sink commits on its own
// goroutine, so a slow sink blocks nothing else.
func (d *driver) commit(id int64) {
	for op, u := range d.pool.sinks {
		if d.sinks[op] == nil && len(u.list) > 0 {
			err := fmt.Errorf("sink %s has committables but no committer", op)
			d.post(func(d *driver) { d.step(CommitFailed{err}) })
			return
		}
	}
	d.wanted = id
	for op, s := range d.sinks {
		if s.queued.IsZero() && s.done < id {
			s.queued = time.Now()
		}
		d.commitNext(op, s)
	}
	d.post((*driver).committed)
}

func (d *driver) commitNext(op string, s *sink) {
	if s.busy || s.done >= d.wanted {
		return
	}
	id, data := d.wanted, d.pool.send(op, d.wanted)
	if len(data) == 0 {
		s.done, s.queued = id, time.Time{}
		d.post(func(d *driver) { d.setPace(op, s, id, 0) })
		return
	}
	s.busy = true
	d.mu.Lock()
	d.mu.uncommitted[op] = s.queued
	d.mu.Unlock()
	s.queued = time.Time{}
	var shared atomic.Bool
	ctx := jobcontext.With(health.WithProgress(d.ctx, &d.commitSteps), func(v *jobcontext.Values) {
		v.DeclareSharedCommit = func() { shared.Store(true) }
	})
	began := d.now()
	s.queue.do(func() {
		killpoint.Reach("commit.begin")
		err := s.committer.Commit(ctx, data)
		killpoint.Reach("commit.end")
		d.post(func(d *driver) {
			if err != nil {
				d.step(CommitFailed{fmt.Errorf("commit sink %s up to checkpoint %d: %w", op, id, err)})
				return
			}
			s.busy, s.done = false, id
			d.mu.Lock()
			delete(d.mu.uncommitted, op)
			d.mu.Unlock()
			// Only now may a snapshot omit the committables. Recovery takes their absence for the proof of the commit.
			d.pool.confirm(op)
			d.commitNext(op, s)
			took := d.now() - began
			if shared.Load() { // Its time does not add up.
				took = 0
			}
			d.setPace(op, s, id, took)
			d.committed()
			d.steps++
			d.updateStatus()
		})
	})
}

// setPace passes a commit that took some ms to the core, unless the pace is off. It logs a pace that delays
// checkpoints.
func (d *driver) setPace(op string, s *sink, id, took int64) {
	if d.cfg.CommitPace == PaceNever {
		return
	}
	d.step(SinkCommitted{op, id, took})
	pace, interval := d.core.paces[op], d.core.opt.Interval
	if interval == 0 || pace.each <= interval || time.Since(s.reported) < paceReportPause {
		return
	}
	s.reported = time.Now()
	d.cfg.Logger.Info("a commit took longer than the checkpoint interval; while that lasts, "+
		"checkpoints and the output of all sinks follow the commits, "+
		"unless execution.checkpointing.commit-pace is never",
		"sink", op, "commit", time.Duration(pace.each)*time.Millisecond, "interval", time.Duration(interval)*time.Millisecond)
}

// CommitLags returns, for each sink with a committer, how long its oldest uncommitted checkpoint has
// been complete. The lag is 0 if the sink has committed all completed checkpoints.
func (c *Coordinator) CommitLags() map[string]time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	lags := map[string]time.Duration{}
	for op := range c.cfg.Committers {
		lags[op] = 0
		if since := c.mu.uncommitted[op]; !since.IsZero() {
			lags[op] = time.Since(since)
		}
	}
	return lags
}

// committed reports to the core the checkpoint up to which all sinks have committed.
func (d *driver) committed() {
	upTo := d.wanted
	for _, s := range d.sinks {
		upTo = min(upTo, s.done)
		if upTo <= d.core.committed {
			return // Each sink's commit leads here, so a job with many sinks must not visit them all.
		}
	}
	if upTo > d.core.committed {
		d.step(CommittedUpTo{upTo})
	}
}

// sweepSinks makes the sinks abort transactions that earlier attempts opened after recovery's
// sweep. A paused attempt keeps writing until it learns that it is fenced, and its open
// transactions would block readers.
func (d *driver) sweepSinks() {
	d.swept = time.Now()
	parent := d.ctx
	for op, s := range d.sinks {
		s.queue.do(func() {
			ctx, cancel := context.WithTimeout(parent, sweepTimeout)
			defer cancel()
			err := s.committer.Sweep(ctx, func() error { return d.cfg.Attempt.StillNewest(ctx) })
			if err != nil && parent.Err() == nil {
				d.cfg.Logger.Warn("cannot abort the transactions that earlier attempts left open; a later checkpoint or the next start tries again", "sink", op, "error", err)
			}
		})
	}
}
