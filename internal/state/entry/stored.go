package entry

import (
	"slices"

	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Stored tells a state.Registry, which embeds it, how the states of a table are stored. A program that
// declares them again outside the job then reads and writes rows as the table does. The functions are not
// methods, because those would become part of the public API.
type Stored struct{ states []snapshot.State }

func (s *Stored) stored() *Stored { return s }

// SetStored describes the states that are about to be declared in a registry.
func SetStored(registry interface{ stored() *Stored }, states ...snapshot.State) {
	registry.stored().states = states
}

// HoldsRows reports whether a state is stored in the row form.
func HoldsRows(s *Stored, name string) bool {
	return slices.ContainsFunc(s.states, func(st snapshot.State) bool { return st.Name == name && schema.IsRow(st.Format.Schema) })
}
