package state

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/state/oldcodec"
)

// Migrate lets a state restore values that were stored as a different type. convert turns a stored
// Old into a New. New is the type of the state's values, list elements, map values or accumulators.
// Use Migrate for changes that the automatic rules (see codec.Resolve) do not cover, such as a
// different unit, a split field or a new meaning. For an aggregating state, the aggregator may
// change too.
//
// A snapshot that already holds New values is restored unchanged, so the option can stay for as
// long as snapshots with Old values exist. Several Migrate options form a chain and may be given in
// any order:
//
//	state.ValueIn[Account](r, "account",
//		state.Migrate(func(v AccountV1) (AccountV2, error) { … }),
//		state.Migrate(func(v AccountV2) (Account, error) { … }))
//
// The stored type is recognized by its fields, not by its Go name, so Old must have exactly the
// stored fields. A snapshot that matches none of the types is read as the newest type if that is
// clearly the closest match, and rejected otherwise. Two types with the same stored format are
// rejected when the job is built, because a restore could not tell them apart; rename a field of
// one of them. Accumulator types may have the same format. They are then converted only if the
// aggregator's Kind has changed.
//
// old is the codec that stored Old, if it was not the default. convert must depend only on its
// argument. An error from convert fails the restore. Keys, including map keys, cannot be migrated,
// because they determine where state is stored.
func Migrate[Old, New any](convert func(Old) (New, error), old ...codec.Codec[Old]) Option {
	return func(o *options) {
		if convert == nil {
			o.err = errors.New("the function given to Migrate is nil")
			return
		}
		m := &migration[Old, New]{convert: convert}
		if len(old) > 0 {
			m.codec = old[0]
		}
		o.migrations = append(o.migrations, m)
	}
}

// migrator is a migration without its types.
type migrator interface {
	types() (from, to reflect.Type)
	// format returns the format of the old type in keyed state or in operator state, or the zero
	// Format if it has none. differences compares a stored format with it.
	format(keyed bool) codec.Format
	differences(stored codec.Format) []*schema.Difference
	// reader returns a function that decodes stored values into the new type, and the conversion
	// from the stored format to the old type.
	reader(stored codec.Format, chain migrations) (decode func([]byte) (any, error), before conversion, err error)
	// ofAccumulators returns the same migration for an old type that was stored as an accumulator.
	ofAccumulators() migrator
}

// migrations is the migration chain of a state.
type migrations []migrator

// check returns an error unless the migrations form one chain that ends in t.
func (ms migrations) check(t reflect.Type) error {
	for i, m := range ms {
		from, to := m.types()
		if from == to {
			return fmt.Errorf("a migration returns %v for an argument of the same type %v: give the old format a type of its own", to, from)
		}
		others := slices.ContainsFunc(ms, func(o migrator) bool { f, _ := o.types(); return f == to })
		if to != t && !others {
			return fmt.Errorf("a migration returns %v, but the state holds %v", to, t)
		}
		for _, o := range ms[:i] {
			if _, again := o.types(); again == to {
				return fmt.Errorf("two migrations return %v", to)
			}
		}
	}
	if len(ms) > 0 && ms.last(t) == nil {
		return fmt.Errorf("the migrations form a cycle and never produce %v", t)
	}
	return nil
}

// last returns the migration that produces t, or nil if there is none.
func (ms migrations) last(t reflect.Type) migrator {
	for _, m := range ms {
		if _, to := m.types(); to == t {
			return m
		}
	}
	return nil
}

// distinct returns an error if two types of the chain have the same stored format. t is the current
// type and format is its format.
func (ms migrations) distinct(t reflect.Type, format codec.Format, keyed bool) error {
	types, formats := []reflect.Type{t}, []codec.Format{format}
	for _, m := range ms {
		old, _ := m.types()
		was := m.format(keyed)
		for i, other := range formats {
			if was.ID != "" && differ(was, other, types[i]).IsEmpty() {
				return fmt.Errorf("migration: %v and %v are both stored as %s, so a restore cannot tell which type a snapshot holds: "+
					"rename a field of the newer type, make it a struct, or give it a Codec whose Format has another Version", old, types[i], describeFormat(was))
			}
		}
		types, formats = append(types, old), append(formats, was)
	}
	return nil
}

// differences compares the stored format with the old types that lead to t, newest first.
func (ms migrations) differences(t reflect.Type, stored codec.Format) []*schema.Difference {
	m := ms.last(t)
	if m == nil {
		return nil
	}
	old, _ := m.types()
	return append(m.differences(stored), ms.without(t).differences(old, stored)...)
}

// differences compares the stored format with the format of T. If c was created by codec.Migrate,
// it compares with every format that c reads. c may be nil.
func differences[T any](stored, wanted codec.Format, c codec.Codec[T]) []*schema.Difference {
	if m, ok := c.(interface {
		Differences(codec.Format) []*schema.Difference
	}); ok {
		return m.Differences(stored)
	}
	if lossy := oldcodec.For(c, stored); lossy != nil {
		return []*schema.Difference{differ(stored, lossy.Format(), reflect.TypeFor[T]()).Former()}
	}
	return []*schema.Difference{differ(stored, wanted, reflect.TypeFor[T]())}
}

func differ(stored, wanted codec.Format, t reflect.Type) *schema.Difference {
	if isFormat(stored, wanted) {
		return &schema.Difference{}
	}
	from, to, err := parseSchemas(stored, wanted)
	if err != nil {
		return nil
	}
	return schema.Compare(from, to.Annotate(t))
}

// ofAccumulators is the same chain for accumulators, which store enumerations by number.
func (ms migrations) ofAccumulators() (chain migrations) {
	for _, m := range ms {
		chain = append(chain, m.ofAccumulators())
	}
	return chain
}

// without returns the chain without the migration that produces t.
func (ms migrations) without(t reflect.Type) migrations {
	return slices.DeleteFunc(slices.Clone(ms), func(m migrator) bool { _, to := m.types(); return to == t })
}

type migration[Old, New any] struct {
	convert func(Old) (New, error)
	codec   codec.Codec[Old]
	// accumulators is true if Old was stored as an accumulator.
	accumulators bool
}

func (m *migration[Old, New]) ofAccumulators() migrator {
	return &migration[Old, New]{convert: m.convert, codec: m.codec, accumulators: true}
}

// repr returns the representation in which Old was stored. A non-nil c overrides the default codec.
func (m *migration[Old, New]) repr(c codec.Codec[Old]) (representation[Old], error) {
	if m.accumulators && m.codec == nil {
		if f, err := accumulatorRepresentation[Old](); err == nil {
			return f, nil
		}
	}
	return newRepresentation(c)
}

func (*migration[Old, New]) types() (from, to reflect.Type) {
	return reflect.TypeFor[Old](), reflect.TypeFor[New]()
}

func (m *migration[Old, New]) format(keyed bool) codec.Format { return m.reprIn(keyed).place.format }

// reprIn returns the representation of Old in keyed state or in operator state.
func (m *migration[Old, New]) reprIn(keyed bool) representation[Old] {
	c := m.codec
	if c == nil && !keyed {
		c, _ = codec.For[Old]() // a type without a codec cannot have been in operator state
	}
	f, _ := m.repr(c) // reader reports the error
	return f
}

func (m *migration[Old, New]) differences(stored codec.Format) []*schema.Difference {
	keyed := stored.ID != m.format(false).ID // the encoding identifies the kind of state
	f := m.reprIn(keyed)
	return differences(stored, f.place.format, f.codec)
}

func (m *migration[Old, New]) reader(stored codec.Format, chain migrations) (func([]byte) (any, error), conversion, error) {
	f, err := m.repr(m.codec)
	if err != nil {
		return nil, conversion{}, fmt.Errorf("migration from %s: %w", typeName[Old](), err)
	}
	c, err := f.from(stored, chain.without(reflect.TypeFor[New]()))
	if err != nil {
		return nil, c, err
	}
	var b []byte
	return func(src []byte) (any, error) {
		if c.append != nil {
			if b, err = c.append(b[:0], src); err != nil {
				return nil, err
			}
			src = b
		}
		was, err := f.stored(src, nil)
		if err != nil {
			return nil, err
		}
		is, err := m.convert(was)
		if err != nil {
			return nil, fmt.Errorf("migrate %s to %s: %w", typeName[Old](), typeName[New](), err)
		}
		return is, nil
	}, c, nil
}

// migrated converts by a migration to T.
func (f *representation[T]) migrated(stored codec.Format, m migrator, chain migrations) (conversion, error) {
	decode, before, err := m.reader(stored, chain)
	if err != nil {
		return conversion{}, err
	}
	c := f.through(before.size, func(src []byte) (T, error) {
		v, err := decode(src)
		if err != nil {
			var zero T
			return zero, err
		}
		is, _ := v.(T) // nil stays nil
		return is, nil
	})
	old, _ := m.types()
	c.notes = append(slices.Clip(before.notes), change.Migrated.Notef("it is migrated from %v", old))
	return c, nil
}
