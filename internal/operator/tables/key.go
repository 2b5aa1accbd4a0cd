package tables

import (
	"bytes"
	"reflect"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/state"
)

// Key is the type of primary keys, foreign keys or groups. It is immutable.
type Key struct {
	*anycodec.Type
	keyed *operator.KeyType
	// same reports whether two normalized keys have the same encoding.
	same func(a, b erased.Ref) bool
	// normalize is the keygroup.Normalizer, or nil.
	normalize func(erased.Ref)
	// stored holds the options of a state whose values are keys.
	stored []state.Option
}

// KeyOf returns the description of K.
//
//go:noinline
func KeyOf[K comparable]() *Key {
	k := &Key{Type: anycodec.TypeOf[K](), keyed: operator.KeyTypeOf[K]()}
	k.normalize = keygroup.Normalizer(k.Reflect)
	encoding, err := keygroup.NewEncoding[K]() // The operators report the error.
	k.same = func(a, b erased.Ref) bool {
		x, y := *erased.As[K](a), *erased.As[K](b)
		return x == y || x != x && bytes.Equal(encoding.Append(nil, x), encoding.Append(nil, y)) // All NaNs are one key.
	}
	// The default codec of a struct with strings would refuse unexported fields, which a key may have.
	if err == nil && k.Reflect.Kind() != reflect.String && alias.HasPointers(k.Reflect) {
		k.stored = []state.Option{state.Codec[K](keyCodec[K]{encoding})}
	}
	return k
}

type keyCodec[K comparable] struct{ keygroup.Encoding[K] }

func (c keyCodec[K]) Append(dst []byte, k K) ([]byte, error) { return c.Encoding.Append(dst, k), nil }

// collections declares the states that hold many primary keys.
type collections struct {
	mapIn  func(r *cell.Registry, name string, values *anycodec.Type, o cell.Options) cell.UntypedMap
	listIn func(r *state.Registry, name string, opts []state.Option) keyList
}

// keyList is a state.List of keys.
type keyList struct {
	add   func(key erased.Ref) error
	clear func() error
	// each reads the keys into *key, until yield returns false.
	each func(key erased.Ref, yield func() bool) error
}

func collectionsOf[K comparable]() collections { return collections{cell.MapIn[K], listIn[K]} }

func listIn[K comparable](r *state.Registry, name string, opts []state.Option) keyList {
	l := state.ListIn[K](r, name, opts...)
	return keyList{
		add:   func(key erased.Ref) error { return l.Add(*erased.As[K](key)) },
		clear: l.Clear,
		each: func(key erased.Ref, yield func() bool) error {
			l.All()(func(k K) bool {
				*erased.As[K](key) = k
				return yield()
			})
			return l.Err()
		},
	}
}

// storedKey is a state that holds the foreign key or the group to which a row was last sent.
type storedKey struct {
	cell.UntypedValue
	key *Key
	// old is the result of compare.
	old erased.Ref
}

func newStoredKey(r *state.Registry, name string, key *Key) storedKey {
	options := cell.Collect(key.stored)
	options.Packing = cell.Interned
	return storedKey{cell.ValueIn((*cell.Registry)(r), name, key.Type, options), key, key.NewPadded()}
}

// compare reports whether there is a stored key and whether it equals *to, and reads any other into s.old. It
// normalizes *to, unless to is nil.
func (s *storedKey) compare(to erased.Ref) (found, same bool, err error) {
	if !to.IsNil() && s.key.normalize != nil {
		s.key.normalize(to)
	}
	if !to.IsNil() && s.HasBytesOf(to) {
		return true, true, nil
	}
	s.key.Clear(s.old)
	found, err = s.Lookup(s.old)
	return found, found && !to.IsNil() && s.key.same(s.old, to), err
}
