package agg

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/accformat"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/retract"
)

// DistinctExact counts the distinct values that of returns for the records. V has the types that stream.KeyBy
// accepts, and its values are compared as keys are. A restore of a window or a state refuses a V with another
// encoding.
//
// The count is always exact, so the accumulator holds every value, and a result sorts them. Distinct needs only a
// few KiB. table.GroupBy counts the rows of each value instead, so a change there does not read the other values.
func DistinctExact[T any, V comparable](of func(T) V) Aggregator[T, []byte, int64] {
	encoding, err := keygroup.NewEncoding[V]()
	d := &distinctExact[T]{kind: "distinct-exact", err: checkValues("distinct count", of == nil, err)}
	if err == nil {
		d.kind += "(" + encoding.Format().ID + ")"
	}
	d.value = func(dst []byte, in T) []byte { return encoding.Append(dst, of(in)) }
	return d
}

// distinctExact has an accformat.Set as its accumulator.
type distinctExact[T any] struct {
	// value appends the encoded value of a record.
	value func(dst []byte, in T) []byte
	kind  string
	err   error
}

func (d *distinctExact[T]) Err() error      { return d.err }
func (d *distinctExact[T]) Kind() string    { return d.kind }
func (*distinctExact[T]) Init(acc *[]byte)  { *acc = (*acc)[:0] }
func (*distinctExact[T]) Commutative() bool { return true }

func (d *distinctExact[T]) Add(acc *[]byte, in T) error {
	set, err := accformat.OpenSet(*acc)
	if err == nil {
		*acc, err = accformat.Set(accformat.EndValue(d.value(set, in), len(set))).Trim()
	}
	return err
}

func (*distinctExact[T]) Merge(acc, other *[]byte) error {
	list, err := accformat.Set(*other).List()
	if len(list) == 0 {
		return err
	}
	set, err := accformat.OpenSet(*acc)
	if err == nil {
		*acc, err = append(set, list...).Trim()
	}
	return err
}

func (d *distinctExact[T]) Result(acc *[]byte) (int64, bool) {
	n, err := accformat.Set(*acc).Len()
	if err != nil {
		panic(unreadable(d.kind, err))
	}
	return int64(n), true
}

func (d *distinctExact[T]) Retractable() *retract.Aggregate {
	a := retractableSum(retract.Distinct, false, nil)
	a.Terms[0].Append = func(dst []byte, row erased.Ref) []byte { return d.value(dst, *erased.As[T](row)) }
	return a
}
