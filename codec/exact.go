package codec

// This file chooses the coders of state, which docs/internals/format/rows.md specifies. They differ from the
// default coder where that would change a value. Connectors never use them.

import (
	"cmp"
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// baseOf classifies a default coder, which is nil if the type has none.
func baseOf(byDefault *coder) schema.Base {
	if byDefault == nil {
		return schema.NoBase
	}
	switch byDefault.reference.(type) {
	case jsonLibrary:
		return schema.JSONBase
	case fieldwise, *textual, *binaryForm:
		return schema.MarshalerBase
	}
	return schema.AvroBase
}

// stateCoder returns the coder of a type in state other than tables.
func stateCoder(g avrotype.Type) (*coder, error) {
	byDefault, err := defaultCoder(g)
	if c := cmp.Or(replacement(g.Go, byDefault), byDefault); c != nil {
		return withWireMessages(c, c.layout), nil
	}
	if l := exact.Of(g.Go, schema.Form{Base: schema.NoBase}); l.HasMessage { // The error may name a message, which state accepts.
		_, err = planExactCoder(l)
	}
	return nil, err
}

// replacement returns the coder that state uses in place of a default coder, or nil if it uses that coder.
func replacement(t reflect.Type, byDefault *coder) *coder {
	base := baseOf(byDefault)
	l := exact.Of(t, schema.Form{Base: base})
	// The default coder of a time drops its offset.
	alters := base == schema.JSONBase || base == schema.NoBase || l.BaseAlters || t == timeType
	if scalarCoder(t) != nil || !alters {
		return nil
	}
	return exactCoder(l, byDefault)
}

// tableCoder returns the coder of the rows of a table, or nil if they have the default coder. A type has the
// row form or the default as long as that keeps its values, so that stored rows need no conversion.
func tableCoder(g avrotype.Type) *coder {
	byDefault, _ := defaultCoder(g)
	l := exact.Of(g.Go, schema.Form{Row: true, Base: baseOf(byDefault)})
	if byDefault != nil && byDefault.format.ID == "binary" && !l.BaseAlters || scalarCoder(g.Go) != nil && !l.HasNil {
		return nil
	}
	rows := rowCoder(g, byDefault)
	if rows != nil && l.HasMessage { // The row form calls a marshaler that encloses the message.
		return rows
	}
	if l.Form.Base == schema.JSONBase || l.BaseAlters || l.HasTime || rows == nil && l.HasNil {
		rows = cmp.Or(exactCoder(l, byDefault), rows)
	}
	return withWireMessages(rows, l)
}

// exactCoder returns the coder of a layout, or nil if the type cannot be stored. byDefault may be nil. A default
// coder that stores a Protobuf message through a marshaler is not replaced, because no release has replaced it.
func exactCoder(l *exact.Layout, byDefault *coder) *coder {
	c, err := planExactCoder(l)
	if err != nil || l.HasMessage && byDefault != nil {
		return nil
	}
	c.replaced = byDefault
	return c
}

func planExactCoder(l *exact.Layout) (*coder, error) {
	p := newPlanner(l.Form.KeepsNil())
	p.follow(l)
	root, format, err := p.root(l.Root, fieldwiseDoc+l.Form.Doc())
	if err != nil {
		return nil, err
	}
	c := newCoder(l.Root, format, fieldwise{root: root})
	c.avro = avroplan.Exact(l)
	c.layout = l
	return c, nil
}

// formReader returns the coder through which a codec of t with the wanted format reads a stored format that has
// another form. It returns nil if the forms are equal, the stored format has none, or t cannot have that form.
func formReader(t reflect.Type, stored, wanted Format) *coder {
	switch form := schema.FormOf(stored.Schema); {
	case stored.ID != "avro" || form == schema.FormOf(wanted.Schema):
	case form.Exact():
		return exactCoder(exact.Of(t, form), nil)
	case form.Row:
		return newPlanner(true).rowCoder(t)
	}
	return nil
}

// resolveDefault is resolve for an exact form and a stored format of a default coder.
func (c *coder) resolveDefault(stored Format) (decoder, []change.Note, error) {
	switch base := c.layout.Form.Base; {
	case c.replaced != nil && c.replaced.lossyFor(stored) != nil:
	case stored.ID == "json" && stored.Version == 1:
		return c.storedJSON(), c.leavesJSON(), nil
	case c.typ == timeType && stored == Format{ID: Time().Format().ID, Version: 1}:
		stored.Size = timeSize // The formats of lists and maps omit the size of their elements.
	case (base == schema.JSONBase || base == schema.NoBase || base == schema.MessageJSONBase) && hasFields(stored):
		// The type had another default when it was stored. The fieldwise encoding is closest to that one.
		if between, conv, err := c.fieldwiseConversion(stored); err == nil {
			return converted(stored, conv, between.decode), conv.Notes, nil
		}
		return c.convert(stored, true)
	case c.replaced == nil:
		return c.convert(stored, false)
	case c.layout.BaseAlters:
		// The replaced coder would pass the stored text to an unmarshaler that has no marshaler.
		if decode, notes, err := c.convert(stored, false); err == nil && notes == nil {
			return decode, nil, nil
		}
	}
	return c.replaced.reading(c.replaced.resolve(stored))
}

// storedJSON returns the decoder of the values that state holds as JSON.
func (c *coder) storedJSON() decoder {
	decode := jsonCoder(c.typ).decode
	if own := c.layout.StoredJSON(); own != nil {
		decode = func(src []byte, v any) error {
			if err := own(src, reflect.ValueOf(v).Elem()); err != nil {
				return &DecodeError{Format: "json", Offset: len(src), Err: err}
			}
			return nil
		}
	}
	if c.layout.Form.ContinuesJSON() {
		return decode
	}
	return checkedJSON(c.typ, decode)
}

// leavesJSON returns a note if a program can notice that its values no longer pass through JSON. The stored values
// lose nothing.
func (c *coder) leavesJSON() []change.Note {
	effects := c.layout.AlteredByJSON()
	if len(effects) == 0 || !c.layout.Form.ContinuesJSON() {
		return nil
	}
	return []change.Note{change.Caution.Notef("it was stored as JSON, which %s, and is now stored field by field, without that effect; "+
		`if the job relies on it, pass codec.JSON[%v]() to state.Codec or stream.RecordCodec before the job runs, or tag a hidden field json:"-" avro:"-"; %s`,
		strings.Join(effects, " and "), c.typ, "an aggregator such as agg.Collect takes no codec, so apply the methods in a stream.Map before it")}
}

// checkedJSON makes a decoder of JSON fail where it would change a value.
func checkedJSON(t reflect.Type, decode decoder) decoder {
	checker := jsonfields.NewChecker(t)
	return func(src []byte, v any) error {
		if err := decode(src, v); err != nil {
			return err
		}
		return checker.Exact(t, src)
	}
}
