package codec

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/jsonplan"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// coder is a codec without a type parameter. The compiler instantiates all generic code that a
// constructor could reach, whatever the type is. For, Avro and JSON therefore make their choices
// in code that is compiled once, and only the adapters in typed.go are generic. Package state uses coders
// without an adapter; see erased.go.
//
// A coder has at most one fast path. A fast path does not retain the address of the value, which
// can stay on the stack. It either gives the result of the reference or declines.
type coder struct {
	// This field keeps the compiler from generating a comparison for each adapter of each type.
	_ [0]func()

	avro   *avroplan.Plan
	json   *jsonplan.Plan
	scalar scalarKind
	// guarded is true if a panic during decoding becomes an error.
	guarded bool

	reference reference
	typ       reflect.Type
	size      uintptr
	format    Format
	// lossy is the coder that earlier releases used in place of a fieldwise coder, or nil.
	lossy *coder
	// isDefault is true for the coder of For, which state may replace.
	isDefault bool
	// layout is nil unless the coder has an exact form. replaced is then the coder of its base, or nil.
	layout   *exact.Layout
	replaced *coder
	// fresh is nil, or points to the value from which a conversion takes the fields that are not stored.
	fresh any
}

// reference encodes and decodes every value of a type, and reports the errors. v is a pointer to
// the value. For decode the value is zero, and the caller discards it after an error.
type reference interface {
	append(dst []byte, v any) ([]byte, error)
	decode(src []byte, v any) error
}

func newCoder(t reflect.Type, format Format, r reference) *coder {
	return &coder{reference: r, typ: t, size: t.Size(), format: format}
}

// appendFast appends the value at v. If it reports false, the caller must discard the returned
// slice.
func (c *coder) appendFast(dst []byte, v unsafe.Pointer) ([]byte, bool) {
	switch {
	case c.avro != nil:
		return c.avro.Append(dst, v)
	case c.json != nil:
		return c.json.Append(dst, v)
	}
	return c.appendScalar(dst, v)
}

// decodeFast decodes into the zero value at v. If it reports false, the caller must discard the
// value.
func (c *coder) decodeFast(from marshaler.Origin, src []byte, v unsafe.Pointer) bool {
	switch {
	case c.guarded:
		return c.decodeGuarded(from, src, v)
	case c.avro != nil:
		return c.avro.DecodeFrom(from, src, v)
	case c.json != nil:
		return c.json.Decode(src, v)
	}
	return c.decodeScalar(src, v)
}

// decodeBatch decodes srcs into the consecutive zero values at first. The coder is for JSON, or is
// a view.
func (c *coder) decodeBatch(srcs [][]byte, first unsafe.Pointer) error {
	if c.json != nil {
		return c.json.DecodeBatch(srcs, first, c.decodeDeclined)
	}
	for i, src := range srcs {
		at := unsafe.Add(first, uintptr(i)*c.size)
		if c.scalar != notScalar && c.decodeScalar(src, at) {
			continue
		}
		if err := c.decodeDeclined(src, at); err != nil {
			return err
		}
	}
	return nil
}

// decodeDeclined lets the reference replace a value of a batch, which a fast path may have written in part.
func (c *coder) decodeDeclined(src []byte, at unsafe.Pointer) error {
	v := reflect.NewAt(c.typ, at)
	v.Elem().SetZero()
	return c.validate(src, v)
}
