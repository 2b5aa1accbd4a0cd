package master

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/reprocess"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// startTime returns the time at which a source without stored positions begins, or nil.
func (m *Master) startTime(source *graph.Node) *jobcontext.StartTime {
	r := m.attempt.Reprocess
	if r.StartAt == nil || !slices.Contains(r.Sources, source.ID) {
		return nil
	}
	return &jobcontext.StartTime{At: time.UnixMilli(*r.StartAt).Add(-m.cfg.Graph.OutOfOrdernessOf(source))}
}

// startRefusal returns the error with which a source fails if it begins at the time of --start-at, or nil. It
// serves the user's own sources, which only show at their start whether they can.
func (m *Master) startRefusal(source *graph.Node) error {
	if m.attempt.Restored != nil || m.startTime(source) == nil {
		return nil
	}
	if err := reprocess.CheckTotals(m.cfg.Graph, source); err != nil {
		return fmt.Errorf("%w: %w", recovery.ErrRefused, err)
	}
	return nil
}

// annotate is the coordinator's Config.Annotate.
func (m *Master) annotate(meta *snapshot.Metadata, stops bool) {
	meta.Reprocess, meta.Stopped = m.attempt.Reprocess, stops
	meta.DiscardLabel = m.cfg.Graph.DiscardLabel
	if from := m.attempt.Restored; from != nil && meta.DiscardLabel == "" { // A key that returns must not apply again.
		meta.DiscardLabel = from.DiscardLabel
	}
	for i, op := range meta.Operators {
		if e := m.enumerators[op.ID]; e != nil {
			meta.Operators[i].StartPosition = e.startPosition.Get()
			meta.Operators[i].Input = e.input
			meta.Operators[i].Acknowledgments = e.acknowledgments(stops)
		}
	}
	reprocess.Inherit(meta, m.attempt.Restored)
	if stops {
		m.handover.Store(new(reprocess.Measure(m.cfg.Graph, meta)))
	}
}

// Handover returns the report of a stop, or nil if no barrier has stopped the sources. The report is
// valid only once a stop without a drain has succeeded.
func (m *Master) Handover() *reprocess.Handover { return m.handover.Load() }
