package state

import (
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
)

// This file holds the rules for the rows of tables, which the codec anycodec.Rows selects. A type can have
// several stored forms; see schema.Form. A stored value is resolved within its own form, and then encoded again,
// so that the rules of schema evolution need not know how the forms differ.

// withStoredForm returns the options of a keyed state, which keeps the row form if it is stored in it.
func (r *registry) withStoredForm(name string, o settings) settings {
	if o.Codec == nil && entry.HoldsRows(&r.storedStates, name) {
		o.Codec = anycodec.Rows
	}
	return o
}

// rowRepresentation returns the representation of rows, which is the default unless the type has a row form.
func rowRepresentation(typ *anycodec.Type) (representation, error) {
	f, err := newRepresentation(typ, nil)
	f.rows = true
	if f.Place.layout != nil {
		return f, err
	}
	if c := typ.Row(); c != nil {
		f.Codec = c
		f.Place = inByteString(typ.Reflect, coded, c.Format)
		err = nil
	}
	return f, err
}

// otherForm returns the representation of the same type in the form of the stored format. It returns nil if f
// has that form, or the type lacks it.
func (f *representation) otherForm(stored codec.Format) *representation {
	form := schema.FormOf(stored.Schema)
	if form == schema.FormOf(f.Place.Format.Schema) || f.Codec != nil && f.Codec.OwnRules {
		return nil
	}
	var c *anycodec.Codec
	if form == (schema.Form{}) {
		c, _ = f.Type.Default() // After an error it is nil.
	} else {
		c = f.Type.Reader(stored, f.Place.Format)
	}
	if c == nil {
		return nil
	}
	other, _ := newRepresentation(f.Type, c) // A given codec causes no error.
	return &other
}

// fromOtherForm converts the values that other can read.
func (f *representation) fromOtherForm(other *representation, stored codec.Format) (conversion, error) {
	before, err := other.From(stored, nil)
	if err != nil {
		return conversion{}, err
	}
	c := f.through(before.Size, other.decoderAfter(before))
	c.Notes = before.Notes
	if f.Place.Format.ID == "avro" {
		c.Notes = append(c.Notes, exact.NewlyOmitted(f.Type.Reflect, stored.Schema, f.Place.Format.Schema)...)
	}
	return c, nil
}

// distinctIn is distinct for rows in one form, because a snapshot may hold either.
func (ms migrations) distinctIn(form *anycodec.Codec, typ *anycodec.Type) error {
	if len(ms) == 0 {
		return nil
	}
	var chain migrations
	for _, m := range ms {
		own := *m
		if own.Codec == nil {
			own.Codec = form
		}
		chain = append(chain, &own)
	}
	if f, err := newRepresentation(typ, form); err == nil {
		return chain.distinct(typ.Reflect, f.Place.Format, true)
	}
	return nil
}
