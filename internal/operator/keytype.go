package operator

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// KeyType is the type of an operator's keys, with all code of the kit that depends on it. It is immutable.
type KeyType struct {
	*erased.Type
	// format is valid unless the type cannot be a key, which err then explains.
	format    codec.Format
	err       error
	isString  bool
	newStore  func(heap.Options) (*store, error)
	newTarget func([]*entry.Field) *liveread.Target
}

// store is a heap.Store without the type of its keys. The functions are methods of heap.Store.
type store struct {
	*heap.Core
	cursor    *entry.Cursor
	bindSome  func(keys erased.Slice, hashes []uint32) int
	bindChunk func(keys erased.Slice, hashes []uint32)
	revise    func(keys erased.Slice, hashes []uint32, fn heap.Reviser) error
	// loadKey sets *to to the key of the current entry.
	loadKey func(to erased.Ref)
	// contains is Contains. appendKey and decodeKey convert between a key and its encoding.
	contains  func(keys erased.Slice, hashes []uint32, found []bool)
	appendKey func(dst []byte, key erased.Ref) []byte
	decodeKey func(src []byte, to erased.Ref) error
	keys      func(group int) (keys erased.Slice, hashes []uint32)
	peek      func(item liveread.Item, field int) ([][]byte, error)
}

// KeyTypeOf returns the description of K.
//
//go:noinline
func KeyTypeOf[K comparable]() *KeyType {
	format, err := heap.KeyFormat[K]()
	return &KeyType{Type: erased.Of[K](), format: format, err: err, isString: reflect.TypeFor[K]().Kind() == reflect.String, newStore: newTypedStore[K], newTarget: liveread.NewTarget[K]}
}

//go:noinline
func newTypedStore[K comparable](o heap.Options) (*store, error) {
	s, err := heap.New[K](o)
	if err != nil {
		return nil, err
	}
	encoding := s.KeyEncoding()
	return &store{
		contains: func(keys erased.Slice, hashes []uint32, found []bool) {
			s.Contains(erased.Values[K](keys), hashes, found)
		},
		appendKey: func(dst []byte, key erased.Ref) []byte { return encoding.Append(dst, *erased.As[K](key)) },
		decodeKey: func(src []byte, to erased.Ref) (err error) {
			*erased.As[K](to), err = encoding.Decode(src)
			return err
		},
		Core:      s.Core(),
		cursor:    o.Cursor,
		bindSome:  func(keys erased.Slice, hashes []uint32) int { return s.BindSome(erased.Values[K](keys), hashes) },
		bindChunk: func(keys erased.Slice, hashes []uint32) { s.BindChunk(erased.Values[K](keys), hashes) },
		revise: func(keys erased.Slice, hashes []uint32, fn heap.Reviser) error {
			return s.Revise(erased.Values[K](keys), hashes, fn)
		},
		loadKey: func(to erased.Ref) { *erased.As[K](to) = s.Key() },
		peek: func(item liveread.Item, field int) ([][]byte, error) {
			return s.Peek(item.Key.(K), item.Hash, field, item.Admit)
		},
		keys: func(group int) (erased.Slice, []uint32) {
			keys, hashes := s.Keys(group)
			return erased.SliceOf(keys), hashes
		},
	}, nil
}

// Err returns an error if the type cannot be a key.
func (t *KeyType) Err() error { return t.err }

// check is States.check for an operator with keys of this type. It also compares the stored
// key format, which may be nil.
func (t *KeyType) check(s States, operator string, key *codec.Format, stored []snapshot.State) error {
	if len(stored) == 0 {
		return nil
	}
	if t.err != nil {
		return fmt.Errorf("operator %q: %w", operator, t.err)
	}
	if key == nil {
		key = &codec.Format{}
	}
	if !keygroup.CompatibleKeys(*key, t.format) {
		return fmt.Errorf("operator %q: %w: it is stored with keys of type %s, but the job has keys of type %s: a key type cannot change; %s",
			operator, state.ErrIncompatible, key.Describe(), t.format.Describe(), change.Rebuild)
	}
	return s.check(operator, stored)
}
