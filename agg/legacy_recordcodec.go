package agg

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
)

// recordCodec is the codec of the records that an accumulator holds.
//
// A released snapshot may lack the format of these records. For some types the default
// codec is revised: it differs from that of earlier releases (see codec.Lossy), or state
// replaces it. An accumulator marks the records of a revised codec, so that it can hold
// both kinds.
type recordCodec[T any] struct {
	codec.Codec[T]
	// lossy is the codec of earlier releases, or nil if the codec is not revised.
	lossy codec.Codec[T]
	// copiesInput is true if a decoded value could point into the accumulator, as the
	// values of a codec.Viewer's view do.
	copiesInput bool
}

func newRecordCodec[T any](c codec.Codec[T]) recordCodec[T] {
	t := reflect.TypeFor[T]()
	r := recordCodec[T]{Codec: c, lossy: anycodec.Lossy(c), copiesInput: alias.HasPointers(t)}
	switch exact := anycodec.Replacement(t, c); {
	case exact == nil:
	case r.revised(): // The mark already distinguishes c from its predecessor.
		r.Codec = storedCodec[T]{exact.ReadingReplaced()}
	default:
		r.Codec, r.lossy = storedCodec[T]{exact}, c
	}
	return r
}

func (r recordCodec[T]) revised() bool { return r.lossy != nil }

// id names the codec in the aggregator's Kind, which must stay the same across releases.
func (r recordCodec[T]) id() string {
	if r.revised() {
		return r.lossy.Format().ID
	}
	return r.Format().ID
}

var errRevised = errors.New("the record was stored by codec.For or codec.Avro for a type that is stored field by field; use that type and codec again")

// decode decodes a record. revised is the record's mark.
func (r recordCodec[T]) decode(src []byte, revised bool) (v T, err error) {
	defer func() { // A user's function on the stack must not recover the panic, or blame its record.
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
		if err != nil {
			err = decodeError{err}
		}
	}()
	if r.copiesInput {
		src = bytes.Clone(src)
	}
	switch {
	case revised == r.revised():
		return readback.Decode(r.Codec, src)
	case revised:
		return v, errRevised
	}
	return readback.Decode(r.lossy, src)
}

// unreadable returns the value with which Result panics if it cannot decode its
// accumulator. Result cannot return an error, and "no result" would drop the output
// silently. The engine turns the panic into a failure that names the operator.
func unreadable(kind string, err error) error {
	return fmt.Errorf("aggregator %s cannot read its accumulator: %w; if the state was restored, use the record type and the codec that stored it", kind, decodeError{err})
}

// decodeError makes an error about a stored accumulator match entry.ErrDecode.
type decodeError struct{ error }

func (e decodeError) Unwrap() []error { return []error{e.error, entry.ErrDecode} }
