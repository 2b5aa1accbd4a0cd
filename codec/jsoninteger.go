package codec

import (
	"bytes"
	stdjson "encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/weirstream/weir/internal/encoding/jsonplan"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// restoreIntegers takes the pointer v, into which a library has decoded src. If the library may have rounded an integer
// in an interface, it decodes src again, and gives the large integers as json.Number, as a plan does.
func restoreIntegers(src []byte, v any) error {
	if !hasLongNumber(src) {
		return nil
	}
	target, rounded := reflect.ValueOf(v).Elem(), false
	replaceScalars(target, func(scalar any) any {
		f, _ := scalar.(float64)
		rounded = rounded || jsonplan.IsLarge(f)
		return scalar
	})
	if !rounded {
		return nil
	}
	target.SetZero()
	d := stdjson.NewDecoder(bytes.NewReader(src))
	d.UseNumber()
	if err := d.Decode(v); err != nil {
		return err
	}
	replaceScalars(target, func(scalar any) any {
		number, ok := scalar.(stdjson.Number)
		if !ok || jsonplan.IsLargeInteger(string(number)) {
			return scalar
		}
		f, _ := number.Float64() // The library has read this number as a float64.
		return f
	})
	return nil
}

// marshalKeepingFloats returns the JSON of the addressable value v for an exact form. encoding/json writes a large
// float64 as an integer, which restoreIntegers would read as a json.Number, so such a value gets an exponent.
func marshalKeepingFloats(v reflect.Value) ([]byte, error) {
	text, err := stdjson.Marshal(v.Addr().Interface())
	if err != nil || v.Kind() != reflect.Interface || !hasLongNumber(text) {
		return text, err
	}
	return stdjson.Marshal(withExponents(v.Interface()))
}

// withExponents copies the content of an interface, because the record may be in use on another goroutine.
func withExponents(v any) any {
	switch v := v.(type) {
	case float64:
		if jsonplan.IsLargeInteger(strconv.FormatFloat(v, 'f', -1, 64)) {
			return stdjson.Number(strconv.FormatFloat(v, 'e', -1, 64))
		}
	case []any:
		list := slices.Clone(v)
		for i, element := range v {
			list[i] = withExponents(element)
		}
		return list
	case map[string]any:
		object := maps.Clone(v)
		for name, member := range v {
			object[name] = withExponents(member)
		}
		return object
	}
	return v
}

// hasLongNumber reports whether src has as many digits in a row as the shortest large integer.
func hasLongNumber(src []byte) bool {
	const shortest = 16
	digits := 0
	for _, c := range src {
		digits++
		if c < '0' || c > '9' {
			digits = 0
		}
		if digits == shortest {
			return true
		}
	}
	return false
}

// replaceScalars replaces what the interfaces within the addressable value v hold, other than lists and objects. It
// leaves out the types that decode themselves.
func replaceScalars(v reflect.Value, replace func(any) any) {
	t := v.Type()
	if t.Name() != "" && reflect.PointerTo(t).Implements(reflect.TypeFor[stdjson.Unmarshaler]()) {
		return
	}
	switch t.Kind() {
	case reflect.Interface:
		if !v.IsNil() && v.CanSet() {
			v.Set(reflect.ValueOf(replaceDynamic(v.Interface(), replace)))
		}
	case reflect.Pointer:
		if !v.IsNil() {
			replaceScalars(v.Elem(), replace)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			replaceScalars(v.Index(i), replace)
		}
	case reflect.Map:
		value := reflect.New(t.Elem()).Elem() // The values in a map are not addressable.
		for entry := v.MapRange(); v.CanSet() && entry.Next(); {
			value.SetIterValue(entry)
			replaceScalars(value, replace)
			v.SetMapIndex(entry.Key(), value)
		}
	case reflect.Struct:
		for i := range t.NumField() {
			if jsonfields.Reachable(t.Field(i)) {
				replaceScalars(v.Field(i), replace)
			}
		}
	}
}

// replaceDynamic is replaceScalars for the content of an interface.
func replaceDynamic(v any, replace func(any) any) any {
	switch v := v.(type) {
	case []any:
		for i, element := range v {
			v[i] = replaceDynamic(element, replace)
		}
	case map[string]any:
		for name, member := range v {
			v[name] = replaceDynamic(member, replace)
		}
	default:
		return replace(v)
	}
	return v
}
