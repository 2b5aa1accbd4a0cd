package avroread

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/encoding/avrotype"
)

// Decoder decodes what one schema wrote into values of one Go type. It is safe for
// concurrent use.
type Decoder struct {
	// Unread is the first column, at any depth, that has no field. It is empty if all columns have one.
	Unread string

	schema   *avro.Schema
	opts     []avro.Opt
	meter    *meter
	columnOf map[string]string
}

// NewDecoder matches a schema with t, at every depth, by the rules of package columns. It
// returns an error if the outermost record matches no field or lacks a required column, or if the match is ambiguous.
// An inner record, a branch of a union or a column that does not fit is an error of Decode,
// for the values that contain it.
func NewDecoder(s *Schema, t reflect.Type) (*Decoder, error) {
	b := newBinder(s)
	root, err := b.bindRoot(s.root, t)
	if err = cmp.Or(err, b.err); err != nil {
		return nil, err
	}
	d := &Decoder{meter: b.meter, columnOf: b.columnOf}
	d.Unread = b.unread
	d.meter.prepare(s.root)
	if b.skips {
		d.opts = []avro.Opt{avro.SkipUnknown()}
	}
	if d.schema, err = b.compile(root); err != nil {
		return nil, fmt.Errorf("the schema is not valid: %w", err)
	}
	return d, nil
}

func (b *binder) compile(root any) (*avro.Schema, error) {
	if len(b.defaults) == 0 {
		return compile(root, b.conversions)
	}
	writer, err := compile(root, nil)
	if err != nil {
		return nil, err
	}
	for _, d := range b.defaults {
		d.record["fields"] = append(d.record["fields"].([]any), d.field)
	}
	reader, err := compile(root, b.conversions)
	if err != nil {
		return nil, err
	}
	return avro.Resolve(writer, reader)
}

func compile(tree any, opts []avro.SchemaOpt) (*avro.Schema, error) {
	text, err := json.Marshal(tree)
	if err != nil {
		return nil, err
	}
	return avro.Parse(string(text), append(opts, avro.WithLaxNames(func(string) error { return nil }))...)
}

// Decode decodes the first value of src into v, a pointer to a zero value of the decoder's
// type. It returns the bytes that follow, and an upper estimate of the bytes allocated.
func (d *Decoder) Decode(src []byte, v any) (rest []byte, memory int64, err error) {
	if memory, err = d.meter.check(src); err != nil {
		return nil, 0, err
	}
	if rest, err = d.schema.Decode(src, v, d.opts...); err != nil {
		return nil, 0, d.explain(err)
	}
	if memory == 0 {
		memory = d.meter.estimate(int64(len(src) - len(rest)))
	}
	return rest, memory, nil
}

// explain names the column of an error as the writer does.
func (d *Decoder) explain(err error) error {
	where := ""
	if e, ok := errors.AsType[*avro.SemanticError](err); ok {
		if e.Field != "" {
			path := strings.Split(e.Field, ".")
			for i, name := range path {
				path[i] = cmp.Or(d.columnOf[name], name)
			}
			where = "column " + printable.Excerpt(strings.Join(path, ".")) + ": "
		}
		if err = e.Err; err == nil {
			err = fmt.Errorf("a value of Avro type %s does not fit Go type %v; change the type of the field", e.AvroType, e.GoType)
		}
	}
	return fmt.Errorf("%s%w", where, printable.Cause(avrotype.ExplainDepth(err)))
}
