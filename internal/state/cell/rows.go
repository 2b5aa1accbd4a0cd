package cell

import (
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file holds the rules for the rows of tables, which the codec anycodec.Rows selects. A type can have
// several stored forms; see schema.Form. A stored value is resolved within its own form, and then encoded again,
// so that the rules of schema evolution need not know how the forms differ.

// SetStored describes how the states that are about to be declared are stored. A program that declares the
// states of a table again outside the job then reads and writes rows as the table does.
func (r *Registry) SetStored(states ...snapshot.State) { r.stored = states }

// withStoredForm returns the options of a keyed state, which keeps the row form if it is stored in that form.
func (r *Registry) withStoredForm(name string, o Options) Options {
	holdsRows := func(s snapshot.State) bool { return s.Name == name && schema.IsRow(s.Format.Schema) }
	if o.Codec == nil && slices.ContainsFunc(r.stored, holdsRows) {
		o.Codec = anycodec.Rows
	}
	return o
}

// rowRepresentation returns the representation of rows, which is the default unless the type has a row form.
func rowRepresentation(typ *anycodec.Type) (Representation, error) {
	f, err := newRepresentation(typ, nil)
	f.rows = true
	if f.Place.layout != nil {
		return f, err
	}
	if c := typ.Row(); c != nil {
		f.Codec = c
		f.Place = inByteString(typ.Reflect, Coded, c.Format)
		err = nil
	}
	return f, err
}

// otherForm returns the representation of the same type in the form of the stored format. It returns nil if f
// has that form, or the type lacks it.
func (f *Representation) otherForm(stored codec.Format) *Representation {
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
	other.fresh = f.fresh
	return &other
}

// fromOtherForm converts the values that other can read.
func (f *Representation) fromOtherForm(other *Representation, stored codec.Format) (Conversion, error) {
	before, err := other.From(stored, nil)
	if err != nil {
		return Conversion{}, err
	}
	c := f.through(before.Size, other.decoderAfter(before))
	c.Notes = before.Notes
	if f.Place.Format.ID == "avro" {
		c.Notes = append(c.Notes, exact.NewlyOmitted(f.Type.Reflect, stored.Schema, f.Place.Format.Schema)...)
	}
	return c, nil
}

// distinctIn is distinct for rows in one form, because a snapshot may hold either.
func (ms Migrations) distinctIn(form *anycodec.Codec, typ *anycodec.Type) error {
	if len(ms) == 0 {
		return nil
	}
	var chain Migrations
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
