package cell

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// rawFormat is the format of state that functions encode themselves.
var rawFormat = codec.Format{ID: "raw", Version: 1}

// RawParts is the storage of a state.Raw.
type RawParts struct {
	Name string
	// Parts are never changed.
	Parts [][]byte
}

// Describe implements OperatorState.
func (s *RawParts) Describe() snapshot.ListState {
	return snapshot.ListState{Name: s.Name, Kind: snapshot.RawParts, Format: rawFormat}
}

// Encode implements OperatorState.
func (s *RawParts) Encode() ([][]byte, error) { return slices.Clone(s.Parts), nil }

// Check implements OperatorState.
func (*RawParts) Check(_, _ codec.Format) ([]change.Note, error) { return nil, nil }

// ValueType implements OperatorState.
func (*RawParts) ValueType() reflect.Type { return nil }

// Decode implements OperatorState.
func (s *RawParts) Decode(stored snapshot.ListState) error {
	items := stored.Items
	s.Parts = slices.Clone(items)
	return nil
}

// RawGroups is the storage of a state.KeyedRaw.
type RawGroups struct {
	name     string
	Registry *Registry
	// Bytes is indexed by key group minus the registry's first group. Its elements are replaced,
	// never modified.
	Bytes [][]byte
}

// NewRawGroups declares raw state of key groups.
func NewRawGroups(r *Registry, name string) *RawGroups {
	s := &RawGroups{name: name, Registry: r}
	if r.claimName(name) {
		r.raws = append(r.raws, s)
	}
	return s
}

// Failed adds the name of the state and the key group to err.
func (s *RawGroups) Failed(group int, err error) error {
	return fmt.Errorf("raw state %q: key group %d: %w", s.name, group, err)
}

// At returns the address of a key group's bytes. The error wraps ErrNoGroup.
func (s *RawGroups) At(group int) (*[]byte, error) {
	r := s.Registry
	if r.maxParallelism == 0 || !r.groups.Contains(group) {
		return nil, s.Failed(group, ErrNoGroup)
	}
	if s.Bytes == nil {
		s.Bytes = make([][]byte, r.groups.Len())
	}
	return &s.Bytes[group-r.groups.First], nil
}

// State returns the description of the state in snapshots.
func (s *RawGroups) State() snapshot.State {
	return snapshot.State{Name: s.name, Kind: snapshot.RawKind, Format: rawFormat}
}

// BindGroups sets the key groups that the subtask owns.
func (r *Registry) BindGroups(groups keygroup.Range, maxParallelism int) {
	r.groups, r.maxParallelism = groups, maxParallelism
}

// Groups returns the key groups that the subtask owns.
func (r *Registry) Groups() keygroup.Range { return r.groups }

// MaxParallelism returns the total number of key groups, or 0 before BindGroups.
func (r *Registry) MaxParallelism() int { return r.maxParallelism }

// Raws returns the raw states of key groups in declaration order.
func (r *Registry) Raws() []*RawGroups { return r.raws }

// RawStates returns the snapshot descriptions of the declared KeyedRaw states.
func (r *Registry) RawStates() []snapshot.State {
	var states []snapshot.State
	for _, s := range r.raws {
		states = append(states, s.State())
	}
	return states
}

// RestoreRaw restores the bytes of one key group. st must have passed Check.
func (r *Registry) RestoreRaw(group int, st snapshot.State, data []byte) error {
	for _, s := range r.raws {
		if s.name != st.Name {
			continue
		}
		at, err := s.At(group)
		if err != nil {
			return fmt.Errorf("operator %q: %w", r.operator, err)
		}
		*at = slices.Clone(data)
		return nil
	}
	return fmt.Errorf("operator %q: no raw state %q is declared", r.operator, st.Name)
}

// RawPart is the content of a state.KeyedRaw at a barrier.
type RawPart struct {
	State snapshot.State
	first int
	bytes [][]byte
}

// FreezeRaw returns the current content of the raw states of key groups. Later writes do not affect it.
func (r *Registry) FreezeRaw() []RawPart {
	var parts []RawPart
	for _, s := range r.raws {
		parts = append(parts, RawPart{s.State(), r.groups.First, slices.Clone(s.Bytes)})
	}
	return parts
}

// Group returns the bytes of a key group, nil if there are none.
func (p RawPart) Group(group int) []byte {
	if i := group - p.first; i >= 0 && i < len(p.bytes) {
		return p.bytes[i]
	}
	return nil
}
