package sampling

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/internal/encoding/timetext"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// maxStateDepth ends the walk through a value that a codec of the user has made cyclic.
const maxStateDepth = 100

// jsonOf returns a value of a state in a form that encoding/json accepts; see WriteStateJSON.
func jsonOf(original reflect.Value, depth int) any {
	if !original.IsValid() || depth > maxStateDepth {
		return nil
	}
	v := copyOf(original)
	if t := v.Type(); t == timeType || typewalk.IsTime(t) && !marshals(t) {
		return string(timetext.Append(nil, v.Convert(timeType).Interface().(time.Time)))
	}
	if (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.IsNil() && !marshals(v.Type()) {
		return nil
	}
	if m, ok := v.Interface().(proto.Message); ok {
		if data, err := protojson.Marshal(m); err == nil {
			return json.RawMessage(data)
		}
	}
	if !hidesFields(v.Type(), map[reflect.Type]bool{}) {
		if data, err := json.Marshal(v.Addr().Interface()); err == nil {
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
		for name, value := range allFields(v) {
			members[name] = jsonOf(value, depth+1)
		}
	default:
		return fmt.Sprint(v)
	}
	return members
}

var timeType = reflect.TypeFor[time.Time]()

// copyOf returns a shallow copy with an address, which unexported fields and pointer methods need.
func copyOf(original reflect.Value) reflect.Value {
	v := reflect.New(original.Type()).Elem()
	v.Set(original)
	return v
}

// exposed returns a field of an addressable struct so that it can be read and set, even if it is unexported.
func exposed(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}

// allFields returns the fields of an addressable struct by their names in JSON, including unexported fields.
func allFields(v reflect.Value) map[string]reflect.Value {
	fields := map[string]reflect.Value{}
	for f, value := range v.Fields() {
		if name := jsonfields.TagOf(f).Name; name != "-" && f.Name != "_" {
			fields[cmp.Or(name, f.Name)] = exposed(value)
		}
	}
	return fields
}

// marshals reports whether a type has its own method for JSON or text.
func marshals(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[encoding.TextMarshaler]())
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
	if seen[t] || marshals(t) {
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
