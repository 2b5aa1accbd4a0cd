package codec

import (
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Every job compiles this file again for each of its types. Pointer receivers and the absence of
// embedding keep the compiler from generating wrappers for the methods.

// codecOf returns c, which may be nil, as a codec with the optional methods that it supports.
func codecOf[T any](c *coder) Codec[T] {
	switch {
	case c == nil:
		return nil
	case c.scalar == stringScalar || c.scalar == bytesScalar:
		return (*viewable[T])(c)
	case c.format.ID == "json" && !c.guarded:
		return (*batched[T])(c)
	}
	return (*typed[T])(c)
}

// typed adapts a coder to Codec[T].
type typed[T any] coder

func (c *typed[T]) Format() Format  { return c.format }
func (c *typed[T]) adapted() *coder { return (*coder)(c) }

func (c *typed[T]) Append(dst []byte, v T) ([]byte, error) {
	return (*coder)(c).AppendFrom(dst, erased.RefTo(&v))
}

func (c *typed[T]) Decode(src []byte) (v T, err error) {
	err = (*coder)(c).decodeInput(src, erased.RefTo(&v))
	return v, err
}

// ReadBack is for readback.Decode.
func (c *typed[T]) ReadBack(src []byte) (v T, err error) {
	err = (*coder)(c).DecodeInto(src, erased.RefTo(&v))
	return v, err
}

// Lossy returns the codec that earlier releases used for T if it differs from c, and otherwise
// nil. It is for package agg, whose accumulators record no format.
func (c *typed[T]) Lossy() Codec[T] { return codecOf[T](c.lossy) }

// LossyFor returns the codec that earlier releases used for T if values in the stored format must
// be read through it, and nil otherwise. Package state also uses it.
func (c *typed[T]) LossyFor(stored Format) Codec[T] { return codecOf[T]((*coder)(c).lossyFor(stored)) }

// AvroPlan implements avroplan.Planned.
func (c *typed[T]) AvroPlan() *avroplan.Plan { return (*coder)(c).AvroPlan() }

// batched adapts a coder to BatchDecoder[T].
type batched[T any] coder

func (c *batched[T]) Format() Format  { return c.format }
func (c *batched[T]) adapted() *coder { return (*coder)(c) }

// Append and Decode call a JSON plan directly, which saves two calls.
func (c *batched[T]) Append(dst []byte, v T) ([]byte, error) {
	if c.json == nil {
		return (*coder)(c).AppendFrom(dst, erased.RefTo(&v))
	}
	if out, ok := c.json.Append(dst, unsafe.Pointer(&v)); ok {
		return out, nil
	}
	return (*coder)(c).appendByReference(dst, erased.RefTo(&v))
}

func (c *batched[T]) Decode(src []byte) (v T, err error) {
	if c.json == nil {
		err = (*coder)(c).decodeInput(src, erased.RefTo(&v))
	} else if !c.json.Decode(src, unsafe.Pointer(&v)) {
		err = (*coder)(c).decodeInputByReference(src, erased.RefTo(&v))
	}
	return v, err
}

// ReadBack is for readback.Decode.
func (c *batched[T]) ReadBack(src []byte) (v T, err error) {
	err = (*coder)(c).DecodeInto(src, erased.RefTo(&v))
	return v, err
}

func (c *batched[T]) DecodeBatch(dst []T, srcs [][]byte) ([]T, error) {
	first := len(dst)
	dst = slices.Grow(dst, len(srcs))
	values := dst[first : first+len(srcs)]
	clear(values)
	if err := (*coder)(c).decodeBatch(srcs, unsafe.Pointer(unsafe.SliceData(values))); err != nil {
		clear(values)
		return dst, err
	}
	return dst[:first+len(srcs)], nil
}

// viewable adapts a coder of a string or a byte slice to Viewer[T].
type viewable[T any] coder

func (c *viewable[T]) Format() Format                         { return c.format }
func (c *viewable[T]) Append(dst []byte, v T) ([]byte, error) { return (*typed[T])(c).Append(dst, v) }
func (c *viewable[T]) Decode(src []byte) (T, error)           { return (*typed[T])(c).Decode(src) }
func (c *viewable[T]) View() BatchDecoder[T]                  { return (*batched[T])((*coder)(c).view()) }
