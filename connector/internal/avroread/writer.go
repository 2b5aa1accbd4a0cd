package avroread

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/internal/base/printable"
)

// WriterFor returns the schema that encodes values of t with the last text; the texts before it
// define the named types that it refers to. It returns an error if a struct and its record differ
// in the names of their fields, because the library would omit the field or fail for every value.
func WriterFor(t reflect.Type, texts ...string) (*avro.Schema, error) {
	parsed, err := Parse(texts...)
	if err != nil {
		return nil, err
	}
	if err := (writeCheck{}).check(parsed.root, t); err != nil {
		return nil, err
	}
	var cache avro.SchemaCache
	var s *avro.Schema
	for _, text := range texts {
		if s, err = cache.Parse(text, avro.WithLaxNames(nil)); err != nil {
			return nil, err
		}
	}
	return ConvertingEpochs(s, t)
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
