// Package readback decodes bytes that the job itself has encoded: state, splits, logs and records between processes.
//
// The Decode of a codec validates input, so it fails if an unmarshaler refuses the text of its own zero value, as many
// enumerations do. The job may store such a value, and must get it back. Every reader of the job's own bytes therefore
// calls [Decode] in place of the codec's method.
package readback

import (
	"errors"
	"reflect"
	"slices"
	"sync"
)

// Decoder is the part of a codec that this package needs.
type Decoder[T any] interface{ Decode(src []byte) (T, error) }

// Decode is c.Decode, but it accepts refused zero values.
//
// A program may wrap a codec, as for compression, and Decode has no argument that could reach the inner codec. The
// inner codec therefore returns an error through which the refused bytes are permitted for a second call.
func Decode[T any](c Decoder[T], src []byte) (T, error) {
	if own, ok := c.(interface{ ReadBack([]byte) (T, error) }); ok {
		return own.ReadBack(src)
	}
	v, err := c.Decode(src)
	if err == nil {
		return v, nil
	}
	var granted grants
	defer granted.revoke()
	for granted.extend(err) {
		v, err = c.Decode(src)
	}
	return v, err
}

// Permits holds the values that calls of Decode are reading through a wrapper of one codec. The zero value is ready,
// and it is safe for concurrent use.
type Permits struct {
	mu     sync.Mutex
	counts map[value]int
}

// value is an encoded value of a type.
type value struct {
	typ   reflect.Type
	bytes string
}

// Check is for a codec that has refused src with cause, but only because of a zero value. It returns nil if src is
// being read back, and otherwise an error that wraps cause.
func (p *Permits) Check(t reflect.Type, src []byte, cause error) error {
	v := value{t, string(src)}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.counts[v] > 0 {
		return nil
	}
	return &refusal{cause, p, v}
}

func (p *Permits) add(v value, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.counts == nil {
		p.counts = map[value]int{}
	}
	p.counts[v] += n
	if p.counts[v] == 0 {
		delete(p.counts, v)
	}
}

type refusal struct {
	error
	permits *Permits
	value   value
}

func (r *refusal) Unwrap() error { return r.error }

// grants holds the refusals that one call of Decode has overruled.
type grants []*refusal

// extend permits the value that err refuses, and reports whether another try can help. It cannot if that value was
// permitted before, as with a wrapper that creates a codec in each call.
func (g *grants) extend(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	if !ok || slices.ContainsFunc(*g, func(earlier *refusal) bool { return earlier.value == r.value }) {
		return false
	}
	r.permits.add(r.value, 1)
	*g = append(*g, r)
	return true
}

func (g *grants) revoke() {
	for _, r := range *g {
		r.permits.add(r.value, -1)
	}
}
