package codec

import (
	"errors"
	"reflect"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// hasFields reports whether the schema of a format describes the fields or elements of its values.
func hasFields(f Format) bool { return f.ID == "avro" || f.ID == "struct" || f.ID == "array" }

// resolveToJSON is Resolve for a JSON codec and a stored format that has fields. The values pass
// through the fieldwise encoding, which has a schema even for the types that For stores as JSON.
func (c *coder) resolveToJSON(stored Format) (decoder, []change.Note, error) {
	exact, conv, err := c.fieldwiseConversion(stored)
	if err != nil {
		return nil, nil, incompatible(stored, c.format, err)
	}
	return func(src []byte, v any) error {
		b, err := conv.Append(nil, src)
		if err == nil {
			err = exact.decode(b, v)
		}
		if err == nil {
			b, err = c.AppendFrom(nil, erased.RefOf(reflect.ValueOf(v)))
		}
		if err != nil {
			return err
		}
		again := reflect.New(c.typ).Interface()
		if err = c.decode(b, again); err == nil && !exact.decodesTo(again, v) {
			err = errLostInJSON
		}
		return err
	}, conv.Notes, nil
}

var errLostInJSON = errors.New(`the type is now stored as JSON, which would lose a part of a stored value, such as a string that is not UTF-8 ` +
	`or a field with the tag json:"-"; change that field, or keep a type that Avro can store`)

func (c *coder) fieldwiseConversion(stored Format) (fieldwise, *schema.Conversion, error) {
	t := c.typ
	root, format, err := planFieldwise(t)
	if err != nil {
		return fieldwise{}, nil, err
	}
	from, to, err := parseSchemas(stored, format, t)
	if err != nil {
		return fieldwise{}, nil, err
	}
	root.toJSON = true
	between := fieldwise{root: root}
	conv, err := schema.Convert(from, to.AnnotateJSON(t), encodeFresh(between, c.fresh))
	return between, conv, err
}

// decodesTo reports whether *v equals *want after encoding and decoding, which makes a nil slice or
// map equal to an empty one.
func (f fieldwise) decodesTo(v, want any) bool {
	b, err := f.append(nil, v)
	got := reflect.New(reflect.TypeOf(v).Elem()).Interface()
	return err == nil && f.decode(b, got) == nil && reflect.DeepEqual(got, want)
}
