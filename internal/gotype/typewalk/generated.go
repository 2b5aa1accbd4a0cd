package typewalk

// This file holds all that Weir knows about the structs that protoc-gen-go generates.

import (
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/runtime/protoimpl"
)

// hiddenPrefix begins the names of the fields that hold the data of a message with the opaque API.
const hiddenPrefix = "xxx_hidden_"

var messageState = reflect.TypeFor[protoimpl.MessageState]()

// IsMessage reports whether t has the fields of a generated Protobuf message. A struct that embeds a message is
// not a message.
func IsMessage(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.NumField() > 0 && t.Field(0).Type == messageState
}

// IsMessageOfAnyGenerator is IsMessage, but also accepts the structs of gogo/protobuf and of golang/protobuf.
func IsMessageOfAnyGenerator(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	cache, ok := t.FieldByName("XXX_sizecache")
	return IsMessage(t) || (ok && len(cache.Index) == 1)
}

// IsOpaqueMessage reports whether t is a message with the opaque API, whose exported fields hold none of its data.
func IsOpaqueMessage(t reflect.Type) bool {
	return IsMessage(t) && strings.HasPrefix(t.Field(0).Tag.Get("protogen"), "opaque.") && hasMessageMethods(t)
}

// IsPlainMessage reports whether t is a message whose data are its exported fields and the bytes of its unknown fields.
func IsPlainMessage(t reflect.Type) bool {
	if !IsMessage(t) {
		return false
	}
	for f := range t.Fields() {
		isData := f.IsExported() && IsDeclaredField(f) || f.Name == "unknownFields"
		if !isData && !IsMessageCache(t, f) {
			return false
		}
	}
	return true
}

// HoldsMessage reports whether IsMessage is true for t or for a part of t at any depth.
func HoldsMessage(t reflect.Type) bool { return holdsMessage(t, map[reflect.Type]bool{}) }

func holdsMessage(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return holdsMessage(t.Elem(), seen)
	case reflect.Struct:
		holds := func(f reflect.StructField) bool { return holdsMessage(f.Type, seen) }
		return IsMessage(t) || slices.ContainsFunc(slices.Collect(t.Fields()), holds)
	}
	return false
}

// IsProtobufRuntime reports whether t is an internal type of the Protobuf runtime, which goroutines share.
func IsProtobufRuntime(t reflect.Type) bool { return t.PkgPath() == messageState.PkgPath() }

// IsMessageCache reports whether the runtime fills the field f of the struct owner when it needs it, so that a copy
// of the message can do without it.
func IsMessageCache(owner reflect.Type, f reflect.StructField) bool {
	return f.Name == "XXX_sizecache" || (IsMessage(owner) && (f.Type == messageState || f.Name == "sizeCache"))
}

// IsLazyBuffer reports whether f holds the bytes from which a message decodes its lazy fields.
func IsLazyBuffer(f reflect.StructField) bool { return f.Name == "XXX_lazyUnmarshalInfo" }

// IsOneof reports whether f is the oneof of a message. Each of its cases is a pointer to a struct.
func IsOneof(f reflect.StructField) bool {
	return f.Type.Kind() == reflect.Interface && f.Tag.Get("protobuf_oneof") != ""
}

// IsDeclaredField reports whether the .proto file declares the field f of a message.
func IsDeclaredField(f reflect.StructField) bool { return f.Tag.Get("protobuf") != "" || IsOneof(f) }

// OpenName returns the name of a field without the prefix by which the opaque API hides it.
func OpenName(f reflect.StructField) string { return strings.TrimPrefix(f.Name, hiddenPrefix) }
