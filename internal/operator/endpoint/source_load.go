package endpoint

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

// sourceLoad is a source subtask's part of the initial load, and of the backlog of this start.
type sourceLoad struct {
	// active is true while an operator depends on a load that is not done.
	active, done bool
	// behind is true while the job depends on a backlog that is not read.
	behind bool
	// asking is true until the reader has reported the end of either.
	asking bool
}

func (l *sourceLoad) begin(c *stage.Context, source *Source) {
	l.done = c.Restore != nil && c.Restore.Loaded
	l.active = !l.done && c.Load != graph.LoadIgnored
	known := source.Bounded() || source.abilities().ReportsBacklog()
	l.behind = known && c.Backlog != graph.LoadIgnored
	l.asking = l.active || l.behind
	hasFinished := source.Bounded() && c.Restore != nil && c.Restore.LoadedOnce
	if hasFinished && c.ScheduledRun && c.Backlog == graph.LoadAwaited {
		health.WarnOnce(c.Context, "the source is bounded and has finished before the restore, so a scheduled run "+
			"does not read it again, and changes of its data have no effect; "+
			"make it unbounded, as with file.Watch and file.RereadChanged")
	}
	if l.awaited(c) {
		c.Metrics.SetGauge(stage.GaugeID{Name: stage.LoadingGauge}, 1)
	}
}

// awaited reports whether an operator waits for records that the subtask has yet to read.
func (l *sourceLoad) awaited(c *stage.Context) bool {
	if c.Backlog == graph.LoadAwaited {
		return l.active || l.behind
	}
	return l.active && c.Load == graph.LoadAwaited
}

// update asks the reader for its progress.
func (l *sourceLoad) update(c *stage.Context, reader any, bounded bool) {
	switch records, ok := connector.InitialBacklog(reader); {
	case !ok && !bounded:
		if l.active && c.Load == graph.LoadAwaited {
			health.WarnOnce(c.Context, "the source is unbounded and does not report the end of its initial load, "+
				"so no operator waits for its backlog; implement connector.LoadReporter in its reader")
		}
		l.finishLoad(c)
	case ok && records == 0:
		l.finishLoad(c)
	case ok && records > 0 && l.awaited(c):
		c.Metrics.SetGauge(stage.GaugeID{Name: stage.LoadPendingGauge}, records)
	}
}

func (l *sourceLoad) finishLoad(c *stage.Context) {
	l.done = l.done || l.active
	l.active, l.asking = false, false
	if !l.awaited(c) {
		c.Metrics.SetGauge(stage.GaugeID{Name: stage.LoadingGauge}, connector.UnknownGauge)
		c.Metrics.SetGauge(stage.GaugeID{Name: stage.LoadPendingGauge}, connector.UnknownGauge)
	}
}

// finish ends both the load and the backlog.
func (l *sourceLoad) finish(c *stage.Context) {
	if l.active || l.behind {
		l.behind = false
		l.finishLoad(c)
	}
}

func (o *sourceOp) askForLoad() {
	if o.load.asking {
		o.EnterUserCode()
		o.load.update(o.Context, o.reader.untypedReader, o.factory.Bounded())
		o.LeaveUserCode()
	}
}

// Loaded implements stage.Source.
func (o *sourceOp) Loaded() bool {
	if o.load.active {
		o.askForLoad()
	}
	return o.load.done
}

// BacklogRead implements stage.Source.
func (o *sourceOp) BacklogRead() bool {
	o.askForLoad()
	if o.load.asking {
		return false
	}
	if late, ok := o.reader.untypedReader.(jobcontext.LateBacklog); ok && o.load.behind && !late.BacklogRead() {
		return false
	}
	o.load.finish(o.Context)
	if o.Context.ScheduledRun && o.announce.awaitsBacklogEnd() {
		return false
	}
	movesTime := !o.strategy.Excluded && (o.strategy.Generates() || o.shared.wait == frontier.ForInput)
	return !o.Context.ScheduledRun || !movesTime || o.timeCaughtUp
}

// assignNothing passes an assignment without splits to a reader that reports a backlog.
func (o *sourceOp) assignNothing() error {
	if !o.load.asking {
		return nil
	}
	return o.RunUserCode(func() error {
		if records, ok := connector.InitialBacklog(o.reader.untypedReader); !ok || records == 0 {
			return nil
		}
		_, add, _ := o.factory.prepareSplits(o.reader.untypedReader, nil)
		return add()
	})
}
