package agg

import (
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
)

// storedCodec is a codec of state with a type parameter.
type storedCodec[T any] struct{ c *anycodec.Codec }

// defaultCodec returns the codec with which state stores a T, for records that have no mark of their encoding.
func defaultCodec[T any]() (storedCodec[T], error) {
	c, err := anycodec.TypeOf[T]().State()
	if err != nil {
		return storedCodec[T]{}, err
	}
	return storedCodec[T]{c.ReadingReplaced()}, nil
}

func (s storedCodec[T]) Format() codec.Format     { return s.c.Format }
func (s storedCodec[T]) AvroPlan() *avroplan.Plan { return s.c.Plan }

func (s storedCodec[T]) Append(dst []byte, v T) ([]byte, error) {
	return s.c.Append(dst, erased.Borrow(erased.RefTo(&v)))
}

func (s storedCodec[T]) Decode(src []byte) (v T, err error) {
	err = s.c.Decode(src, erased.Borrow(erased.RefTo(&v)))
	return v, err
}

// resolve is codec.Resolve with the notes of its result.
func resolve[T any](c codec.Codec[T], stored codec.Format) (codec.Codec[T], []change.Note, error) {
	s, ok := c.(storedCodec[T])
	if !ok {
		old, err := codec.Resolve(c, stored)
		return old, change.NotesOf(old), err
	}
	decode, notes, err := s.c.Resolve(stored)
	return storedCodec[T]{&anycodec.Codec{Format: s.c.Format, Append: s.c.Append, Decode: decode}}, notes, err
}
