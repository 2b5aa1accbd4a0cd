package marshaler

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// AvroLoss describes the first part of a t that the Avro library would lose
// because of an embedded field. It returns "" if there is none. If t is a
// struct, it is taken as the root record, whose own marshalers the library ignores.
func AvroLoss(t reflect.Type) string {
	return (&walker{tag: "avro", seen: map[visit]bool{}}).root(t)
}

// VisibleAvroLoss is AvroLoss for the fields that are visible by Go's rules: a
// field of an embedded struct that a shallower field shadows does not count.
// The types in whole are known to lose nothing as the value of a field.
func VisibleAvroLoss(t reflect.Type, whole ...reflect.Type) string {
	return (&walker{tag: "avro", seen: map[visit]bool{}, visibleOnly: true, whole: whole}).root(t)
}

func (w *walker) root(t reflect.Type) string {
	if t.Kind() == reflect.Struct {
		return w.record(t, place{path: t.String()})
	}
	return w.value(t, place{path: t.String()})
}

// JSONLoss describes the first part of a t that encoding/json would lose because
// of an embedded field or a marshaler that it cannot call. It returns "" if there
// is none.
func JSONLoss(t reflect.Type) string {
	w := &walker{tag: "json", seen: map[visit]bool{}}
	return w.value(t, place{path: t.String()})
}

// walker follows a type in the way that the library of one encoding does.
type walker struct {
	// tag is the key of the library's struct tags.
	tag  string
	seen map[visit]bool
	// visibleOnly limits the search to the losses of VisibleAvroLoss.
	visibleOnly bool
	whole       []reflect.Type
}

// place is the position of a value in the type that is examined.
type place struct {
	path string
	// inMap is true where a value is not addressable.
	inMap bool
	// opaque is the path of the enclosing embedded marshaler whose fields the
	// library encodes instead of calling it, or "".
	opaque string
}

type visit struct {
	t             reflect.Type
	inMap, opaque bool
}

func (w *walker) value(t reflect.Type, at place) string {
	key := visit{t, at.inMap, at.opaque != ""}
	if w.seen[key] || slices.Contains(w.whole, t) {
		return ""
	}
	w.seen[key] = true
	if loss, marshals := w.marshalers(t, at); marshals {
		return loss
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		at.inMap = false
		return w.value(t.Elem(), at)
	case reflect.Array:
		return w.value(t.Elem(), at)
	case reflect.Map:
		if key := t.Key(); key.Kind() == reflect.Struct && marshalText.in(key) && (!Text(key) || !key.Implements(marshalText.iface)) {
			return at.path + " has keys whose MarshalText does not encode the whole key"
		}
		at.path, at.inMap = at.path+"[]", true
		return w.value(t.Elem(), at)
	case reflect.Struct:
		return w.record(t, at)
	}
	return ""
}

// marshalers reports whether the library encodes t through its methods, and what
// is lost if it does.
func (w *walker) marshalers(t reflect.Type, at place) (loss string, marshals bool) {
	write, read := marshalText, unmarshalText
	if w.tag == "json" && marshalJSON.in(t) {
		write = marshalJSON
	}
	if w.tag == "json" && unmarshalJSON.in(t) {
		read = unmarshalJSON
	}
	switch {
	case write.in(t) && !write.covers(t), read.in(t) && !read.covers(t),
		w.tag == "avro" && appendText.promoted(t) && !AppendsText(t):
		return at.path + " inherits a marshaler from an embedded field, which encodes only that field", true
	case w.tag == "json" && at.inMap && write.in(t) && !t.Implements(write.iface):
		return at.path + " has a marshaler with a pointer receiver, which is not called in a map", true
	}
	return "", write.in(t) && read.in(t)
}

func (w *walker) record(t reflect.Type, at place) string {
	return w.fields(t, at, map[string]field{}, nil)
}

// shadowed reports whether a field with the name is less than depth embedded structs
// away from t. If tagged is true, only a name in a tag counts: the library prefers a
// tagged field at any depth.
func (w *walker) shadowed(t reflect.Type, name string, tagged bool, depth int) bool {
	if depth == 0 {
		return false
	}
	for f := range t.Fields() {
		tag := f.Tag.Get(w.tag)
		own, _, _ := strings.Cut(tag, ",")
		switch inner, inline := w.inlined(f); {
		case Omitted(f) || tag == "-":
		case inline:
			if w.shadowed(inner, name, tagged, depth-1) {
				return true
			}
		case f.IsExported() && cmp.Or(own, f.Name) == name && (own != "" || !tagged):
			return true
		}
	}
	return false
}

// inlined returns the type of f without a pointer, and whether the library puts the
// fields of that type into the enclosing record.
func (w *walker) inlined(f reflect.StructField) (inner reflect.Type, inline bool) {
	name, options, _ := strings.Cut(f.Tag.Get(w.tag), ",")
	if inner = f.Type; inner.Kind() == reflect.Pointer {
		inner = inner.Elem()
	}
	return inner, (f.Anonymous || w.tag == "avro" && options == "inline") && name == "" && inner.Kind() == reflect.Struct
}

// field is a field that has taken a name in a record.
type field struct {
	path     string
	promoted bool
}

// fields visits the fields of t. Both libraries put the fields of embedded structs
// into the enclosing record; outer holds the structs that t is embedded in.
func (w *walker) fields(t reflect.Type, at place, names map[string]field, outer []reflect.Type) string {
	if slices.Contains(outer, t) {
		return at.path + " embeds its own type"
	}
	for f := range t.Fields() {
		tag := f.Tag.Get(w.tag)
		if Omitted(f) || tag == "-" {
			continue
		}
		name, _, _ := strings.Cut(tag, ",")
		in := at
		in.path += "." + f.Name
		inner, inline := w.inlined(f)
		if f.Type.Kind() == reflect.Pointer {
			in.inMap = false
		}
		var loss string
		switch {
		case inline:
			if in.opaque == "" && (marshalText.in(inner) || marshalBinary.in(inner) || marshalJSON.in(inner)) {
				in.opaque = in.path
			}
			loss = w.fields(inner, in, names, append(slices.Clip(outer), t))
		case !f.IsExported() && at.opaque != "":
			loss = at.opaque + " is embedded, so its marshaler is not called and its unexported fields are left out"
		case w.visibleOnly && len(outer) > 0 && w.shadowed(outer[0], cmp.Or(name, f.Name), name != "", len(outer)):
		case f.IsExported() || f.Anonymous && inner.Kind() == reflect.Struct:
			if name == "" {
				name = f.Name
			}
			if other, taken := names[name]; taken && (other.promoted || len(outer) > 0) {
				return fmt.Sprintf("%s and %s have the same name, so one hides the other", other.path, in.path)
			}
			names[name] = field{in.path, len(outer) > 0}
			loss = w.value(f.Type, in)
		}
		if loss != "" {
			return loss
		}
	}
	return ""
}
