package codec

import (
	"reflect"
	"time"
	"unsafe"
)

// fieldType identifies time.Time or a type of this package that a plan reads although it has
// unmarshalers. It is not a function value, because an indirect call would move every decoded value
// to the heap.
type fieldType uint8

const (
	plainField fieldType = iota
	unixSecondsField
	unixMillisField
	unixMicrosField
	lenientIntField
	lenientFloatField
	timestampField
	timeField
)

var fieldTypes = map[reflect.Type]fieldType{
	reflect.TypeFor[UnixSeconds]():  unixSecondsField,
	reflect.TypeFor[UnixMillis]():   unixMillisField,
	reflect.TypeFor[UnixMicros]():   unixMicrosField,
	reflect.TypeFor[LenientInt]():   lenientIntField,
	reflect.TypeFor[LenientFloat](): lenientFloatField,
	reflect.TypeFor[Timestamp]():    timestampField,
}

// read reads a number or a string at position i, as planField.value does.
func (t fieldType) read(src []byte, i int, at unsafe.Pointer) int {
	if src[i] != '"' {
		end := number(src, i)
		if end == 0 || t.parse(src[i:end], at) != nil {
			return 0
		}
		return end
	}
	end, plain := scanText(src, i+1)
	if end == 0 || !plain || t.parse(src[i+1:end], at) != nil {
		return 0
	}
	return end + 1
}

func (t fieldType) parse(text []byte, at unsafe.Pointer) error {
	switch t {
	case unixSecondsField:
		return (*UnixSeconds)(at).UnmarshalText(text)
	case unixMillisField:
		return (*UnixMillis)(at).UnmarshalText(text)
	case unixMicrosField:
		return (*UnixMicros)(at).UnmarshalText(text)
	case lenientIntField:
		return (*LenientInt)(at).UnmarshalText(text)
	case lenientFloatField:
		return (*LenientFloat)(at).UnmarshalText(text)
	case timeField:
		return (*time.Time)(at).UnmarshalText(text)
	}
	return (*Timestamp)(at).UnmarshalText(text)
}

// appendTimestamp appends a time in quotes. It returns false if the time cannot be encoded as JSON.
func appendTimestamp(dst []byte, t time.Time) ([]byte, bool) {
	out, err := t.AppendText(append(dst, '"'))
	if err != nil {
		return dst, false
	}
	return append(out, '"'), true
}
