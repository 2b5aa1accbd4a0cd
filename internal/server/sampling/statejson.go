package sampling

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// maxStateDepth ends the walk through a value that a codec of the user has made cyclic.
const maxStateDepth = 100

// StateJSON returns a value of a state in a form that encoding/json accepts. It follows that package,
// except where state can hold more: unexported fields are included, and NaN, the infinities, complex
// numbers and all map keys become strings.
func StateJSON(value any) any { return jsonOf(reflect.ValueOf(value), 0) }

func jsonOf(original reflect.Value, depth int) any {
	if !original.IsValid() || depth > maxStateDepth {
		return nil
	}
	p := reflect.New(original.Type()) // Unexported fields and pointer methods need an address.
	v := p.Elem()
	v.Set(original)
	if m, ok := v.Interface().(proto.Message); ok {
		if data, err := protojson.Marshal(m); err == nil {
			return json.RawMessage(data)
		}
	}
	if !hidesFields(v.Type(), map[reflect.Type]bool{}) {
		if data, err := json.Marshal(p.Interface()); err == nil {
			return json.RawMessage(data)
		}
	}
	members := map[string]any{}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return jsonOf(v.Elem(), depth+1)
	case reflect.Slice, reflect.Array:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = jsonOf(v.Index(i), depth+1)
		}
		return list
	case reflect.Map:
		for key, value := range v.Seq2() {
			members[memberName(jsonOf(key, depth+1))] = jsonOf(value, depth+1)
		}
	case reflect.Struct:
		for f, value := range v.Fields() {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "-" && f.Name != "_" {
				members[cmp.Or(name, f.Name)] = jsonOf(reflect.NewAt(f.Type, value.Addr().UnsafePointer()).Elem(), depth+1)
			}
		}
	default:
		return fmt.Sprint(v)
	}
	return members
}

// memberName returns a string as it is, and any other result of jsonOf as JSON.
func memberName(key any) (name string) {
	data, _ := json.Marshal(key) // A result of jsonOf can always be encoded.
	if json.Unmarshal(data, &name) != nil {
		return string(data)
	}
	return name
}

// hidesFields reports whether encoding/json would omit unexported fields within a value of type t.
func hidesFields(t reflect.Type, seen map[reflect.Type]bool) bool {
	p := reflect.PointerTo(t)
	if seen[t] || p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return hidesFields(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if !f.IsExported() && !(f.Anonymous && f.Type.Kind() == reflect.Struct) || hidesFields(f.Type, seen) {
				return true
			}
		}
	}
	return false
}
