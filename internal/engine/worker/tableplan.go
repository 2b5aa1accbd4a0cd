package worker

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file decides which tables a restore computes again, keeps or reloads. The decision follows from the
// snapshot and the job alone, so all processes agree on it.

// TableVerdict is the decision about one operator.
type TableVerdict struct {
	// Outdated is true if the operator has another revision, or if a reload before it has not ended.
	Outdated bool
	// Recomputed is true if the stored operator receives all rows of its inputs again.
	Recomputed bool
	// Reloads is as in stage.TablePlan.
	Reloads bool
	// Replayed is true if the operator or a table before it is reloaded for a new field.
	Replayed bool
	// Loss is that of the operator's own stored rows.
	Loss snapshot.RowLoss
	// RepeatsOffsets is true if the operator repeats source rows whose times have only their offsets.
	RepeatsOffsets bool
	// Lossy is nil if the operator's results can be computed from whole rows. Otherwise it is an operator whose
	// Loss prevents that.
	Lossy *graph.Node
}

// tableStep is an operator with its verdict and its plan.
type tableStep struct {
	TableVerdict
	node *graph.Node
	// inputs and consumers are connected by rows of tables. They include the operators without state.
	inputs, consumers []*tableStep
	// isNew is true for an operator that has state, but none in the snapshot.
	isNew, otherVersion bool
	// unfinished is true if the snapshot has this or an earlier operator as pending.
	unfinished bool
	// reloadNeed is Reload.Need.
	reloadNeed string
	// repeats is stage.Restore.RepeatRows.
	repeats bool
	// forgets is true if neither the operator nor those after it need deletions of the old results of its inputs.
	forgets bool
	plan    stage.TablePlan
}

// planTables sets r.tables. The nodes of a graph follow their inputs.
func (r *Restored) planTables(g *graph.Graph) {
	r.tables, r.reloads = map[string]*tableStep{}, map[string]Reload{}
	for _, n := range g.Nodes {
		r.tables[n.ID] = r.newTableStep(n)
		r.tables[n.ID].planReplay(r.newFields(n))
		r.tables[n.ID].judge(r.ops[n.ID])
	}
	for _, n := range slices.Backward(g.Nodes) {
		r.tables[n.ID].serveConsumers()
	}
	for _, n := range g.Nodes {
		r.tables[n.ID].completePlan()
		r.tables[n.ID].RepeatsOffsets = r.tables[n.ID].repeats && r.upgraded[n.ID].lacksZones
		if r.tables[n.ID].Reloads {
			source := &r.tables[n.Sources()[0].ID].plan
			source.Repeating, source.AwaitsReload = true, true
			for _, s := range n.Sources() {
				names := append(r.reloads[s.ID].Tables, cmp.Or(n.Storage.Reloadable, n.ID))
				r.reloads[s.ID] = Reload{Tables: names, Need: r.tables[n.ID].reloadNeed}
			}
		}
	}
	for _, n := range slices.Backward(g.Nodes) {
		r.tables[n.ID].planRebuild()
	}
	for _, n := range g.Nodes {
		s := r.tables[n.ID]
		s.plan.Prunes = n.Rows == graph.NoRows && s.Recomputed && slices.ContainsFunc(n.TableInputs(), func(in *graph.Node) bool {
			return r.tables[in.ID].plan.Rebuilds
		})
	}
}

func (r *Restored) newTableStep(n *graph.Node) *tableStep {
	s := &tableStep{node: n, isNew: n.Stateful && r.isNew(n)}
	for _, e := range n.Inputs {
		if e.From.Rows != graph.NoRows {
			in := r.tables[e.From.ID]
			s.inputs, in.consumers = append(s.inputs, in), append(in.consumers, s)
		}
	}
	if !s.isNew {
		s.plan.Stored = r.upgraded[n.ID].table
	}
	s.plan.Allowance = new(atomic.Int64)
	s.plan.Allowance.Store(s.plan.Stored.SetAside)
	if s.plan.Stored.SetAside < 0 {
		s.plan.Allowance.Store(math.MaxInt64)
	}
	return s
}

// planReplay reloads a replayable table whose rows have gained fields, or whose reload for them has not ended.
func (s *tableStep) planReplay(newFields []change.Note) {
	s.Loss = s.plan.Stored.Loss
	s.Replayed = slices.ContainsFunc(s.inputs, func(in *tableStep) bool { return in.Replayed })
	isDue := len(newFields) > 0 || s.plan.Stored.Pending
	if !s.node.Storage.Replayable || !isDue {
		return
	}
	s.Reloads, s.Replayed = true, true
	// The tables after this one are computed as from whole rows, so rows that are not whole cannot stay either.
	s.reloadNeed = s.Loss.Cause
	for _, note := range slices.Backward(newFields) {
		s.Loss.Cause = note.Text
		if !note.HasDefault {
			s.reloadNeed = note.Text
		}
	}
}

// judge decides whether the operator is computed again, once that is known of its inputs.
func (s *tableStep) judge(op *snapshot.Operator) {
	n, pending := s.node, s.plan.Stored.Pending
	s.unfinished = pending
	for _, in := range s.inputs {
		s.Lossy, s.unfinished = cmp.Or(s.Lossy, in.Lossy), s.unfinished || in.unfinished
	}
	if n.BeginsTable() {
		if pending {
			s.Loss.Cause = "an earlier reload has not ended"
		}
		if s.Loss.Cause != "" && n.Storage.Reloadable == "" && !s.Reloads {
			s.Lossy = n
		}
	}
	if s.isNew || n.Revision == "" {
		return
	}
	differs := op.Revision != n.Revision
	s.Outdated = differs || s.unfinished
	s.otherVersion = differs && (graph.IsVersion(n.Revision) || graph.IsVersion(op.Revision))
	// The repeated rows of the inputs replace the operator's own, which repairs a loss unless it is lasting.
	if s.Loss.Cause != "" && (!s.Outdated || s.Loss.Lasting && n.Storage.Omits) {
		s.Lossy = cmp.Or(s.Lossy, n)
	}
	forced := pending || differs && graph.IsVersion(n.Revision)
	s.Recomputed = forced || s.Outdated && s.Lossy == nil
}

// needsRows reports whether the inputs must emit all their rows for the operator.
func (s *tableStep) needsRows() bool {
	return s.isNew || s.Recomputed || s.repeats && s.node.Rows == graph.DerivedRows
}

// serveConsumers decides whether the operator emits all its rows, once that is known of its consumers.
func (s *tableStep) serveConsumers() {
	s.repeats = s.Recomputed || slices.ContainsFunc(s.consumers, (*tableStep).needsRows)
	if s.node.Storage.Reloadable != "" && s.Loss.Cause != "" && (s.repeats || s.unfinished) {
		s.Reloads = true
	}
	s.repeats = s.repeats && !s.Reloads
}

// completePlan sets s.plan, once the inputs have theirs.
func (s *tableStep) completePlan() {
	p := &s.plan
	p.Reloads = s.Reloads
	p.AwaitsReload = s.Reloads
	p.Repeating = s.Reloads || s.repeats && len(s.inputs) > 0
	for _, in := range s.inputs {
		p.AwaitsReload = p.AwaitsReload || in.plan.AwaitsReload
		p.Repeating = p.Repeating || in.plan.Repeating || in.repeats
	}
	computes := s.isNew || s.Recomputed || s.repeats && !s.node.Stateful
	p.Keeps = s.Lossy != nil && !computes
	// A region that restarts continues a reload, so it does not see all rows.
	p.Recounts = computes && !s.unfinished
	switch {
	case s.unfinished && (s.Recomputed || s.Reloads):
	case s.Recomputed, s.Reloads, s.repeats && !s.hasOldResults(map[*tableStep]bool{}):
		p.Stored.Loss = snapshot.RowLoss{}
	default:
		p.Stored.Loss = s.Loss
	}
	p.Stored.Pending = false
}

// planRebuild decides whether the operator starts empty, once that is known of its consumers. It must receive all its
// rows, whole and before the first barrier. A lookup would see obsolete rows until it has pruned them.
func (s *tableStep) planRebuild() {
	n := s.node
	replaced := s.Recomputed && s.Lossy == nil && !s.unfinished && !s.plan.AwaitsReload && !n.Lookup
	s.forgets = (replaced || s.isNew || !n.Stateful) && !slices.ContainsFunc(s.consumers, func(c *tableStep) bool { return !c.forgets })
	s.plan.Rebuilds = replaced && s.forgets && n.Rows != graph.NoRows
}

// hasOldResults reports whether an operator after s continues with its stored rows. If none does, all results
// follow from the rows of s as they are stored, so these count as whole from now on.
func (s *tableStep) hasOldResults(seen map[*tableStep]bool) bool {
	seen[s] = true
	return slices.ContainsFunc(s.consumers, func(c *tableStep) bool {
		return c.node.Stateful && !c.isNew && !c.Recomputed || !seen[c] && c.hasOldResults(seen)
	})
}

// tablePlanFor returns the plan of one subtask. r may be nil.
func (r *Restored) tablePlanFor(n *graph.Node, subtask int, onDisk bool) stage.TablePlan {
	if r == nil {
		return stage.TablePlan{}
	}
	s := r.tables[n.ID]
	p := s.plan
	p.SinksCurrent, p.Rewound = r.FollowsStop && !s.otherVersion && !s.isNew, r.Rewound
	if onDisk { // An evicted row would lose the mark by which it is pruned.
		p.Rebuilds, p.Prunes = false, false
	}
	if subtask > 0 { // Only the sum has a meaning.
		p.Stored.SetAside = 0
	}
	return p
}
