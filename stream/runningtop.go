package stream

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"sort"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/tiebreak"
	"github.com/weirstream/weir/state"
)

// RunningTop keeps the n records with the greatest scores for each key. Whenever a record enters
// that ranking, it calls emit with the key and the ranking, greatest score first, and emits the
// returned value with the event time of the record. emit may keep the slice. All subtasks share
// score and emit. Ties and NaN scores are treated as in agg.Top.
//
// Every record is ranked separately; a record does not replace an earlier record about the same
// item. In batch mode the operator emits only the final ranking of each key, when the input ends,
// with the greatest event time of the records that entered it.
//
// T is any type that state.ListIn can store; see RecordCodec and MigrateRecords. The state is n
// records per key, and grows with the number of keys unless you pass TimeToLive. n must be at least
// 1, and may change at a restore. Use another id if the meaning of the score changes.
func RunningTop[K comparable, T any, S cmp.Ordered, Out any](s Keyed[K, T], id string, n int, score func(T) S,
	emit func(key K, top []T) Out, opts ...Option) Stream[Out] {
	spec := runningTopSpec[K, T, Out]{n: n, emit: emit}
	if score != nil {
		spec.compare = func(a, b T) int { return cmp.Compare(score(a), score(b)) }
	}
	if k := reflect.TypeFor[S]().Kind(); k == reflect.Float32 || k == reflect.Float64 {
		spec.skip = func(v T) bool { x := score(v); return x != x }
	}
	return spec.addTo(s, id, opts)
}

// RunningTopFunc is like RunningTop, but keeps the n greatest records according to compare, which
// returns a result as cmp.Compare does.
func RunningTopFunc[K comparable, T, Out any](s Keyed[K, T], id string, n int, compare func(a, b T) int,
	emit func(key K, top []T) Out, opts ...Option) Stream[Out] {
	return runningTopSpec[K, T, Out]{n: n, compare: compare, emit: emit}.addTo(s, id, opts)
}

// runningTopSpec is the declaration of a RunningTop. All subtasks share it.
type runningTopSpec[K comparable, T, Out any] struct {
	n       int
	compare func(a, b T) int
	// skip reports whether a record's score is NaN. It is nil if no score can be.
	skip func(T) bool
	ties tiebreak.Order
	emit func(K, []T) Out
}

func (spec runningTopSpec[K, T, Out]) addTo(s Keyed[K, T], id string, opts []Option) Stream[Out] {
	j := s.stream.job
	set := applyWithoutWindows(j, runningNode(id, "running-top", keyedEdges(s)), opts)
	checkRunningTop(j, set, spec.n, spec.compare != nil, spec.emit != nil)
	stored := set.recordOptions(reflect.TypeFor[T]())
	set.Failures.Checks[0] = func(v *T) error { // The first record of a key is stored without a comparison.
		spec.compare(*v, *v)
		return nil
	}
	checkStorable[T](set, 0)
	spec.ties = tiebreak.Of(reflect.TypeFor[T]())
	return addRunning(j, set, func(e *runningEnv) runningFold[K, T, Out] {
		list := state.ListIn[T](e.registry, "ranking", slices.Concat(stored, e.ttl)...)
		storeRankingLength(e.registry.Fields()[0], spec.n)
		return &runningTopFold[K, T, Out]{spec: spec, list: list, skipped: &e.skipped}
	})
}

func checkRunningTop(j *Job, set *settings, n int, ordered, emits bool) {
	set.Options["n"] = fmt.Sprint(n)
	if n < 1 {
		j.failf(set.Site, "operator %q: top %d: it must be at least 1", set.Node.ID, n)
	}
	if !ordered {
		j.failf(set.Site, "operator %q: the function that ranks the records is nil", set.Node.ID)
	}
	if !emits {
		j.failf(set.Site, "operator %q: emit is nil", set.Node.ID)
	}
}

// runningTopFold is the runningFold of RunningTop.
type runningTopFold[K comparable, T, Out any] struct {
	spec runningTopSpec[K, T, Out]
	// list holds the ranking with the lowest rank first, so that a record that does not enter the
	// ranking is compared with one stored record. After a restore has lowered n, the list can begin
	// with surplus records until it next changes.
	list    state.List[T]
	skipped *int64
	// lowest is the last record of the ranking. It is a field so that it is not allocated for each record.
	lowest T
	// ranking is the list after the last add that changed it.
	ranking []T
}

// outranks reports whether a comes before b in a result.
func (r *runningTopFold[K, T, Out]) outranks(a, b *T) bool {
	if c := r.spec.compare(*a, *b); c != 0 {
		return c > 0
	}
	return r.spec.ties(unsafe.Pointer(a), unsafe.Pointer(b)) < 0
}

func (r *runningTopFold[K, T, Out]) Add(v *T) (bool, error) {
	if r.spec.skip != nil && r.spec.skip(*v) {
		*r.skipped++
		return false, nil
	}
	if enters, err := r.enters(v); !enters || err != nil {
		return false, err
	}
	ranking, err := r.stored()
	if err != nil {
		return false, err
	}
	at := sort.Search(len(ranking), func(i int) bool { return !r.outranks(v, &ranking[i]) })
	if len(ranking) < r.spec.n {
		ranking = slices.Insert(ranking, at, *v)
	} else {
		at = max(at, 1) // at is 0 only if the order of the stored records has changed.
		copy(ranking, ranking[1:at])
		ranking[at-1] = *v
	}
	r.ranking = ranking
	return true, r.list.Update(ranking)
}

// stored returns the list without surplus records.
func (r *runningTopFold[K, T, Out]) stored() ([]T, error) {
	list, err := r.list.Get()
	return list[max(len(list)-r.spec.n, 0):], err
}

// enters reports whether the ranking has room for v, or v outranks its last record.
func (r *runningTopFold[K, T, Out]) enters(v *T) (bool, error) {
	n, err := r.list.Len()
	if n < r.spec.n || err != nil {
		return true, err
	}
	for r.lowest = range r.list.All() {
		if n--; n < r.spec.n {
			break
		}
	}
	if err := r.list.Err(); err != nil {
		return false, err
	}
	return r.outranks(v, &r.lowest), nil
}

func (r *runningTopFold[K, T, Out]) Result(key K, out *Out, added bool) (ok bool, err error) {
	top := r.ranking
	if r.ranking = nil; !added {
		if top, err = r.stored(); err != nil || len(top) == 0 {
			return false, err
		}
	}
	slices.Reverse(top)
	*out = r.spec.emit(key, top)
	return true, nil
}
