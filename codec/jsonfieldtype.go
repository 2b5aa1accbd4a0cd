package codec

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/jsonplan"
)

// fieldTypes has the parser of each field type of this package.
var fieldTypes = jsonplan.Parsers{
	reflect.TypeFor[UnixSeconds]():  func(text []byte, at unsafe.Pointer) error { return (*UnixSeconds)(at).UnmarshalText(text) },
	reflect.TypeFor[UnixMillis]():   func(text []byte, at unsafe.Pointer) error { return (*UnixMillis)(at).UnmarshalText(text) },
	reflect.TypeFor[UnixMicros]():   func(text []byte, at unsafe.Pointer) error { return (*UnixMicros)(at).UnmarshalText(text) },
	reflect.TypeFor[LenientInt]():   func(text []byte, at unsafe.Pointer) error { return (*LenientInt)(at).UnmarshalText(text) },
	reflect.TypeFor[LenientFloat](): func(text []byte, at unsafe.Pointer) error { return (*LenientFloat)(at).UnmarshalText(text) },
	reflect.TypeFor[Timestamp]():    func(text []byte, at unsafe.Pointer) error { return (*Timestamp)(at).UnmarshalText(text) },
}
