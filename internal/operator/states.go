package operator

import (
	"slices"

	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// States describes the state and the timers of an operator.
type States struct {
	fields []*entry.Field
	timers []entry.Domain
	// registry is nil for a built-in operator.
	registry *cell.Registry
	// BuiltIn is nil unless a built-in operator shares its registry with a function of the user. It then has the
	// operator's own fields, to which alone its Evolution applies.
	BuiltIn []*entry.Field
	// Dense is heap.Options.Dense. It suits an operator that keeps its keys for good and does much more than a
	// lookup for each record.
	Dense bool
	// Logged is heap.Options.Logged. The operator may set it if Keyed.CanLog.
	Logged bool
}

// FieldStates describes a built-in operator that has these keyed fields and timer domains.
func FieldStates(fields []*entry.Field, timers ...entry.Domain) States {
	return States{fields: fields, timers: timers}
}

// RegistryStates describes a user function whose constructor has declared its state in r.
func RegistryStates(r *state.Registry) States {
	declared := (*cell.Registry)(r)
	return States{fields: declared.Fields(), timers: declared.TimerDomains(), registry: declared}
}

// layout returns the fields of a store's entries: the states, then one for each timer domain.
func (s States) layout() []*entry.Field {
	fields := slices.Clip(s.fields)
	for _, d := range s.timers {
		fields = append(fields, heap.NewTimerField(d))
	}
	return fields
}

// declares reports whether the operator has a state or a timer field with this name.
func (s States) declares(name string) bool {
	if s.registry != nil {
		return s.registry.Declares(name)
	}
	return slices.ContainsFunc(s.layout(), func(f *entry.Field) bool { return f.Name == name })
}

// check returns an error if the stored keyed states cannot be restored into the declared states.
func (s States) check(operator string, stored []snapshot.State) error {
	if s.registry != nil {
		return s.registry.Check(stored)
	}
	return cell.CheckFields(operator, s.layout(), stored)
}
