package state

import (
	"github.com/weirstream/weir/internal/state/cell"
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

// Err returns all errors in the declarations, or nil if they are valid.
func (r *Registry) Err() error { return r.core().Err() }
