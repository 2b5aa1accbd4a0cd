// Package varint reads sequences of signed varints and length-prefixed bytes, as the splits and
// committables of connectors store them. The input may be damaged: no read exceeds it.
package varint

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// AppendString appends the length of s as a signed varint, and then s.
func AppendString(dst []byte, s string) []byte {
	return append(binary.AppendVarint(dst, int64(len(s))), s...)
}

// Reader keeps its first error. After an error Rest is empty and every read returns the zero value, so a
// caller checks only End.
type Reader struct {
	// Rest is the unread input.
	Rest []byte
	err  error
}

var errTruncated = errors.New("truncated")

// Fail records err, unless there is an earlier error.
func (r *Reader) Fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.Rest = nil
}

// Err returns the first error.
func (r *Reader) Err() error { return r.err }

// End returns the first error, or an error if unread bytes remain.
func (r *Reader) End() error {
	if len(r.Rest) > 0 {
		return fmt.Errorf("%d unexpected bytes after the end", len(r.Rest))
	}
	return r.err
}

// Int64 reads what binary.AppendVarint writes.
func (r *Reader) Int64() int64 {
	v, n := binary.Varint(r.Rest)
	if n <= 0 {
		r.Fail(errTruncated)
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// Int32 reads a number that must fit in an int32.
func (r *Reader) Int32() int32 { return int32(r.bounded(math.MaxInt32)) }

// Int16 reads a number that must fit in an int16.
func (r *Reader) Int16() int16 { return int16(r.bounded(math.MaxInt16)) }

func (r *Reader) bounded(largest int64) int64 {
	v := r.Int64()
	if v > largest || v < -largest-1 {
		r.Fail(fmt.Errorf("%d is out of range", v))
		return 0
	}
	return v
}

// Count reads the number of elements that follow, each of which takes at least one byte.
func (r *Reader) Count() int64 { return r.within(r.Int64()) }

// Bytes reads n bytes, which share memory with the input.
func (r *Reader) Bytes(n int64) (b []byte) {
	n = r.within(n)
	b, r.Rest = r.Rest[:n], r.Rest[n:]
	return b
}

// Text reads what AppendString writes.
func (r *Reader) Text() string { return string(r.Bytes(r.Int64())) }

// within returns n if that many bytes remain. Otherwise it fails and returns 0.
func (r *Reader) within(n int64) int64 {
	if n < 0 || n > int64(len(r.Rest)) {
		r.Fail(fmt.Errorf("%w: invalid length %d: %d bytes remain", errTruncated, n, len(r.Rest)))
		return 0
	}
	return n
}
