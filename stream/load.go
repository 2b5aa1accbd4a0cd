package stream

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// LoadFirst makes an operator read the backlog of its second stream, such as a table of prices or rules,
// before its first stream. It is an option of LatestJoin, LeftLatestJoin, CoProcess,
// KeyedBroadcastProcess and BroadcastProcess.
//
// The backlog is all of a bounded source, and what an unbounded source holds when the job first starts;
// see connector.LoadReporter. Meanwhile the sources of the first stream are paused, also for their other
// consumers, and checkpoints continue. A job that restores a finished load does not wait again. A source
// that feeds both streams is a build error.
func LoadFirst() Option {
	return specificOption{name: "LoadFirst", owners: "latest joins, CoProcess and broadcast functions"}
}

// takeLoadFirst applies LoadFirst if the operator has two inputs.
func (s *settings) takeLoadFirst() {
	if len(s.Inputs) == 0 || !s.Inputs[len(s.Inputs)-1].Second {
		return
	}
	if _, ok := s.take("LoadFirst"); ok {
		s.Load = graph.LoadSecondFirst
	}
}

// sourceLoad is a source subtask's part of the initial load.
type sourceLoad struct {
	// active is true while an operator depends on a load that is not done.
	active, done bool
}

func (l *sourceLoad) begin(c *stage.Context) {
	l.done = c.Restore != nil && c.Restore.Loaded
	if l.active = !l.done && c.Load != graph.LoadIgnored; l.awaited(c) {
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
func (o *sourceOp[T, S, E]) Loaded() bool {
	if o.load.active {
		o.EnterUserCode()
		o.load.update(o.Context, o.reader, o.factory.src.Bounded())
		o.LeaveUserCode()
	}
	return o.load.done
}

// assignNothing passes an assignment without splits to a reader that reports a backlog.
func (o *sourceOp[T, S, E]) assignNothing() error {
	if !o.load.active {
		return nil
	}
	return o.RunUserCode(func() error {
		if records, ok := connector.InitialBacklog(o.reader); !ok || records == 0 {
			return nil
		}
		return o.reader.AddSplits(nil)
	})
}
