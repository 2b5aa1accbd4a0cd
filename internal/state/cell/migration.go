package cell

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
)

// Migrations is the migration chain of a state.
type Migrations []*Migration

// Check returns an error unless the migrations form one chain that ends in t.
func (ms Migrations) Check(t reflect.Type) error {
	for i, m := range ms {
		from, to := m.types()
		if from == to {
			return fmt.Errorf("a migration returns %v for an argument of the same type %v: give the old format a type of its own", to, from)
		}
		others := slices.ContainsFunc(ms, func(o *Migration) bool { f, _ := o.types(); return f == to })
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
func (ms Migrations) last(t reflect.Type) *Migration {
	for _, m := range ms {
		if _, to := m.types(); to == t {
			return m
		}
	}
	return nil
}

// distinct returns an error if two types of the chain have the same stored format. t is the current
// type and format is its format.
func (ms Migrations) distinct(t reflect.Type, format codec.Format, keyed bool) error {
	types, formats := []reflect.Type{t}, []codec.Format{format}
	for _, m := range ms {
		old, _ := m.types()
		was := m.format(keyed)
		for i, other := range formats {
			if was.ID != "" && !onlyOneReplacesJSON(was, other) && differ(was, other, types[i]).IsEmpty() {
				return fmt.Errorf("migration: %v and %v are both stored as %s, so a restore cannot tell which type a snapshot holds: "+
					"rename a field of the newer type, make it a struct, or give it a Codec whose Format has another Version", old, types[i], describeFormat(was))
			}
		}
		types, formats = append(types, old), append(formats, was)
	}
	return nil
}

// onlyOneReplacesJSON reports whether the forms tell two types outside tables apart, even if they have the same
// fields.
func onlyOneReplacesJSON(a, b codec.Format) bool {
	return schema.FormOf(a.Schema).ContinuesJSON() != schema.FormOf(b.Schema).ContinuesJSON()
}

// differences compares the stored format with the old types that lead to t, newest first.
func (ms Migrations) differences(t reflect.Type, stored codec.Format) []*schema.Difference {
	m := ms.last(t)
	if m == nil {
		return nil
	}
	old, _ := m.types()
	return append(m.differences(stored), ms.without(t).differences(old, stored)...)
}

// differences compares the stored format with the format of f. If codec.Migrate has created the codec, it
// compares with every format that the codec reads.
func (f *Representation) differences(stored codec.Format) []*schema.Difference {
	if other := f.otherForm(stored); other != nil {
		// A type that has the stored form itself takes precedence.
		return []*schema.Difference{other.differences(stored)[0].Former()}
	}
	if c := f.Codec; c != nil && c.Differences != nil {
		return c.Differences(stored)
	} else if c != nil {
		if lossy, ok := c.LossyFormat(stored); ok {
			return []*schema.Difference{differ(stored, lossy, f.Type.Reflect).Former()}
		}
	}
	return []*schema.Difference{differ(stored, f.Place.Format, f.Type.Reflect)}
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
func (ms Migrations) ofAccumulators() (chain Migrations) {
	for _, m := range ms {
		own := *m
		own.accumulators = true
		chain = append(chain, &own)
	}
	return chain
}

// without returns the chain without the migration that produces t.
func (ms Migrations) without(t reflect.Type) Migrations {
	return slices.DeleteFunc(slices.Clone(ms), func(m *Migration) bool { _, to := m.types(); return to == t })
}

// Migration is the value of state.Migrate.
type Migration struct {
	Old     *anycodec.Type
	To      reflect.Type
	Convert func(from, to erased.Ref) error
	// Codec is nil if the old type had the default representation.
	Codec *anycodec.Codec
	// accumulators is true if the old type was stored as an accumulator, and keyed if in other keyed state.
	accumulators, keyed bool
}

// repr returns the representation in which the old type was stored. A non-nil c overrides the default codec.
func (m *Migration) repr(c *anycodec.Codec) (Representation, error) {
	if m.accumulators && m.Codec == nil {
		if f, err := AccumulatorRepresentation(m.Old); err == nil {
			return f, nil
		}
	}
	return newRepresentation(m.Old, c)
}

func (m *Migration) types() (from, to reflect.Type) { return m.Old.Reflect, m.To }

// format returns the format of the old type in keyed state or in operator state, or the zero Format if it
// has none.
func (m *Migration) format(keyed bool) codec.Format { return m.reprIn(keyed).Place.Format }

// reprIn returns the representation of the old type in keyed state or in operator state.
func (m *Migration) reprIn(keyed bool) Representation {
	c := m.Codec
	if c == nil && !keyed {
		c, _ = m.Old.State() // a type without a codec cannot have been in operator state
	}
	f, _ := m.repr(c) // migrated reports the error
	return f
}

// differences compares a stored format with the format of the old type.
func (m *Migration) differences(stored codec.Format) []*schema.Difference {
	unkeyed := m.format(false)
	keyed := stored.ID != unkeyed.ID // The encoding identifies the kind of state, unless it has been replaced.
	if schema.FormOf(unkeyed.Schema).Exact() {
		keyed = m.keyed || m.accumulators
	}
	f := m.reprIn(keyed)
	return f.differences(stored)
}

// migrated converts by a migration to the type of f.
func (f *Representation) migrated(stored codec.Format, m *Migration, chain Migrations) (Conversion, error) {
	oldCodec := m.Codec
	if oldCodec == nil && (f.rows || schema.IsRow(stored.Schema)) {
		oldCodec = anycodec.Rows
	}
	old, err := m.repr(oldCodec)
	if err != nil {
		return Conversion{}, fmt.Errorf("migration from %s: %w", m.Old, err)
	}
	before, err := old.From(stored, chain.without(m.To))
	if err != nil {
		return Conversion{}, err
	}
	decode := old.decoderAfter(before)
	c := f.through(before.Size, func(src []byte, v erased.Ref) error {
		was := m.Old.New()
		if err := decode(src, was); err != nil {
			return err
		}
		if err := m.Convert(was, v); err != nil {
			return fmt.Errorf("migrate %s to %s: %w", m.Old, m.To, err)
		}
		return nil
	})
	c.Notes = append(slices.Clip(before.Notes), change.Migrated.Notef("it is migrated from %v", m.Old))
	return c, nil
}
