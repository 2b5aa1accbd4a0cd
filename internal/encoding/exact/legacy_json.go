package exact

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// OneWayInJSON returns the sorted names of the parts for which JSON calls a method that lacks its inverse. The
// field types of package codec read what JSON writes for them, and do not count.
func (l *Layout) OneWayInJSON() (names []string) {
	for t := range l.Parts {
		if (marshaler.ReadsJSONOneWay(t) || marshaler.WritesJSONOneWay(t)) && t.PkgPath() != "github.com/weirstream/weir/codec" {
			names = append(names, t.String())
		}
	}
	slices.Sort(names)
	return names
}

// StoredJSON returns a decoder for the JSON that state holds of the root type, or nil if encoding/json serves.
// The decoder takes a zero, addressable value.
//
// An unmarshaler without a marshaler expects another format than the one that was stored: it would take 1999
// cents for 1999 euros. The decoder skips such a method if only the result without it has the stored JSON.
// Otherwise the method may rebuild a hidden field, or read an older version of the type.
func (l *Layout) StoredJSON() func(src []byte, v reflect.Value) error {
	d := storedJSON{l, map[reflect.Type]bool{}}
	for t, part := range l.Parts {
		if part.Leaf != JSON && marshaler.ReadsJSONOneWay(t) {
			d.oneWay[t] = true
		}
	}
	if len(d.oneWay) == 0 {
		return nil
	}
	return d.decode
}

type storedJSON struct {
	layout *Layout
	oneWay map[reflect.Type]bool
}

func (d storedJSON) decode(src []byte, v reflect.Value) error {
	t, pointer := v.Type(), v.Addr().Interface()
	if d.oneWay[t] {
		if json.Unmarshal(src, pointer) == nil && writes(pointer, src) {
			return nil
		}
		v.SetZero()
		if d.byKind(src, v) == nil && writes(pointer, src) {
			return nil
		}
		v.SetZero()
	}
	if d.layout.Parts[t] == nil || marshaler.AnyJSON(t) || marshaler.AnyText(t) {
		return json.Unmarshal(src, pointer)
	}
	return d.byKind(src, v)
}

// writes reports whether v has the JSON src, apart from the spelling of strings and the order of members.
func writes(v any, src []byte) bool {
	own, err := json.Marshal(v)
	if err != nil || bytes.Equal(own, src) {
		return err == nil
	}
	var a, b any
	return json.Unmarshal(own, &a) == nil && json.Unmarshal(src, &b) == nil && reflect.DeepEqual(a, b)
}

// byKind decodes as if the type of v had no methods of its own.
func (d storedJSON) byKind(src []byte, v reflect.Value) error {
	switch t := v.Type(); {
	case string(src) == "null":
		return nil
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		return d.decode(src, v.Elem())
	case t.Kind() == reflect.Struct:
		return d.fields(src, v)
	case t.Kind() == reflect.Map:
		return d.entries(src, v)
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && bytes.HasPrefix(src, []byte(`"`)):
		return json.Unmarshal(src, (*[]byte)(v.Addr().UnsafePointer()))
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Array:
		return d.list(src, v)
	case !d.oneWay[t]:
		return json.Unmarshal(src, v.Addr().Interface())
	}
	for _, plain := range []any{false, "", 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0), uint64(0), float32(0), 0.0} {
		if t := reflect.TypeOf(plain); t.Kind() == v.Kind() {
			return json.Unmarshal(src, reflect.NewAt(t, v.Addr().UnsafePointer()).Interface())
		}
	}
	return &json.UnsupportedTypeError{Type: v.Type()}
}

func (d storedJSON) list(src []byte, v reflect.Value) error {
	var all []json.RawMessage
	err := json.Unmarshal(src, &all)
	if v.Kind() == reflect.Slice {
		v.Set(reflect.MakeSlice(v.Type(), len(all), len(all)))
	}
	for i := 0; i < min(len(all), v.Len()) && err == nil; i++ {
		err = d.decode(all[i], v.Index(i))
	}
	return err
}

func (d storedJSON) entries(src []byte, v reflect.Value) error {
	t, key := v.Type(), v.Type().Key()
	if key.Kind() == reflect.String { // Such a key was written without its methods.
		key = reflect.TypeFor[string]()
	}
	all := reflect.New(reflect.MapOf(key, reflect.TypeFor[json.RawMessage]()))
	err := json.Unmarshal(src, all.Interface())
	v.Set(reflect.MakeMap(t))
	for it := all.Elem().MapRange(); err == nil && it.Next(); {
		value := reflect.New(t.Elem()).Elem()
		err = d.decode(it.Value().Bytes(), value)
		v.SetMapIndex(it.Key().Convert(t.Key()), value)
	}
	return err
}

func (d storedJSON) fields(src []byte, v reflect.Value) error {
	t := v.Type()
	if t.NumField() == 1 && t.Field(0).Anonymous && (marshaler.JSON(t) || marshaler.Text(t)) {
		return d.decode(src, reach(v, []int{0})) // The embedded field has written the JSON.
	}
	var all map[string]json.RawMessage
	if err := json.Unmarshal(src, &all); err != nil {
		return err
	}
	members := jsonfields.Of(t)
	for name, text := range all {
		m, ok := jsonfields.Find(members, name)
		if !ok {
			continue
		}
		var quoted string
		if m.Quoted && json.Unmarshal(text, &quoted) == nil && json.Valid([]byte(quoted)) && !marshaler.Text(target(m.Field.Type)) {
			text = []byte(quoted)
		}
		if err := d.decode(text, reach(v, m.Field.Index)); err != nil {
			return err
		}
	}
	return nil
}

// reach returns a settable field, and allocates the embedded pointers on the path to it.
func reach(v reflect.Value, path []int) reflect.Value {
	for _, i := range path {
		if v.Kind() == reflect.Pointer && v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		f := reflect.Indirect(v).Field(i)
		v = reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
	}
	return v
}
