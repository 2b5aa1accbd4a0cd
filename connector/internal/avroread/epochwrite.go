package avroread

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/internal/unixtime"
)

// timeProperty marks the integers of a schema that stand for a time. Its value is the
// logical type by which this package reads them.
const timeProperty = "weir.time"

// convertingEpochs returns a schema with the encoding of s that writes the epoch types of
// package codec in the unit of their columns, which is the inverse of reading them. It is
// only for encoding values of type t: register s, not the result.
func convertingEpochs(s *avro.Schema, t reflect.Type) (*avro.Schema, error) {
	if !mayHoldEpoch(t, map[reflect.Type]bool{}) {
		return s, nil
	}
	tree, err := parseJSON(s.String())
	if err != nil {
		return nil, err
	}
	var m timeMarker
	tree = m.mark(tree, "")
	if !m.found {
		return s, nil
	}
	text, err := json.Marshal(tree)
	if err != nil {
		return nil, err
	}
	opts := []avro.SchemaOpt{avro.WithLaxNames(nil)}
	for _, epoch := range []any{codec.UnixSeconds(0), codec.UnixMillis(0), codec.UnixMicros(0), codec.Timestamp{}} {
		for _, kind := range []string{"int", "long"} {
			opts = append(opts, avro.CustomType{AvroType: kind, GoType: reflect.TypeOf(epoch), Encode: encodeEpoch})
		}
	}
	return avro.Parse(string(text), opts...)
}

func mayHoldEpoch(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	if t == reflect.TypeFor[codec.Timestamp]() {
		return true
	}
	if t.Kind() == reflect.Struct {
		for _, f := range fieldsOf(t) {
			if mayHoldEpoch(f.typ, seen) {
				return true
			}
		}
	}
	return t.Kind() == reflect.Interface || unixtime.Unit(t) != 0 || hasElements(t) && mayHoldEpoch(t.Elem(), seen)
}

// timeMarker adds timeProperty to the JSON of a schema.
type timeMarker struct{ found bool }

// mark returns the marked type. ofField is the logical type that its field declares.
func (m *timeMarker) mark(tree any, ofField string) any {
	switch tree := tree.(type) {
	case string:
		if (tree == "int" || tree == "long") && ofField != "" {
			return m.mark(object{"type": tree}, ofField)
		}
	case []any:
		for i, branch := range tree {
			tree[i] = m.mark(branch, ofField)
			if branch != "null" {
				ofField = ""
			}
		}
	case object:
		m.markObject(tree, ofField)
	}
	return tree
}

func (m *timeMarker) markObject(o object, ofField string) {
	logical, _ := o["logicalType"].(string)
	if o["type"] == "int" || o["type"] == "long" {
		n := node{logical: cmp.Or(logical, ofField)}
		n.connect, _ = o["connect.name"].(string)
		if n.timeType() != "" {
			o[timeProperty], m.found = n.timeType(), true
		}
		return
	}
	for _, key := range []string{"type", "items", "values"} {
		if inner, ok := o[key]; ok {
			o[key] = m.mark(inner, "")
		}
	}
	fields, _ := o["fields"].([]any)
	for _, f := range fields {
		if f, ok := f.(object); ok {
			logical, _ := f["logicalType"].(string)
			if kind, _ := f["type"].(string); isComplex(kind) {
				m.markObject(f, "") // The field has the attributes of its type.
			} else {
				f["type"] = m.mark(f["type"], logical)
			}
		}
	}
}

// encodeEpoch converts a value of an epoch type to the unit of a column. A column without
// a unit takes the value as it is.
func encodeEpoch(v any, column *avro.SchemaNode) (any, error) {
	logical, _ := column.Props[timeProperty].(string)
	u := units[logical]
	if u.step == 0 {
		return nil, avro.ErrSkipCustomType
	}
	if !u.instant {
		return nil, fmt.Errorf("%T does not fit a %s; use time.Duration, or a timestamp in the schema", v, logical)
	}
	count, err := unixtime.Convert(v, u.step)
	if err != nil {
		return nil, fmt.Errorf("%T does not fit a %s: %w", v, logical, err)
	}
	return count, nil
}
