package exact

import (
	"encoding/json"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// HiddenKey is the attribute of the root record that lists Layout.Hidden.
const HiddenKey = "hidden"

// Hidden describes a part of a type that the base does not show.
type Hidden struct {
	Path string `json:"path"`
	// Use is one of the following constants.
	Use string `json:"use"`
}

const (
	hiddenStored  = "stored"
	hiddenOmitted = "omitted"
	// hiddenInJSON is for a field within a type that stays JSON.
	hiddenInJSON = "left to JSON"
	// hiddenUnmasked and hiddenMasked are for a value whose marshaler may hide something, and is ignored or used.
	hiddenUnmasked = "unmasked"
	hiddenMasked   = "masked"
)

// HasHiddenField reports whether l.Hidden has a field, as opposed to a value whose marshaler is ignored.
func (l *Layout) HasHiddenField() bool {
	return slices.ContainsFunc(l.Hidden, func(h Hidden) bool { return h.Use != hiddenUnmasked })
}

// noteMask notes a type that the base writes through a method which may mask it or leave out some of its fields.
func (l *Layout) noteMask(t reflect.Type, leaf Leaf, path string) {
	switch {
	case leaf == JSON && marshaler.WritesJSONOneWay(t):
		l.Hidden = append(l.Hidden, Hidden{path, hiddenMasked})
	case leaf != NoLeaf || l.inlined[t]:
	case l.replacesJSON() && (marshaler.WritesJSONOneWay(t) || marshaler.WritesJSON(t) && t.Kind() == reflect.Struct && writesObject(t)),
		l.Form.Base == schema.AvroBase && t.Kind() == reflect.String && marshaler.WritesTextOneWay(t):
		l.Hidden = append(l.Hidden, Hidden{path, hiddenUnmasked})
	}
}

func (l *Layout) noteHidden(f reflect.StructField, use Use, path string) {
	switch {
	case !l.replacesJSON() || f.Name == "_":
	case use == Omitted:
		l.Hidden = append(l.Hidden, Hidden{path, hiddenOmitted})
	case jsonfields.TagOf(f).Excluded && f.Tag.Get("avro") == "":
		l.Hidden = append(l.Hidden, Hidden{path, hiddenStored})
	}
}

// noteJSONLeaf notes the hidden fields of a type that stays JSON. The unexported fields of a type with a complete
// pair are that pair's concern.
func (l *Layout) noteJSONLeaf(t reflect.Type, path string) {
	seen := map[reflect.Type]bool{}
	var visit func(t reflect.Type, path string)
	visit = func(t reflect.Type, path string) {
		if seen[t] || l.pair(t) != NoLeaf {
			return
		}
		seen[t] = true
		for _, part := range elements(t) {
			visit(part, path)
		}
		if t.Kind() != reflect.Struct {
			return
		}
		for f := range t.Fields() {
			if jsonfields.Reachable(f) {
				visit(f.Type, path+"."+f.Name)
			} else if f.IsExported() || f.Name != "_" && !marshaler.JSONPair(t) {
				l.Hidden = append(l.Hidden, Hidden{path + "." + f.Name, hiddenInJSON})
			}
		}
	}
	visit(t, path)
}

// Warnings returns a sentence for each hidden field that the text of an Avro schema lists.
func Warnings(text string) (warnings []string) {
	var root struct{ Hidden []Hidden }
	if !schema.FormOf(text).Exact() || json.Unmarshal([]byte(text), &root) != nil {
		return nil
	}
	for _, h := range root.Hidden {
		warnings = append(warnings, h.warning())
	}
	return warnings
}

func (h Hidden) warning() string {
	field := "the hidden field " + h.Path
	switch h.Use {
	case hiddenStored:
		return field + ` is stored in state and in snapshots despite its tag json:"-"; add the tag avro:"-" if it holds a secret, or give it a name in an avro tag to confirm`
	case hiddenInJSON:
		return field + " is omitted from state unless JSON methods restore it, because only JSON can store the enclosing type"
	case hiddenUnmasked:
		return h.Path + ` is stored whole in state and in snapshots, without its marshaler; if that method hides a secret, give the secret's field the tag json:"-" avro:"-"`
	case hiddenMasked:
		return h.Path + " is stored by its MarshalJSON, because it may refer to itself; add UnmarshalJSON if that method changes values"
	}
	return field + " is omitted from state, and comes back zero"
}

// JSONWarnings returns a sentence for each part of t that may change because the user has chosen a JSON codec.
func JSONWarnings(t reflect.Type) (warnings []string) {
	for _, part := range Of(t, schema.Form{Row: true, Base: schema.JSONBase}).OneWayInJSON() {
		warnings = append(warnings, t.String()+" has a JSON codec, but "+part+" has only one of the two marshaling methods, "+
			"so its values may change in state; remove the codec, or add the other method")
	}
	return warnings
}
