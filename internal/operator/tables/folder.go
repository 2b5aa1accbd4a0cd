package tables

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/internal/encoding/fixed"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/tables/foldtree"
	"github.com/weirstream/weir/internal/state/acccodec"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/retract"
)

// Aggregator is an agg.Aggregator without its type parameters.
type Aggregator struct {
	// Given is the aggregator, and Err is its agg.Err.
	Given interface{ Kind() string }
	Err   error
	Acc   *anycodec.Type

	Init  func(acc erased.Ref)
	Add   func(acc, row erased.Ref) error
	Merge func(acc, other erased.Ref) error
	// Result assigns the result to *out. The result does not point into the accumulator.
	Result func(acc, out erased.Ref) bool

	// layout is nil if the accumulator is a []byte.
	layout *fixed.Layout
	// retractable is nil unless the aggregator can take rows back.
	retractable *retract.Aggregate
}

// prepare completes a, and returns an error if it is invalid.
func (a *Aggregator) prepare() error {
	coder, err := acccodec.New(a.Acc, a.Init)
	if coder != nil {
		a.encodeBy(coder)
	}
	a.layout, _ = fixed.Of(a.Acc.Reflect) // A []byte has none.
	a.retractable = retract.Of(a.Given)
	return cmp.Or(a.Err, err)
}

// encodeBy makes an accumulator with pointers a flat one.
func (a *Aggregator) encodeBy(coder *acccodec.Coder) {
	result := a.Result
	a.Acc = anycodec.TypeOf[[]byte]()
	a.Init = acccodec.Reset
	a.Add = coder.Adding(a.Add)
	a.Merge = coder.Merging(a.Merge)
	a.Result = func(acc, out erased.Ref) bool { return result(coder.Value(*erased.As[[]byte](acc)), out) }
}

// try adds a row to an empty accumulator.
func (a *Aggregator) try(row erased.Ref) error {
	acc := a.Acc.New()
	a.Init(acc)
	return a.Add(acc, row)
}

func (a *Aggregator) reset(acc erased.Ref) {
	if a.layout == nil {
		*erased.As[[]byte](acc) = (*erased.As[[]byte](acc))[:0]
	} else {
		a.Acc.Clear(acc)
	}
	a.Init(acc)
}

func (a *Aggregator) encode(dst []byte, acc erased.Ref) []byte {
	if a.layout == nil {
		return append(dst, *erased.As[[]byte](acc)...)
	}
	return a.layout.Append(dst, acc)
}

func (a *Aggregator) decode(acc erased.Ref, src []byte) error {
	if a.layout == nil {
		*erased.As[[]byte](acc) = append((*erased.As[[]byte](acc))[:0], src...)
		return nil
	}
	return a.layout.Load(acc, src)
}

// folder applies an aggregator to the rows of the current group. It implements foldtree.Rows.
type folder struct {
	agg  *Aggregator
	rows *rowMap
	// order is that by which rows sorts its encoded keys. It is bytewise if they hold an enumeration with names.
	order      keygroup.Order
	acc, other erased.Ref
	// keys and values hold the rows that are in no leaf yet.
	keys, values erased.Slice
	buffer       []byte
}

func (f *folder) Compare(a, b []byte) int { return f.order.Compare(a, b) }

func (f *folder) Merge(accs [][]byte) ([]byte, error) {
	if err := f.agg.decode(f.acc, accs[0]); err != nil {
		return nil, err
	}
	for _, other := range accs[1:] {
		if err := f.agg.decode(f.other, other); err != nil {
			return nil, err
		}
		if err := f.agg.Merge(f.acc, f.other); err != nil {
			return nil, err
		}
	}
	return f.agg.encode(nil, f.acc), nil
}

func (f *folder) Fold(from, to []byte, leaf func(first, acc []byte) error) error {
	t := f.rows.rows
	err := f.rows.each(from, func(key, value erased.Ref) (bool, error) {
		if to != nil {
			if encoded, err := f.rows.Encode(key); err != nil || f.Compare(encoded, to) >= 0 {
				return false, err
			}
		}
		t.Key.Append(&f.keys, key)
		t.Value.Append(&f.values, value)
		if f.values.Len < 2*foldtree.Fanout {
			return true, nil
		}
		return true, f.foldRun(foldtree.Fanout, leaf)
	})
	if err != nil || f.values.Len == 0 {
		return err
	}
	return f.foldRun(f.values.Len, leaf)
}

// foldAll leaves the accumulator of all rows in f.acc.
func (f *folder) foldAll() error {
	f.agg.reset(f.acc)
	return f.rows.each(nil, func(_, row erased.Ref) (bool, error) { return true, f.agg.Add(f.acc, row) })
}

// foldRun turns the first n collected rows into a leaf.
func (f *folder) foldRun(n int, leaf func(first, acc []byte) error) error {
	t := f.rows.rows
	f.agg.reset(f.acc)
	for i := range n {
		if err := f.agg.Add(f.acc, t.Value.At(f.values, i)); err != nil {
			return err
		}
	}
	first, err := f.rows.Encode(t.Key.At(f.keys, 0))
	if err != nil {
		return err
	}
	f.buffer = f.agg.encode(append(f.buffer[:0], first...), f.acc)
	both := slices.Clone(f.buffer)
	dropFirst(t.Key.Type.Type, &f.keys, n)
	dropFirst(t.Value.Type, &f.values, n)
	return leaf(both[:len(first)], both[len(first):])
}

// dropFirst is slices.Delete(s, 0, n).
func dropFirst(t *erased.Type, s *erased.Slice, n int) {
	for i := n; i < s.Len; i++ {
		t.Set(t.At(*s, i-n), t.At(*s, i))
	}
	t.ClearRange(*s, s.Len-n, s.Len)
	s.Len -= n
}
