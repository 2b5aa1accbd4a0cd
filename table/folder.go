package table

import (
	"fmt"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/fixed"
	"github.com/weirstream/weir/internal/operator/foldtree"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/state"
)

// folder applies an aggregator to the rows of the current group. It implements foldtree.Rows.
type folder[K comparable, V, Acc, R any] struct {
	agg  agg.Aggregator[V, Acc, R]
	rows state.Map[K, V]
	// keys and order are those by which rows sorts its keys.
	keys  codec.Codec[K]
	order keygroup.Order
	// layout is nil if the accumulator is a []byte.
	layout *fixed.Layout

	acc, other Acc
	run        []row[K, V]
	key        []byte
}

// layoutOf returns the layout of an accumulator, or nil for a []byte.
func layoutOf[Acc any]() (*fixed.Layout, error) {
	if reflect.TypeFor[Acc]() == reflect.TypeFor[[]byte]() {
		return nil, nil
	}
	layout, err := fixed.Of(reflect.TypeFor[Acc]())
	if err != nil {
		return nil, fmt.Errorf("accumulator: %w; keep it in a []byte", err)
	}
	return layout, nil
}

// newFolder returns a folder of rows, whose field is given.
func newFolder[K comparable, V, Acc, R any](a agg.Aggregator[V, Acc, R], rows state.Map[K, V], field *entry.Field) (*folder[K, V, Acc, R], error) {
	encoding, err := keygroup.NewEncoding[K]()
	if err != nil {
		return nil, err
	}
	f := &folder[K, V, Acc, R]{agg: a, rows: rows, keys: keyCodec[K]{encoding}, order: field.Collection.Order}
	if field.Key != encoding.Format() { // A map stores enumerations by name.
		if f.keys, err = codec.For[K](); err != nil {
			return nil, err
		}
	}
	f.layout, err = layoutOf[Acc]()
	return f, err
}

func (f *folder[K, V, Acc, R]) init(acc *Acc) {
	if b, flat := any(acc).(*[]byte); flat {
		*b = (*b)[:0]
	} else {
		*acc = *new(Acc)
	}
	f.agg.Init(acc)
}

func (f *folder[K, V, Acc, R]) encode(dst []byte, acc *Acc) []byte {
	if b, flat := any(acc).(*[]byte); flat {
		return append(dst, *b...)
	}
	return f.layout.Append(dst, unsafe.Pointer(acc))
}

func (f *folder[K, V, Acc, R]) decode(acc *Acc, src []byte) error {
	if b, flat := any(acc).(*[]byte); flat {
		*b = append((*b)[:0], src...)
		return nil
	}
	return f.layout.Load(unsafe.Pointer(acc), src)
}

func (f *folder[K, V, Acc, R]) Compare(a, b []byte) int { return f.order.Compare(a, b) }

func (f *folder[K, V, Acc, R]) Merge(accs [][]byte) ([]byte, error) {
	if err := f.decode(&f.acc, accs[0]); err != nil {
		return nil, err
	}
	for _, other := range accs[1:] {
		if err := f.decode(&f.other, other); err != nil {
			return nil, err
		}
		if err := f.agg.Merge(&f.acc, &f.other); err != nil {
			return nil, err
		}
	}
	return f.encode(nil, &f.acc), nil
}

func (f *folder[K, V, Acc, R]) Fold(from, to []byte, leaf func(first, acc []byte) error) (err error) {
	rows := f.rows.All()
	if from != nil {
		first, err := f.keys.Decode(from)
		if err != nil {
			return err
		}
		rows = f.rows.From(first)
	}
	for key, v := range rows {
		if to != nil {
			if f.key, err = f.keys.Append(f.key[:0], key); err != nil {
				return err
			}
			if f.Compare(f.key, to) >= 0 {
				break
			}
		}
		if f.run = append(f.run, row[K, V]{Key: key, Value: v}); len(f.run) == 2*foldtree.Fanout {
			if err := f.foldRun(foldtree.Fanout, leaf); err != nil {
				return err
			}
		}
	}
	if err := f.rows.Err(); err != nil || len(f.run) == 0 {
		return err
	}
	return f.foldRun(len(f.run), leaf)
}

// foldRun turns the first n rows of f.run into a leaf.
func (f *folder[K, V, Acc, R]) foldRun(n int, leaf func(first, acc []byte) error) (err error) {
	f.init(&f.acc)
	for _, r := range f.run[:n] {
		if err := f.agg.Add(&f.acc, r.Value); err != nil {
			return err
		}
	}
	if f.key, err = f.keys.Append(f.key[:0], f.run[0].Key); err != nil {
		return err
	}
	keyEnd := len(f.key)
	f.run, f.key = slices.Delete(f.run, 0, n), f.encode(f.key, &f.acc)
	both := slices.Clone(f.key)
	return leaf(both[:keyEnd], both[keyEnd:])
}
