package cell

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// OperatorState is the untyped interface of a per-subtask state.
type OperatorState interface {
	// Describe returns the state's description without items.
	Describe() snapshot.ListState
	// Encode returns the items. Later changes to the state do not affect them.
	Encode() ([][]byte, error)
	// Decode replaces the content; there are no items if nothing is stored.
	Decode(stored snapshot.ListState) error
	// Check returns the effects of restoring a state of the same kind with these formats, or an error
	// if the state cannot be decoded.
	Check(key, value codec.Format) ([]change.Note, error)
	// ValueType returns the type of the values, or nil for raw state.
	ValueType() reflect.Type
}

// DeclareOperatorState adds a state of a subtask.
func (r *Registry) DeclareOperatorState(name string, s OperatorState, err error) {
	if err != nil {
		r.Fail(name, err)
	} else if r.claimName(name) {
		r.lists = append(r.lists, s)
		if r.declared == nil {
			r.listFields = append(r.listFields, listField(s))
		}
	}
}

// ListFields describes the operator states. Each field has only a Name, a Format, a Type, a Migration, and a
// Convert that returns notes.
func (r *Registry) ListFields() (fields []*entry.Field) {
	if r.declared == nil {
		return r.listFields
	}
	for _, s := range r.lists {
		fields = append(fields, listField(s))
	}
	return fields
}

func listField(s OperatorState) *entry.Field {
	d := s.Describe()
	return &entry.Field{
		Name: d.Name, Format: d.Format, Type: s.ValueType(),
		Convert: func(stored snapshot.State) (entry.Conversion, error) {
			notes, err := s.Check(stored.Key, stored.Format)
			return entry.Conversion{Notes: notes}, err
		},
	}
}

// OperatorRepresentation returns the representation of an operator state's values, which always
// uses a codec.
func (r *Registry) OperatorRepresentation(typ *anycodec.Type, o Options) (f Representation, err error) {
	typ = r.shared(typ)
	if o.Err != nil {
		return f, o.Err
	}
	if o.TTL.On() {
		return f, errors.New("operator state has no time to live")
	}
	if err := cmp.Or(o.Migrations.Check(typ.Reflect), checkCodec(o.Codec, typ.Reflect)); err != nil {
		return f, err
	}
	c := o.Codec
	if c == nil {
		if c, err = typ.State(); err != nil {
			return f, fmt.Errorf("values of type %s cannot be encoded: %w", typ, err)
		}
	}
	if err := o.Migrations.distinct(typ.Reflect, c.Format, false); err != nil {
		return f, err
	}
	return newRepresentation(typ, c)
}

// DecodeStored decodes a value of an operator state into the zero value *v.
func (f *Representation) DecodeStored(c Conversion, src []byte, v erased.Ref) (err error) {
	if c.Append != nil {
		if src, err = c.Append(nil, src); err != nil {
			return err
		}
	}
	return f.Codec.Decode(f.input(src), v)
}

// SnapshotLists encodes the operator states in declaration order. Later changes to the states do
// not affect the result.
func (r *Registry) SnapshotLists() ([]snapshot.ListState, error) {
	lists := slices.Grow([]snapshot.ListState(nil), len(r.lists))
	for _, l := range r.lists {
		s := l.Describe()
		var err error
		if s.Items, err = l.Encode(); err != nil {
			return nil, fmt.Errorf("operator %q: %s: %w", r.operator, nameList(s), err)
		}
		lists = append(lists, s)
	}
	return lists, nil
}

// RestoreLists replaces the contents of the operator states with stored, which must pass
// CheckLists. States that are missing from stored become empty.
func (r *Registry) RestoreLists(stored []snapshot.ListState) error {
	if err := r.CheckLists(stored); err != nil {
		return err
	}
	for _, l := range r.lists {
		form := l.Describe()
		if err := l.Decode(snapshot.PartOf(stored, form)); err != nil {
			return fmt.Errorf("operator %q: %s: %w", r.operator, nameList(form), err)
		}
	}
	return nil
}

// CheckLists returns an error unless the stored operator states can be restored. Each must be
// declared with the same kind and a format to which it can be converted.
func (r *Registry) CheckLists(stored []snapshot.ListState) error {
	var errs []error
	for _, s := range stored {
		want, ok := r.declaredAs(s.Name)
		if !ok {
			errs = append(errs, undeclaredError(r.operator, s.Name, describeList(s)))
		} else if f, err := r.checkList(s); err != nil {
			errs = append(errs, changedError(r.operator, s.Name, describeList(s), want, f, err))
		}
	}
	return errors.Join(errs...)
}

// checkList checks one operator state, and returns its declaration if the kind is unchanged.
func (r *Registry) checkList(stored snapshot.ListState) (*entry.Field, error) {
	for i, l := range r.lists {
		if d := l.Describe(); d.Name == stored.Name && d.Kind == stored.Kind {
			_, err := l.Check(stored.Key, stored.Format)
			return r.ListFields()[i], err
		}
	}
	return nil, entry.ErrKind
}

// Declares reports whether name is a declared state or a declared kind of timers.
func (r *Registry) Declares(name string) bool {
	for _, d := range r.domains {
		if string(TimerKind(d)) == name {
			return true
		}
	}
	_, ok := r.declaredAs(name)
	return ok
}

// declaredAs returns a human-readable description of the state with that name.
func (r *Registry) declaredAs(name string) (form string, ok bool) {
	if i := slices.IndexFunc(r.lists, func(l OperatorState) bool { return l.Describe().Name == name }); i >= 0 {
		return describeList(r.lists[i].Describe()), true
	}
	for _, s := range r.KeyedStates() {
		if s.Name == name {
			return describe(s), true
		}
	}
	return "", false
}

// nounOf returns the human-readable name of a kind of operator state.
func nounOf(k snapshot.ListKind) string {
	switch k {
	case snapshot.EvenSplit:
		return "operator list"
	case snapshot.UnionList:
		return "union list"
	case snapshot.BroadcastMap:
		return "broadcast state"
	case snapshot.RawParts:
		return "raw state"
	}
	return fmt.Sprintf("operator state of kind %q", k)
}

func nameList(s snapshot.ListState) string { return fmt.Sprintf("%s %q", nounOf(s.Kind), s.Name) }

// describeList returns a human-readable description of an operator state, with its kind and
// formats.
func describeList(s snapshot.ListState) string {
	switch s.Kind {
	case snapshot.RawParts:
		return nounOf(s.Kind)
	case snapshot.BroadcastMap:
		return nounOf(s.Kind) + " of " + describeFormat(s.Key) + " to " + describeFormat(s.Format)
	}
	return nounOf(s.Kind) + " of " + describeFormat(s.Format)
}

// HasBroadcast reports whether broadcast state is declared.
func (r *Registry) HasBroadcast() bool { return r.broadcast }

// BroadcastNames returns the names of the broadcast states, in declaration order.
func (r *Registry) BroadcastNames() (names []string) {
	for _, l := range r.lists {
		if d := l.Describe(); d.Kind == snapshot.BroadcastMap {
			names = append(names, d.Name)
		}
	}
	return names
}

// AllowBroadcast sets whether broadcast state may be written from now on.
func (r *Registry) AllowBroadcast(write bool) { r.writable = write }

// MarkBroadcast records that broadcast state is declared.
func (r *Registry) MarkBroadcast() { r.broadcast = true }

// AllowsBroadcast reports whether broadcast state may be written at present.
func (r *Registry) AllowsBroadcast() bool { return r.writable }
