package state

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/oldcodec"
	"github.com/weirstream/weir/internal/schema"
)

// Migrate lets a state restore what was stored as another type: convert makes a
// New, which is the type of the state's values, elements of a list, values of a
// map, or accumulators, of the Old that was stored. It is for changes that no rule covers (see
// codec.Resolve): another unit, a field that is split, another meaning. Of an
// aggregating state the aggregate may be another one, too.
//
// A snapshot in the form of New is restored as it is, so the option may stay as
// long as there are snapshots in the form of Old. Several make a chain, in any order:
//
//	state.ValueIn[Account](r, "account",
//		state.Migrate(func(v AccountV1) (AccountV2, error) { … }),
//		state.Migrate(func(v AccountV2) (Account, error) { … }))
//
// The names of Go types do not count; Old must have just the stored fields. A snapshot
// in the form of none of them is read as the newest if that is clearly nearest, or
// refused. Types that are stored alike
// are refused when the job is built, for nothing would tell which a snapshot holds:
// rename a field. Accumulators may be alike, and are converted then only if the
// aggregate's Kind is another.
//
// old is the codec that Old was stored with, if not by default. convert must depend on
// its argument alone; its error fails the restore. Keys, also those of maps,
// cannot be migrated: they decide where state lies.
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
	// format is that of the old type in keyed state or in operator state, zero if it
	// has none; differences compares what is stored with it.
	format(keyed bool) codec.Format
	differences(stored codec.Format) []*schema.Difference
	// reader returns what decodes stored values, as the new type, and how they become the old one.
	reader(stored codec.Format, chain migrations) (decode func([]byte) (any, error), before conversion, err error)
	// ofAccumulators is the same migration, of an old type that was stored as an accumulator.
	ofAccumulators() migrator
}

// migrations are those of a state.
type migrations []migrator

// check tells whether all lead to t.
func (ms migrations) check(t reflect.Type) error {
	for i, m := range ms {
		from, to := m.types()
		if from == to {
			return fmt.Errorf("a migration makes a %v of a %v: give the old form a type of its own", to, from)
		}
		others := slices.ContainsFunc(ms, func(o migrator) bool { f, _ := o.types(); return f == to })
		if to != t && !others {
			return fmt.Errorf("a migration makes a %v, the state holds %v", to, t)
		}
		for _, o := range ms[:i] {
			if _, again := o.types(); again == to {
				return fmt.Errorf("two migrations make a %v", to)
			}
		}
	}
	if len(ms) > 0 && ms.last(t) == nil {
		return fmt.Errorf("the migrations go in a circle and never make a %v", t)
	}
	return nil
}

// last is the migration that makes a t, nil if there is none.
func (ms migrations) last(t reflect.Type) migrator {
	for _, m := range ms {
		if _, to := m.types(); to == t {
			return m
		}
	}
	return nil
}

// distinct tells whether the old types, and the present one in its format, are each
// stored otherwise.
func (ms migrations) distinct(t reflect.Type, format codec.Format, keyed bool) error {
	types, formats := []reflect.Type{t}, []codec.Format{format}
	for _, m := range ms {
		old, _ := m.types()
		was := m.format(keyed)
		for i, other := range formats {
			if was.ID != "" && differ(was, other, types[i]).IsEmpty() {
				return fmt.Errorf("migration: a %v and a %v are both stored as %s, so nothing tells which a snapshot holds: "+
					"rename a field of the newer one, make it a struct, or give it a Codec whose Format has another Version", old, types[i], describeFormat(was))
			}
		}
		types, formats = append(types, old), append(formats, was)
	}
	return nil
}

// differences compares what is stored with the old types that lead to t, newest first.
func (ms migrations) differences(t reflect.Type, stored codec.Format) []*schema.Difference {
	m := ms.last(t)
	if m == nil {
		return nil
	}
	old, _ := m.types()
	return append(m.differences(stored), ms.without(t).differences(old, stored)...)
}

// differences compares what is stored with the format of a T, or with all that its
// codec reads if codec.Migrate has made it. c may be nil.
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
	from, to, err := trees(stored, wanted)
	if err != nil {
		return nil
	}
	return schema.Differ(from, to.For(t))
}

// ofAccumulators is the same chain for accumulators, which store enumerations by number.
func (ms migrations) ofAccumulators() (chain migrations) {
	for _, m := range ms {
		chain = append(chain, m.ofAccumulators())
	}
	return chain
}

// without is what is left of a chain below a type.
func (ms migrations) without(t reflect.Type) migrations {
	return slices.DeleteFunc(slices.Clone(ms), func(m migrator) bool { _, to := m.types(); return to == t })
}

type migration[Old, New any] struct {
	convert func(Old) (New, error)
	codec   codec.Codec[Old]
	// accumulators tells that Old was stored in the form of one.
	accumulators bool
}

func (m *migration[Old, New]) ofAccumulators() migrator {
	return &migration[Old, New]{convert: m.convert, codec: m.codec, accumulators: true}
}

// form is that in which Old was stored, by c unless that is nil.
func (m *migration[Old, New]) form(c codec.Codec[Old]) (form[Old], error) {
	if m.accumulators && m.codec == nil {
		if f, err := accumulatorForm[Old](); err == nil {
			return f, nil
		}
	}
	return newForm(c)
}

func (*migration[Old, New]) types() (from, to reflect.Type) {
	return reflect.TypeFor[Old](), reflect.TypeFor[New]()
}

func (m *migration[Old, New]) format(keyed bool) codec.Format { return m.formIn(keyed).format }

// formIn is the form of Old in keyed state or in operator state.
func (m *migration[Old, New]) formIn(keyed bool) form[Old] {
	c := m.codec
	if c == nil && !keyed {
		c, _ = codec.For[Old]() // what has none was in no operator state
	}
	f, _ := m.form(c) // reader tells
	return f
}

func (m *migration[Old, New]) differences(stored codec.Format) []*schema.Difference {
	keyed := stored.ID != m.format(false).ID // the encoding tells which kind of state it is
	f := m.formIn(keyed)
	return differences(stored, f.format, f.codec)
}

func (m *migration[Old, New]) reader(stored codec.Format, chain migrations) (func([]byte) (any, error), conversion, error) {
	f, err := m.form(m.codec)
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
		was, err := f.value(src)
		if err != nil {
			return nil, err
		}
		is, err := m.convert(was)
		if err != nil {
			return nil, fmt.Errorf("migrate a %s to a %s: %w", typeName[Old](), typeName[New](), err)
		}
		return is, nil
	}, c, nil
}

// migrated converts by a migration to T.
func (f *form[T]) migrated(stored codec.Format, m migrator, chain migrations) (conversion, error) {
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
	c.notes = append(slices.Clip(before.notes), fmt.Sprintf("it is migrated from %v", old))
	return c, nil
}
