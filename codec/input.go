package codec

// This file holds the Decode of the public codecs, which validates input. All other decoding in this package is for
// stored bytes; see package readback.

import (
	"reflect"

	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// validating is a reference whose decode accepts zero values that are invalid in input.
type validating interface {
	decodeFrom(from marshaler.Origin, src []byte, v any) error
}

func decodeFrom(r reference, from marshaler.Origin, src []byte, v any) error {
	if r, ok := r.(validating); ok {
		return r.decodeFrom(from, src, v)
	}
	return r.decode(src, v)
}

// decodeInput is DecodeInto for bytes that may be invalid.
func (c *coder) decodeInput(src []byte, v erased.Ref) error {
	if c.decodeFast(marshaler.Input, src, v.Raw(c.typ)) {
		return nil
	}
	return c.decodeInputByReference(src, v)
}

// decodeInputByReference is decodeByReference for bytes that may be invalid.
func (c *coder) decodeInputByReference(src []byte, v erased.Ref) error {
	own, to := reflect.New(c.typ), erased.Borrow(v).Reflect(c.typ).Elem()
	if err := c.validate(src, own); err != nil {
		to.SetZero()
		return err
	}
	to.Set(own.Elem())
	return nil
}

// validate lets the reference decode input into the zero value at pointer.
func (c *coder) validate(src []byte, pointer reflect.Value) error {
	err := decodeFrom(c.reference, marshaler.Input, src, pointer.Interface())
	if err != nil && c.decodesAsStored(src, pointer) && readback.InProgress() {
		return nil
	}
	return err
}

// decodesAsStored decodes invalid input into the target of pointer, and reports whether it is valid as stored bytes.
func (c *coder) decodesAsStored(src []byte, pointer reflect.Value) bool {
	_, differs := c.reference.(validating)
	pointer.Elem().SetZero()
	return differs && c.decode(src, pointer.Interface()) == nil
}
