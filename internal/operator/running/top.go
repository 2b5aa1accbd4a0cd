package running

import (
	"fmt"
	"slices"
	"sort"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// Top implements stream.RunningTop. skip reports whether a record's score is NaN, and is nil if no score
// can be.
//
//go:noinline
func Top[K comparable, T, Out any](c *declare.Call, n int, compare func(a, b T) int, skip func(T) bool, emit func(K, []T) Out) declare.Stream {
	c.Aggregator = fmt.Sprintf("top(%d)", n) // The operator ranks as agg.TopN does.
	c.Describe("n", n)
	if n < 1 {
		c.Failf("top %d: it must be at least 1", n)
	}
	c.Require(compare != nil, "the function that ranks the records")
	c.Require(emit != nil, "emit")
	c.AddCheck(0, func(v erased.Ref) error { // The first record of a key is stored without a comparison.
		compare(*erased.As[T](v), *erased.As[T](v))
		return nil
	})
	records := anycodec.TypeOf[T]()
	c.CheckStorable(0, records)
	newTies := tiesOf(c, records)
	return add(c, erased.Of[Out](), operator.MigrateRecords, c.RecordOptions(records.Reflect), func(e *env) fold {
		r := &ranking[T]{n: n, compare: compare, list: state.ListIn[T](e.registry, "ranking", e.options...)}
		r.ties = newTies()
		storeRankingLength((*cell.Registry)(e.registry).Fields()[0], n)
		out := stage.OutOf[Out](e.out)
		return fold{
			add: func(v erased.Ref) (bool, error) {
				if skip != nil && skip(*erased.As[T](v)) {
					e.skipped++
					return false, nil
				}
				return r.add(erased.As[T](v))
			},
			emit: func(key erased.Ref, at int64, added bool) (err error) {
				top := r.changed
				r.changed = nil
				if !added {
					if top, err = r.stored(); err != nil || len(top) == 0 {
						return err
					}
				}
				slices.Reverse(top)
				out.Emit(emit(*erased.As[K](key), top), at)
				return nil
			},
		}
	})
}

// ranking is the n greatest records of the current key.
type ranking[T any] struct {
	n       int
	compare func(a, b T) int
	ties    *ties
	// list holds the ranking with the lowest rank first, so that a record that does not enter the
	// ranking is compared with one stored record. After a restore has lowered n, the list can begin
	// with surplus records until it next changes.
	list state.List[T]
	// lowest is the last record of the ranking. It is a field so that it is not allocated for each record.
	lowest T
	// changed is the list after the last add that changed it.
	changed []T
}

// outranks reports whether the new record a comes before the stored record b in a result.
func (r *ranking[T]) outranks(a, b *T) bool {
	if c := r.compare(*a, *b); c != 0 {
		return c > 0
	}
	return r.ties.precedes(erased.RefTo(a), erased.RefTo(b))
}

func (r *ranking[T]) add(v *T) (bool, error) {
	r.ties.nextRecord()
	if enters, err := r.enters(v); !enters || err != nil {
		return false, err
	}
	list, err := r.stored()
	if err != nil {
		return false, err
	}
	at := sort.Search(len(list), func(i int) bool { return !r.outranks(v, &list[i]) })
	if len(list) < r.n {
		list = slices.Insert(list, at, *v)
	} else {
		at = max(at, 1) // at is 0 only if the order of the stored records has changed.
		copy(list, list[1:at])
		list[at-1] = *v
	}
	r.changed = list
	return true, r.list.Update(list)
}

// stored returns the list without surplus records.
func (r *ranking[T]) stored() ([]T, error) {
	list, err := r.list.Get()
	return list[max(len(list)-r.n, 0):], err
}

// enters reports whether the ranking has room for v, or v outranks its last record.
func (r *ranking[T]) enters(v *T) (bool, error) {
	n, err := r.list.Len()
	if n < r.n || err != nil {
		return true, err
	}
	for r.lowest = range r.list.All() {
		n--
		if n < r.n {
			break
		}
	}
	if err := r.list.Err(); err != nil {
		return false, err
	}
	return r.outranks(v, &r.lowest), nil
}

// storeRankingLength stores n with the state of a RunningTop.
func storeRankingLength(f *entry.Field, n int) {
	f.SetDetail(fmt.Sprint("top ", n), func(detail string) ([]change.Note, error) {
		var stored int
		if _, err := fmt.Sscanf(detail, "top %d", &stored); err != nil {
			return nil, operator.ErrOtherOperator
		}
		return change.RankingLength(stored, n), nil
	})
}
