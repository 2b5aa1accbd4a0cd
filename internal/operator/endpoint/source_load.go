package endpoint

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// sourceLoad is a source subtask's part of the initial load.
type sourceLoad struct {
	// active is true while an operator depends on a load that is not done.
	active, done bool
}

func (l *sourceLoad) begin(c *stage.Context) {
	l.done = c.Restore != nil && c.Restore.Loaded
	l.active = !l.done && c.Load != graph.LoadIgnored
	if l.awaited(c) {
		c.Metrics.SetGauge(stage.GaugeID{Name: stage.LoadingGauge}, 1)
	}
}

func (l *sourceLoad) awaited(c *stage.Context) bool { return l.active && c.Load == graph.LoadAwaited }

// update asks the reader for its progress.
func (l *sourceLoad) update(c *stage.Context, reader any, bounded bool) {
	switch records, ok := connector.InitialBacklog(reader); {
	case !ok && !bounded:
		if l.awaited(c) {
			health.WarnOnce(c.Context, "the source is unbounded and does not report the end of its initial load, "+
				"so no operator waits for its backlog; implement connector.LoadReporter in its reader")
		}
		l.finish(c)
	case ok && records == 0:
		l.finish(c)
	case ok && records > 0 && l.awaited(c):
		c.Metrics.SetGauge(stage.GaugeID{Name: stage.LoadPendingGauge}, records)
	}
}

func (l *sourceLoad) finish(c *stage.Context) {
	if l.active {
		l.active, l.done = false, true
		c.Metrics.SetGauge(stage.GaugeID{Name: stage.LoadingGauge}, connector.UnknownGauge)
		c.Metrics.SetGauge(stage.GaugeID{Name: stage.LoadPendingGauge}, connector.UnknownGauge)
	}
}

// Loaded implements stage.Source.
func (o *sourceOp) Loaded() bool {
	if o.load.active {
		o.EnterUserCode()
		o.load.update(o.Context, o.reader.untypedReader, o.factory.Bounded())
		o.LeaveUserCode()
	}
	return o.load.done
}

// assignNothing passes an assignment without splits to a reader that reports a backlog.
func (o *sourceOp) assignNothing() error {
	if !o.load.active {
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
