package state

import (
	"errors"
	"reflect"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

var (
	// ErrNotReady is wrapped by the error of a live read, such as runner.Value or table.View.Get, while
	// the job is starting, restoring, loading or standing by, and after it has ended. The key may exist.
	ErrNotReady = errors.New("the state is not ready")
	// ErrTooManyReads is wrapped by the error of a live read if 1,024 reads are already waiting: current
	// reads for the key's subtask, or committed reads for the operator.
	ErrTooManyReads = errors.New("too many reads are waiting")
)

// eachStored calls fn with each value in the snapshot encoding of a state. key is that of a map entry.
func eachStored(f *entry.Field, pieces [][]byte, fn func(key, value []byte) error) error {
	if f.Collection == nil {
		if f.TTL {
			return fn(nil, pieces[0][timeSize:])
		}
		return fn(nil, pieces[0])
	}
	st := f.State()
	for _, piece := range pieces {
		for n, rest := snapshot.OpenPiece(piece); n > 0; n-- {
			e, after, err := st.CutElement(rest)
			if err == nil {
				err = fn(e.Key, e.Value)
			}
			if rest = after; err != nil {
				return err
			}
		}
	}
	return nil
}

// serveSingle lets live reads decode a state with one value per key.
func serveSingle[T, Out any](f *entry.Field, repr *representation[T], result func(*T) (Out, bool)) {
	f.Result = reflect.TypeFor[Out]()
	f.Decode = func(pieces [][]byte) (out any, err error) {
		err = eachStored(f, pieces, func(_, value []byte) error {
			v, err := repr.stored(value, nil)
			if err != nil {
				return err
			}
			if r, ok := result(&v); ok {
				out = r
			}
			return nil
		})
		return out, err
	}
}

func serveList[T any](f *entry.Field, repr *representation[T]) {
	f.Result = reflect.TypeFor[[]T]()
	f.Decode = func(pieces [][]byte) (any, error) {
		var list []T
		err := eachStored(f, pieces, func(_, value []byte) error {
			v, err := repr.stored(value, nil)
			list = append(list, v)
			return err
		})
		return list, err
	}
}

func serveMap[K comparable, V any](f *entry.Field, keys *mapKey[K], repr *representation[V]) {
	f.Result = reflect.TypeFor[map[K]V]()
	f.Decode = func(pieces [][]byte) (any, error) {
		entries := map[K]V{}
		err := eachStored(f, pieces, func(key, value []byte) error {
			k, err := keys.decode(key)
			if err == nil {
				entries[k], err = repr.stored(value, nil)
			}
			return err
		})
		return entries, err
	}
}
