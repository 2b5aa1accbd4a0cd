package state

import (
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Registry collects the state declarations of a function. The function's constructor receives a
// Registry and passes it to ValueIn, ListIn, MapIn and so on.
//
// The constructor runs more than once: when the job is built, and in each subtask. It must declare
// the same states in the same order every time. Invalid declarations are reported when the job is
// built.
//
// A job calls no method of a Registry. A test can check a constructor's declarations with
// NewRegistry and Err.
type Registry registry

// registry has no exported field, and Registry does not inherit its methods, so none of it is public.
type registry = cell.Registry

func (r *Registry) core() *cell.Registry { return (*cell.Registry)(r) }

// NewRegistry returns a registry that only records the declarations of an operator, so that they
// can be checked without running a job. Handles of keyed state that are declared in it return
// ErrNoKey.
func NewRegistry(operator string) *Registry { return (*Registry)(cell.NewRegistry(operator)) }

// Bind returns a registry for a run of the constructor in a subtask. Its handles access the entry
// at cur once entry.Plan has laid out its Fields. Its Err also reports declarations that differ
// from those in r.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) Bind(cur *entry.Cursor) *Registry { return (*Registry)(r.core().Bind(cur)) }

// Fields returns the keyed states in declaration order. It excludes timers; see TimerDomains.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) Fields() []*entry.Field { return r.core().Fields() }

// TimerDomains returns the declared time domains of timers, in ascending order.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) TimerDomains() []entry.Domain { return r.core().TimerDomains() }

// Err returns all errors in the declarations, or nil if they are valid.
func (r *Registry) Err() error { return r.core().Err() }

// Check returns an error unless the stored keyed states of the operator can be restored. Each must
// be declared with the same kind and a format to which it can be converted. Adding or removing a
// TTL is compatible.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) Check(stored []snapshot.State) error { return r.core().Check(stored) }

// SnapshotLists encodes the operator states in declaration order. Later changes to the states do
// not affect the result.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) SnapshotLists() ([]snapshot.ListState, error) { return r.core().SnapshotLists() }

// RestoreLists replaces the contents of the operator states with stored, which must pass
// CheckLists. States that are missing from stored become empty.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) RestoreLists(stored []snapshot.ListState) error {
	return r.core().RestoreLists(stored)
}

// CheckLists returns an error unless the stored operator states can be restored. Each must be
// declared with the same kind and a format to which it can be converted.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) CheckLists(stored []snapshot.ListState) error { return r.core().CheckLists(stored) }

// Declares reports whether name is a declared state or a declared kind of timers.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) Declares(name string) bool { return r.core().Declares(name) }

// HasBroadcast reports whether broadcast state is declared.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) HasBroadcast() bool { return r.core().HasBroadcast() }

// AllowBroadcast sets whether broadcast state may be written from now on.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) AllowBroadcast(write bool) { r.core().AllowBroadcast(write) }

// BindGroups sets the key groups that the subtask owns.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) BindGroups(groups keygroup.Range, maxParallelism int) {
	r.core().BindGroups(groups, maxParallelism)
}

// RawStates returns the snapshot descriptions of the declared KeyedRaw states.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) RawStates() []snapshot.State { return r.core().RawStates() }

// RestoreRaw restores the bytes of one key group. st must have passed Check.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (r *Registry) RestoreRaw(group int, st snapshot.State, data []byte) error {
	return r.core().RestoreRaw(group, st, data)
}
