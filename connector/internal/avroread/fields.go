package avroread

import (
	"encoding"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/connector/internal/columns"
	"github.com/weirstream/weir/connector/internal/unixtime"
)

var (
	timeType     = reflect.TypeFor[time.Time]()
	durationType = reflect.TypeFor[time.Duration]()
	ratType      = reflect.TypeFor[big.Rat]()
	anyType      = reflect.TypeFor[any]()
)

func isText(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

func isBytes(t reflect.Type) bool {
	return (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && t.Elem().Kind() == reflect.Uint8
}

func isInteger(t reflect.Type) bool { return reflect.Int <= t.Kind() && t.Kind() <= reflect.Uintptr }

func isFloat(t reflect.Type) bool { return t.Kind() == reflect.Float32 || t.Kind() == reflect.Float64 }

// maxPointers is how many pointers in a row the Avro library follows.
const maxPointers = 5

func indirect(t reflect.Type) reflect.Type {
	for i := 0; i < maxPointers && t.Kind() == reflect.Pointer; i++ {
		t = t.Elem()
	}
	return t
}

// field is a field of a struct, with what its tag says.
type field struct {
	columns.Field
	typ      reflect.Type
	index    []int // as for reflect.Value.FieldByIndex
	depth    int   // of embedding
	tagged   bool
	inline   bool
	omitZero bool
	lost     bool // a value such as time.Time that the library flattens to no fields
	aliases  []string
	logical  string
	scale    int
	preset   *string // the text of the default
	unknown  string  // an option that is not known
}

func parseTag(f reflect.StructField) field {
	tag, preset, hasPreset := strings.Cut(f.Tag.Get("avro"), ",default=")
	parts := splitTag(tag)
	out := field{Field: columns.FieldOf(f, parts[0]), typ: f.Type, tagged: parts[0] != ""}
	if hasPreset {
		out.preset = &preset
	}
	for _, option := range parts[1:] {
		key, value, _ := strings.Cut(option, "=")
		var precision int
		if _, err := fmt.Sscanf(option, "decimal(%d,%d)", &precision, &out.scale); err == nil {
			out.logical = "decimal"
			continue
		}
		switch {
		case key == "alias":
			out.aliases = append(out.aliases, strings.Split(strings.Trim(value, "[]"), ",")...)
		case option == "inline":
			out.inline = true
		case option == "uuid" || units[option].kind != "":
			out.logical = option
		case option == "omitzero":
			out.omitZero = true
		case key != "type-alias":
			out.unknown = option
		}
	}
	return out
}

// splitTag splits at the commas outside brackets.
func splitTag(tag string) (parts []string) {
	depth, start := 0, 0
	for i, c := range tag {
		switch {
		case c == '(' || c == '[':
			depth++
		case c == ')' || c == ']':
			depth--
		case c == ',' && depth == 0:
			parts, start = append(parts, tag[start:i]), i+1
		}
	}
	return append(parts, tag[start:])
}

// fieldsOf returns the fields that the Avro library fills, by its rules: embedded structs
// are flattened, and of two fields with one name the tagged or else the outer one counts.
func fieldsOf(t reflect.Type) []field {
	var fields []field
	index := map[string]int{}
	for _, f := range flatten(t) {
		i, ok := index[f.Name]
		switch {
		case f.lost:
		case !ok:
			index[f.Name] = len(fields)
			fields = append(fields, f)
		case f.tagged && !fields[i].tagged, f.tagged == fields[i].tagged && f.depth < fields[i].depth:
			fields[i] = f
		}
	}
	return fields
}

// flatten lists the fields of a struct and of the structs that it embeds or inlines.
func flatten(t reflect.Type) (fields []field) {
	library := columns.Walk{Tag: "avro", Pointers: columns.AllPointers, Inlines: func(m columns.Member) bool { return parseTag(m.StructField).inline }}
	isField := func(m columns.Member) bool { return m.IsExported() || indirect(m.Type).Kind() == reflect.Struct }
	walk := library
	walk.IsValue = func(t reflect.Type) bool { return isText(t) && !slices.ContainsFunc(library.Members(t), isField) }
	for _, m := range walk.Members(t) {
		if isField(m) {
			f := parseTag(m.StructField)
			f.index, f.depth = m.Index, len(m.Index)
			f.lost = indirect(m.Type).Kind() == reflect.Struct && (m.Anonymous && !f.tagged || !m.Anonymous && f.inline)
			fields = append(fields, f)
		}
	}
	return fields
}

// checkUnit returns an error if the tag of f contradicts the unit of its type.
func (f field) checkUnit() error {
	t := f.typ
	for i := 0; i < maxCollections && hasElements(t); i++ {
		t = t.Elem()
	}
	step, tagged := unixtime.Unit(t), units[f.logical]
	if step != 0 && tagged.step != 0 && (tagged.step != step || !tagged.instant) {
		return fmt.Errorf("field %s: the tag option %s contradicts the unit of %s; remove it", f.Name, f.logical, t)
	}
	return nil
}

// Check returns an error if a part of t cannot hold any Avro value, or if a tag has an
// unknown option, or a unit or default that does not fit its field.
func Check(t reflect.Type) error { return check(t, map[reflect.Type]bool{}) }

func check(t reflect.Type, seen map[reflect.Type]bool) error {
	if seen[t] || isText(t) || t == reflect.TypeFor[avro.Duration]() {
		return nil
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return fmt.Errorf("type %s cannot hold an Avro value", t)
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return check(t.Elem(), seen)
	case reflect.Struct:
		for _, f := range fieldsOf(t) {
			if f.unknown != "" {
				return fmt.Errorf("field %s: unknown option %q in the avro tag", f.Name, f.unknown)
			}
			if err := f.checkUnit(); err != nil {
				return err
			}
			if _, err := f.defaultField("default"); err != nil {
				return err
			}
			if err := check(f.typ, seen); err != nil {
				return fmt.Errorf("field %s: %w", f.Name, err)
			}
		}
	}
	return nil
}
