package worker

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Restored is the snapshot from which an attempt, or a restarted region, resumes,
// reduced to the state that the job restores. It must not be changed once a subtask
// has been built from it. A nil *Restored stands for a start from scratch.
type Restored struct {
	// Blobs and Dir locate the snapshot. The caller of NewRestored sets them, and
	// ShareFiles, before it builds subtasks.
	Blobs storage.Blobs
	Dir   string
	// ShareFiles is true if later checkpoints may refer to the snapshot's files.
	ShareFiles bool
	// FollowsStop and Rewound are as in recovery.Attempt. The caller sets them too.
	FollowsStop, Rewound bool

	meta snapshot.Index
	// ops are the stored operators by ID, without the states that are dropped.
	ops map[string]*snapshot.Operator
	// upgraded has an entry for each operator of the job that is in ops.
	upgraded map[string]upgradedOperator
	// sourcesKnown is false if the job has a source that is not in the snapshot.
	// The records of that source may be older than the stored watermarks, so
	// those are not passed on. Each operator keeps its own as a bound for lateness.
	sourcesKnown bool
	// sourceRemoved is true if the snapshot has a source that is not in the job.
	sourceRemoved bool
	atLeastOnce   bool
	files         map[string]snapshot.File
	lists         *listShares
	// users counts the operators that have state in each data file.
	users map[string]int64
	// name describes the snapshot in messages. It names the job that wrote the
	// snapshot if that is another job, because that may be a mistake.
	name    string
	dropped []string
	// tables has a step for each operator of the job.
	tables map[string]*tableStep
	// reloads holds the result of Reloads for each source.
	reloads map[string]Reload
	// decimalForm is the result of DecimalForm.
	decimalForm string
	time        restoredTime
	// NoteProvisional is that of the RestoreOptions.
	NoteProvisional func()
}

// RestoreOptions control how NewRestored matches a snapshot with a job.
type RestoreOptions struct {
	// AllowNonRestoredState drops stored state that the job does not declare.
	AllowNonRestoredState bool
	// AtLeastOnce is true if the job takes its checkpoints in at-least-once mode.
	AtLeastOnce bool
	// OnProvisional, unless it is nil, is called when a check has relied on something in which the checkpoints of
	// one attempt can differ, whether it has passed or not. Most checks read only what the writer's program fixes,
	// such as ids and formats. Any other check must call NoteProvisional, or a standby keeps an outdated answer.
	OnProvisional func()
}

// NoteProvisional calls OnProvisional, if that is set.
func (o RestoreOptions) NoteProvisional() {
	if o.OnProvisional != nil {
		o.OnProvisional()
	}
}

// NewRestored matches the operators of a snapshot with those of the job. It returns an
// error for state that the job does not declare, unless o allows dropping it. The
// result is then still non-nil, so that the caller can collect further errors. It is
// nil only if the snapshot uses another key hash.
func NewRestored(m *snapshot.Metadata, g *graph.Graph, o RestoreOptions) (*Restored, error) {
	drop := o.AllowNonRestoredState
	r := &Restored{ops: map[string]*snapshot.Operator{}, files: map[string]snapshot.File{}, sourcesKnown: true}
	r.meta = snapshot.NewIndex(m)
	r.lists = &listShares{byOperator: map[string][][]snapshot.ListShare{}}
	r.atLeastOnce = o.AtLeastOnce
	r.NoteProvisional = o.NoteProvisional
	r.name = fmt.Sprintf("snapshot %d", m.ID)
	if m.Job != g.Job {
		r.name += fmt.Sprintf(" of another job, %s,", m.Job)
	}
	for _, f := range m.Files {
		r.files[f.Name] = f
	}
	r.countUsers()
	if m.KeyHash != keygroup.HashName {
		return nil, fmt.Errorf("cannot restore snapshot %d: it hashes keys with %q, but this version of Weir uses %q", m.ID, m.KeyHash, keygroup.HashName)
	}
	inJob := map[string]*graph.Node{}
	for _, n := range g.Nodes {
		inJob[n.ID] = n
	}
	var errs []error
	for i := range m.Operators {
		stored, n := &m.Operators[i], inJob[m.Operators[i].ID]
		if isRemovedSource(stored, n) {
			r.sourceRemoved = true
		}
		op, err := r.claim(stored, n, drop)
		errs = append(errs, err)
		if op != nil {
			r.ops[op.ID] = op
		}
	}
	for _, n := range g.Nodes {
		if n.Role == graph.Source && r.ops[n.ID] == nil {
			r.sourcesKnown = false
		}
	}
	r.upgrade(g)
	r.planEventTime(g)
	r.planTables(g)
	return r, errors.Join(append(errs, r.matchTables(g))...)
}

// ForRestart returns a copy of r for subtasks that replace failed subtasks, which may have written output. It
// returns nil if r is nil.
func (r *Restored) ForRestart(g *graph.Graph) *Restored {
	if r == nil {
		return nil
	}
	again := *r
	again.FollowsStop = false
	again.planTables(g) // The failed subtasks have used their allowances.
	return &again
}

// Operator returns the part of a stored operator that the job restores. It returns nil
// if r is nil, or if the operator is not in the snapshot or is dropped.
func (r *Restored) Operator(id string) *snapshot.Operator {
	if r == nil {
		return nil
	}
	return r.ops[id]
}

// Loaded reports whether all subtasks of a source had emitted the initial load, and need not repeat it.
func (r *Restored) Loaded(source string) bool {
	op := r.Operator(source)
	if op == nil || len(r.reloads[source].Tables) > 0 {
		return false
	}
	return len(op.Subtasks) > 0 && !slices.ContainsFunc(op.Subtasks, func(s snapshot.Subtask) bool { return !s.Loaded })
}

// Dropped returns human-readable names of the operators and states that
// AllowNonRestoredState drops.
func (r *Restored) Dropped() []string { return r.dropped }
