package exact

import (
	"encoding/json"
	"reflect"

	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// HiddenKey is the attribute of the root record that lists Layout.Hidden.
const HiddenKey = "hidden"

// Hidden describes a part of a type that JSON does not show.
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
)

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
		effect := "is omitted from state, and comes back zero"
		switch h.Use {
		case hiddenStored:
			effect = `is stored in state and in snapshots despite its tag json:"-"; add the tag avro:"-" if it holds a secret, or give it a name in an avro tag to confirm`
		case hiddenInJSON:
			effect = "is omitted from state unless JSON methods restore it: the enclosing type has UnmarshalJSON and a field that cannot be stored, so it is stored as JSON"
		}
		warnings = append(warnings, "the hidden field "+h.Path+" "+effect)
	}
	return warnings
}

// JSONWarnings returns a sentence for each part of t that may change because the user has chosen a JSON codec.
func JSONWarnings(t reflect.Type) (warnings []string) {
	for _, part := range Of(t, schema.Form{Row: true, Base: schema.JSONBase}).OneWayInJSON() {
		warnings = append(warnings, t.String()+" has a JSON codec, but "+part+" has only one of the two marshaling methods, "+
			"so its values may change in state; remove the codec, or add the other method")
	}
	return warnings
}
