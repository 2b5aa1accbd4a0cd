package tables

import (
	"reflect"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/identical"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/state"
)

// storedRows is a state with one row per key.
type storedRows struct {
	cell.UntypedValue
	values *anycodec.Type
	// flat is true if storing cannot change a row.
	flat                   bool
	identical, butForZones identical.Func
	// read and written hold rows that would otherwise be allocated.
	read, written erased.Ref
}

// shortRow is the size of a Go type above which its encoded rows rarely fit into an entry.
const shortRow = 32

func newStoredRows(r *state.Registry, name string, t *Type, opts []state.Option) storedRows {
	v := t.Value
	options := cell.Collect(opts)
	if v.Size > shortRow {
		options.Packing = cell.Compact
	}
	stored := cell.ValueIn((*cell.Registry)(r), name, v, options)
	return storedRows{
		UntypedValue: stored, values: v, flat: isFlat(v.Reflect), identical: identical.Of(v.Reflect),
		butForZones: identical.ButForZones(v.Reflect), read: v.NewPadded(), written: v.NewPadded(),
	}
}

// isFlat reports whether a type consists of numbers and strings that the default encoding stores as they are.
func isFlat(t reflect.Type) bool {
	switch {
	case marshaler.Text(t) || marshaler.Binary(t) || marshaler.AnyJSON(t):
		return false
	case t.Kind() == reflect.Array:
		return isFlat(t.Elem())
	case t.Kind() != reflect.Struct:
		return t.Kind() <= reflect.Complex128 || t.Kind() == reflect.String
	}
	for f := range t.Fields() {
		if marshaler.Omitted(f) || !isFlat(f.Type) {
			return false
		}
	}
	return true
}

// count is a rowCount.of.
func (s *storedRows) count() (rows, unmatched int64) { return oneIf(s.Has()) }

// get returns the row of the current key, or nil. The pointer is valid until the next call.
func (s *storedRows) get() (erased.Ref, error) { return s.readInto(s.read) }

func (s *storedRows) readInto(v erased.Ref) (erased.Ref, error) {
	s.values.Clear(v)
	if found, err := s.Lookup(v); !found {
		return erased.Ref{}, err
	}
	return v, nil
}

// set stores the row of the current key, or deletes it if v is nil.
func (s *storedRows) set(v erased.Ref) error {
	if v.IsNil() {
		return s.Clear()
	}
	return s.Set(v)
}

func (s *storedRows) same(a, b erased.Ref) bool {
	return a == b || !a.IsNil() && !b.IsNil() && s.identical(a, b)
}

// repeats is same for a row that is computed again and the row that an output has received. The latter lacks the
// names of its time zones if an earlier release has stored it, and that alone is no change.
func (s *storedRows) repeats(old, v erased.Ref) bool {
	return old == v || !old.IsNil() && !v.IsNil() && s.butForZones(old, v)
}

// replace is get followed by set. changed is false after an error.
func (s *storedRows) replace(v erased.Ref) (old erased.Ref, changed bool, err error) {
	if old, err = s.get(); err == nil {
		changed, err = s.supersede(old, v)
	}
	return old, changed, err
}

// supersede is replace for a caller that has the result of get.
func (s *storedRows) supersede(old, v erased.Ref) (changed bool, err error) {
	if s.same(old, v) {
		return false, nil
	}
	if err = s.set(v); err != nil || old.IsNil() || v.IsNil() || s.flat {
		return err == nil, err
	}
	// Storing can change a value, for example the zone of a time, so the stored forms are compared.
	written, err := s.readInto(s.written)
	return err == nil && !s.identical(old, written), err
}

// rowMap is a state with many rows per key, by their primary keys.
type rowMap struct {
	cell.UntypedMap
	rows *Type
	// key and value hold the row that get or each has read.
	key, value erased.Ref
	// before and identical are nil until holds needs them.
	before    erased.Ref
	identical identical.Func
}

func newRowMap(r *state.Registry, name string, t *Type, keys collections, opts []state.Option) *rowMap {
	options := cell.Collect(opts)
	options.Packing = cell.Compact
	m := keys.mapIn((*cell.Registry)(r), name, t.Value, options)
	return &rowMap{UntypedMap: m, rows: t, key: t.Key.NewPadded(), value: t.Value.NewPadded()}
}

// get returns the row of a primary key, or nil. The pointer is valid until the next call.
func (m *rowMap) get(key erased.Ref) (erased.Ref, error) {
	m.Values.Clear(m.value)
	if found, err := m.Get(key, m.value); !found {
		return erased.Ref{}, err
	}
	return m.value, nil
}

// holds reports whether storing v would leave the row of a primary key as it is.
func (m *rowMap) holds(key, v erased.Ref) (bool, error) {
	if m.before.IsNil() {
		m.before, m.identical = m.Values.NewPadded(), identical.Of(m.Values.Reflect)
	}
	old, err := m.get(key)
	if old.IsNil() || m.identical(old, v) {
		return !old.IsNil(), err
	}
	m.Values.Set(m.before, old)
	if err := m.Put(key, v); err != nil {
		return false, err
	}
	written, err := m.get(key)
	if err != nil {
		return false, err
	}
	return m.identical(m.before, written), m.Put(key, m.before)
}

// each visits the rows in the order of their keys, from the encoded key from on, or all rows if from is nil.
func (m *rowMap) each(from []byte, visit func(key, value erased.Ref) (more bool, err error)) (err error) {
	m.Values.Clear(m.value)
	failed := m.Each(from, m.key, m.value, func() (more bool) {
		more, err = visit(m.key, m.value)
		m.Values.Clear(m.value)
		return more && err == nil
	})
	if err == nil {
		err = failed
	}
	return err
}
