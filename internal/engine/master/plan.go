package master

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// PlanOptions control how a job is planned and matched with a snapshot.
type PlanOptions struct {
	// Parallelism and MaxParallelism are as in graph.Graph.Plan.
	Parallelism, MaxParallelism int
	// ByStage, if it is not nil, selects graph.Graph.PlanScalable or, with Fused, graph.Graph.PlanFused.
	ByStage map[string]int
	Fused   bool
	worker.RestoreOptions
}

// stages divides the job into stages. from may be nil.
func (o PlanOptions) stages(g *graph.Graph, from *snapshot.Metadata) (plan *graph.Plan, err error) {
	switch {
	case o.ByStage == nil:
		plan, err = g.Plan(o.Parallelism, o.MaxParallelism)
	case o.Fused:
		plan, err = g.PlanFused(o.Parallelism, o.ByStage, o.MaxParallelism)
	}
	if err != nil || plan != nil && (from == nil || !mixesKeyGroups(plan, from)) {
		return plan, err
	}
	return g.PlanScalable(o.Parallelism, o.ByStage, o.MaxParallelism)
}

// mixesKeyGroups reports whether the operators of a stage are stored with different numbers of key groups.
func mixesKeyGroups(plan *graph.Plan, from *snapshot.Metadata) bool {
	stored := map[string]int{}
	for _, op := range from.Operators {
		stored[op.ID] = op.MaxParallelism
	}
	for _, s := range plan.Stages {
		first := 0
		for _, n := range s.Nodes {
			if groups := stored[n.ID]; n.Keyed && groups != 0 {
				if first = cmp.Or(first, groups); first != groups {
					return true
				}
			}
		}
	}
	return false
}

// Plan divides the job into stages and validates it against the snapshot from. If from
// is nil, the job starts from scratch and the Restored is nil. Otherwise the caller must
// set the location of the Restored. All incompatibilities are returned together, as one
// fatal error (see recovery.Fatal). Dropped and converted states are logged.
func Plan(g *graph.Graph, from *snapshot.Metadata, o PlanOptions, log *slog.Logger) (*graph.Plan, *worker.Restored, error) {
	plan, err := o.stages(g, from)
	if err != nil {
		return nil, nil, err
	}
	if from == nil {
		return plan, nil, nil
	}
	if err := refuseNewer(from); err != nil {
		return nil, nil, recovery.AsFatal(err)
	}
	r, err := worker.NewRestored(from, g, o.RestoreOptions)
	if r != nil {
		err = errors.Join(err, checkOperators(r, g), checkLookups(r, g, o.RestoreOptions), refuseRenames(r, g, o.RestoreOptions),
			adoptMaxParallelism(r, plan, o.MaxParallelism))
	}
	if err != nil {
		return nil, nil, recovery.AsFatal(err)
	}
	if dropped := r.Dropped(); len(dropped) > 0 {
		log.Warn("dropping state that the job does not declare, because --allow-non-restored-state is set", "snapshot", from.ID, "dropped", dropped)
	}
	if r.DiscardsEventTime() {
		log.Warn("discarding the restored event time, because "+snapshot.DiscardEventTimeKey+" has a new value; windows that have fired can fire again",
			"snapshot", from.ID, "label", g.DiscardLabel)
	}
	if ahead := r.AheadOfMaxAhead(); len(ahead) > 0 {
		log.Warn("discarding a stored watermark that exceeds MaxAhead by more than a day; windows that it has fired can fire again", "snapshot", from.ID, "operators", ahead)
	}
	for _, note := range restoreNotes(r, g, from) {
		switch note.Kind {
		case change.Warning, change.Renamed:
			log.Warn(change.WarningMessage, "snapshot", from.ID, "note", note.Text)
		case change.Caution:
			log.Warn("state is converted", "snapshot", from.ID, "note", note.Text)
		case change.Incomplete:
			log.Warn("results are incomplete after a change of the job", "snapshot", from.ID, "note", note.Text)
		default:
			log.Info("state is converted", "snapshot", from.ID, "note", note.Text)
		}
	}
	for _, note := range tableNotes(r, g) {
		if note.Kind == change.Warning || note.Kind == change.Caution {
			log.Warn("the stored rows of a table are not whole", "snapshot", from.ID, "note", note.Text)
		} else {
			log.Info("restoring tables", "snapshot", from.ID, "note", note.Text)
		}
	}
	for _, n := range g.Nodes {
		if r.Table(n.ID).Reloads {
			plan.AwaitLoad(n)
		}
	}
	return plan, r, nil
}

// checkOperators returns the errors of all operators that cannot restore their stored state.
func checkOperators(r *worker.Restored, g *graph.Graph) error {
	var errs []error
	for _, n := range g.Nodes {
		errs = append(errs, checkOperator(r, n))
	}
	return errors.Join(errs...)
}

func checkOperator(r *worker.Restored, n *graph.Node) error {
	if r.Operator(n.ID) == nil {
		return nil
	}
	if err := r.CheckNativeFormat(n.ID); err != nil {
		return err
	}
	c, ok := n.Body.(stage.RestoreChecker)
	if !ok {
		return nil
	}
	op := r.Operator(n.ID)
	err := worker.Guard(func() error { return c.CheckRestore(op) })
	// Unlike other operators, a source decodes its stored values, and those differ in each checkpoint.
	if source, ok := n.Body.(stage.SourceFactory); ok && (err != nil || changesFormats(source, op)) {
		r.NoteProvisional()
	}
	return err
}

// changesFormats reports whether a source may be unable to read some splits or enumerator states of the source that has
// written op.
func changesFormats(source stage.SourceFactory, op *snapshot.Operator) bool {
	changes := func(stored *codec.Format, own codec.Format) bool {
		// The connectors of Weir read all their earlier versions.
		return stored != nil && *stored != own && !snapshot.IsBuiltIn(own)
	}
	return changes(op.EnumeratorFormat, source.EnumeratorFormat()) || changes(op.SplitFormat, source.SplitFormat())
}

// restoreNotes describes how stored state is converted, and which results are incomplete.
func restoreNotes(r *worker.Restored, g *graph.Graph, m *snapshot.Metadata) (notes []change.Note) {
	for _, n := range g.Nodes {
		c, ok := n.Body.(stage.RestoreNoter)
		switch {
		case !ok:
		case r.Table(n.ID).Recomputed, r.Table(n.ID).Replayed && r.Operator(n.ID) != nil:
			notes = append(notes, withoutIncomplete(operatorNotes(r, n, c))...)
		case r.Operator(n.ID) != nil:
			notes = append(notes, operatorNotes(r, n, c)...)
		case missesRecords(n, m) && len(n.TableInputs()) > 0:
			notes = append(notes, change.Info.Notef("operator %q is not in the snapshot: it receives all rows of its tables", n.ID))
		case missesRecords(n, m):
			notes = append(notes, change.Incomplete.Notef(newOperatorNote+"; %s", n.ID, c.Completeness(progress(m))))
		}
	}
	return slices.Concat(notes, broadcastNotes(r, g), decimalNotes(r, g))
}

const newOperatorNote = "operator %q is not in the snapshot: its state begins empty"

// missesRecords reports whether a new keyed operator reads a source that resumes from the snapshot.
func missesRecords(n *graph.Node, m *snapshot.Metadata) bool {
	return n.Keyed && n.Stateful && !n.Asynchronous && slices.ContainsFunc(n.Sources(), func(source *graph.Node) bool {
		return slices.ContainsFunc(m.Operators, func(op snapshot.Operator) bool { return op.ID == source.ID })
	})
}

// progress estimates the event time of a new operator from the event times of the stored operators.
func progress(m *snapshot.Metadata) (estimates []snapshot.Subtask) {
	for _, op := range m.Operators {
		latest, _ := snapshot.MaxEventTime(op.Subtasks)
		estimates = append(estimates, snapshot.Subtask{Unkeyed: snapshot.Unkeyed{Watermark: &latest}})
	}
	return estimates
}

// adoptMaxParallelism gives each stage the number of key groups with which its state was written.
// It fails if that conflicts with the stage's parallelism or with explicit, the configured max
// parallelism (0 if unset).
func adoptMaxParallelism(r *worker.Restored, plan *graph.Plan, explicit int) error {
	for _, s := range plan.Stages {
		for _, n := range s.Nodes {
			op := r.Operator(n.ID)
			if op == nil || op.MaxParallelism == 0 {
				continue
			}
			if explicit != 0 && explicit != op.MaxParallelism {
				return fmt.Errorf("operator %q: max parallelism is set to %d, but its state was written with %d: "+
					"remove the setting, or %s",
					n.ID, explicit, op.MaxParallelism, regroupAdvice(explicit))
			}
			if s.Parallelism > op.MaxParallelism {
				return fmt.Errorf("operator %q: parallelism %d is above the max parallelism %d its state was written with: "+
					"use at most %d, or %s",
					n.ID, s.Parallelism, op.MaxParallelism, op.MaxParallelism, regroupAdvice(s.MaxParallelism))
			}
			s.MaxParallelism = op.MaxParallelism
		}
	}
	return nil
}

func regroupAdvice(groups int) string {
	return fmt.Sprintf("convert the snapshot with `weir regroup PATH DIR --max-parallelism %d` and start with -s DIR",
		groups)
}
