package anycodec

import "github.com/weirstream/weir/codec"

// This file finds the codec that earlier releases used in place of a given codec. The two differ for types that embed
// a marshaler; see codec.Lossy.

// Lossy returns the codec that earlier releases used in place of c, or nil if they used c.
func Lossy[T any](c codec.Codec[T]) codec.Codec[T] {
	if f, ok := unwrapDefault[interface{ Lossy() codec.Codec[T] }](c); ok {
		return f.Lossy()
	}
	return nil
}

// lossyFor is Lossy if values in the stored format must be read through the old codec, and
// nil otherwise.
func lossyFor[T any](c codec.Codec[T], stored codec.Format) codec.Codec[T] {
	if f, ok := unwrapDefault[interface {
		LossyFor(codec.Format) codec.Codec[T]
	}](c); ok {
		return f.LossyFor(stored)
	}
	return nil
}

// unwrapDefault returns c as an I. If c lacks the methods but has the format of the default
// codec, as a wrapper of that codec does, it returns the default codec. c may be nil.
func unwrapDefault[I, T any](c codec.Codec[T]) (found I, ok bool) {
	if found, ok = any(c).(I); ok || c == nil || c.Format().ID != "avro" {
		return found, ok
	}
	if inner, err := codec.For[T](); err == nil && inner.Format() == c.Format() {
		found, ok = any(inner).(I)
	}
	return found, ok
}
