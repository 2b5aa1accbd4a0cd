package avroread

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/encoding/avrotype"
)

// Writer encodes the values of one Go type. It is safe for concurrent use.
type Writer struct {
	schema *avro.Schema
	// rounding is nil if the schema cannot round a value of the type.
	rounding roundingCheck
	// unions is nil unless a union has several records. taggedRounding is for the result of unions.tagged.
	unions         *unionPlan
	taggedRounding roundingCheck
}

// InferredWriter returns the writer for a schema that was inferred from the type, whose tags have chosen
// the precision.
func InferredWriter(s *avro.Schema) *Writer { return &Writer{schema: s} }

// NewWriter returns the writer of values of t with a given schema. The schema must not refer to others.
func NewWriter(s *avro.Schema, t reflect.Type) (*Writer, error) {
	parsed, _ := Parse(s.String()) // A schema that only the library accepts can still be written.
	return newWriter(s, parsed, t)
}

func newWriter(s *avro.Schema, parsed *Schema, t reflect.Type) (*Writer, error) {
	encoding, err := convertingEpochs(s, t)
	w := &Writer{schema: encoding, unions: newUnionPlan(s)}
	if parsed != nil {
		w.rounding = newRoundingCheck(parsed.root, reflect.PointerTo(t), "")
	}
	if parsed != nil && w.unions != nil {
		w.taggedRounding = newRoundingCheck(parsed.root, reflect.PointerTo(anyType), "")
	}
	return w, err
}

// Append appends the value to which pointer points. The first value that a column rounds causes a warning
// in the log of ctx, and a finite number that would become infinite is an error.
func (w *Writer) Append(ctx context.Context, dst []byte, pointer any) ([]byte, error) {
	rounding := w.rounding
	if w.unions != nil && !w.unions.isPlain(reflect.ValueOf(pointer), 0) {
		rounding = w.taggedRounding
		tagged, err := w.unions.tagged(ctx, reflect.ValueOf(pointer), 0)
		if err != nil {
			return nil, printable.Cause(err)
		}
		pointer = &tagged
	}
	out, err := w.schema.AppendEncode(dst, pointer)
	if err == nil && rounding != nil {
		err = rounding(ctx, reflect.ValueOf(pointer))
	}
	if err != nil {
		return nil, printable.Cause(avrotype.ExplainDepth(err))
	}
	return out, nil
}

// WriterFor returns the writer that encodes values of t with the last text; the texts before it
// define the named types that it refers to. It returns an error if a struct and its record differ
// in the names of their fields, because the library would omit the field or fail for every value.
func WriterFor(t reflect.Type, texts ...string) (*Writer, error) {
	parsed, err := Parse(texts...)
	if err != nil {
		return nil, err
	}
	if err := (writeCheck{}).check(parsed.root, t); err != nil {
		return nil, err
	}
	s, err := parseForWriting(texts)
	if err != nil {
		return nil, err
	}
	return newWriter(s, parsed, t)
}

// parseForWriting is Parse by the Avro library.
func parseForWriting(texts []string) (s *avro.Schema, err error) {
	var cache avro.SchemaCache
	for _, text := range texts {
		if s, err = cache.Parse(text, avro.WithLaxNames(nil)); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// writeCheck holds the result for each part of a schema that is checked or being checked.
type writeCheck map[writtenType]error

type writtenType struct {
	node int
	t    reflect.Type
}

func (w writeCheck) check(n *node, t reflect.Type) error {
	t = indirect(t)
	key := writtenType{n.id, t}
	err, seen := w[key]
	if seen {
		return err
	}
	w[key] = nil
	switch kind := t.Kind(); {
	case n.kind == "record" && kind == reflect.Struct:
		err = w.checkRecord(n, t)
	case n.kind == "array" && (kind == reflect.Slice || kind == reflect.Array), n.kind == "map" && kind == reflect.Map:
		err = w.check(n.children[0], t.Elem())
	case n.kind == "union":
		for _, branch := range n.children {
			if len(branch.children) == 0 {
				continue
			}
			if err = w.check(branch, t); err == nil {
				break
			}
		}
	}
	w[key] = err
	return err
}

func (w writeCheck) checkRecord(n *node, t reflect.Type) error {
	fields := fieldsOf(t)
	for i, column := range n.columns {
		at := slices.IndexFunc(fields, func(f field) bool { return f.Name == column })
		if at < 0 {
			return fmt.Errorf("%s has no field with the name or avro tag %s", t, printable.Excerpt(column))
		}
		if err := w.check(n.children[i], fields[at].typ); err != nil {
			return err
		}
	}
	for _, f := range fields {
		if !slices.Contains(n.columns, f.Name) {
			return fmt.Errorf(`the schema lacks field %s of %s, which the tag avro:"-" would omit`, f.Name, t)
		}
	}
	return nil
}
