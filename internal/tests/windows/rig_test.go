//go:build long

package windows

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

const ms = time.Millisecond

// rec is the record of all tests. In an operator with two inputs, the odd ids are the second input.
type rec struct {
	Key     string
	ID, Gap int64
}

func keyOf(r rec) string        { return r.Key }
func gapOf(r rec) time.Duration { return time.Duration(r.Gap) * ms }

// idSet aggregates ids below 256 in a fixed accumulator. It counts them, so that an id that is
// added twice shows.
type idSet struct{}

type idBits struct {
	Bits [4]uint64
	N    int64
}

func (idSet) Init(*idBits) {}
func (idSet) Kind() string { return "id-set" }

func (idSet) Add(a *idBits, r rec) error {
	a.Bits[r.ID/64] |= 1 << (r.ID % 64)
	a.N++
	return nil
}

func (idSet) Merge(a, b *idBits) error {
	for i, bits := range b.Bits {
		a.Bits[i] |= bits
	}
	a.N += b.N
	return nil
}

func (idSet) Result(a *idBits) (ids []int64, ok bool) {
	for id := range int64(256) {
		if a.Bits[id/64]&(1<<(id%64)) != 0 {
			ids = append(ids, id)
		}
	}
	if int64(len(ids)) != a.N {
		ids = append(ids, -a.N)
	}
	return ids, true
}

// idList aggregates ids in a flat accumulator. Merge adopts the other accumulator if it can.
type idList struct{}

func (idList) Init(*[]byte) {}
func (idList) Kind() string { return "id-list" }

func (idList) Add(a *[]byte, r rec) error {
	*a = binary.LittleEndian.AppendUint64(*a, uint64(r.ID))
	return nil
}

func (idList) Merge(a, b *[]byte) error {
	if len(*a) == 0 {
		*a = *b
	} else {
		*a = append(*a, *b...)
	}
	return nil
}

func (idList) Result(a *[]byte) (ids []int64, ok bool) {
	for b := range slices.Chunk(*a, 8) {
		ids = append(ids, int64(binary.LittleEndian.Uint64(b)))
	}
	return ids, true
}

// result formats a result as "key[start,end)[ids]", without the bounds of window.Forever.
func result(key string, w window.Span, ids []int64) string {
	if w == window.Forever() {
		return fmt.Sprintf("%s%v", key, ids)
	}
	return fmt.Sprintf("%s[%d,%d)%v", key, w.Start, w.End, ids)
}

func sortedResult(key string, w window.Span, ids []int64) string {
	return result(key, w, slices.Sorted(slices.Values(ids)))
}

func idsOf(records []rec) (ids []int64) {
	for _, r := range records {
		ids = append(ids, r.ID)
	}
	return ids
}

// operator applies a window operator that emits one result per firing, with the ids in ascending
// order.
type operator func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string]

func aggregateFixed(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
	return stream.Aggregate(stream.KeyBy(in, keyOf), id, w, idSet{}, result, opts...)
}

func aggregateFlat(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
	return stream.Aggregate(stream.KeyBy(in, keyOf), id, w, idList{}, sortedResult, opts...)
}

func apply(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
	return stream.Apply(stream.KeyBy(in, keyOf), id, w, func(key string, w window.Span, records []rec, emit func(string)) error {
		emit(sortedResult(key, w, idsOf(records)))
		return nil
	}, opts...)
}

func connect(in stream.Stream[rec], id string) stream.Connected[stream.Keyed[string, rec], stream.Keyed[string, rec]] {
	side := func(parity int64) stream.Keyed[string, rec] {
		return stream.KeyBy(stream.Filter(in, func(r rec) bool { return r.ID%2 == parity },
			stream.ID(fmt.Sprint(id, "-input-", parity)), stream.Parallelism(1)), keyOf)
	}
	return stream.Connect(side(0), side(1))
}

func coGroup(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
	return stream.CoGroup(connect(in, id), id, w, func(key string, w window.Span, first, second []rec, emit func(string)) error {
		if slices.ContainsFunc(first, func(r rec) bool { return r.ID%2 == 1 }) || slices.ContainsFunc(second, func(r rec) bool { return r.ID%2 == 0 }) {
			return fmt.Errorf("the inputs are mixed up: %v, %v", first, second)
		}
		emit(sortedResult(key, w, idsOf(append(first, second...))))
		return nil
	}, opts...)
}

var operators = []struct {
	name string
	op   operator
}{{"fixed", aggregateFixed}, {"flat", aggregateFlat}, {"apply", apply}, {"co-group", coGroup}}

// rig is a harness whose steps take times in milliseconds.
type rig struct {
	*streamtest.Harness[rec, string]
	t *testing.T
}

func newRig(t *testing.T, op operator, w window.Assigner, opts ...stream.Option) rig {
	t.Helper()
	return newRigWith(t, nil, op, w, opts...)
}

func newRigWith(t *testing.T, with []streamtest.Option, op operator, w window.Assigner, opts ...stream.Option) rig {
	t.Helper()
	return rig{streamtest.New(t, func(in stream.Stream[rec]) stream.Stream[string] { return op(in, "windows", w, opts...) }, with...), t}
}

// eachOperator runs a test for each operator.
func eachOperator(t *testing.T, test func(t *testing.T, op operator)) {
	for _, o := range operators {
		t.Run(o.name, func(t *testing.T) { test(t, o.op) })
	}
}

// push sends a record of the key "k".
func (r rig) push(id, at int64) {
	r.t.Helper()
	r.PushAt(time.UnixMilli(at), rec{Key: "k", ID: id})
}

func (r rig) watermark(at int64) {
	r.t.Helper()
	r.Watermark(time.UnixMilli(at))
}

// expectTimed checks the output, with the event time of each result after an @.
func (r rig) expectTimed(want ...string) {
	r.t.Helper()
	if got := r.takeTimed(); !slices.Equal(got, want) {
		r.t.Errorf("got %q, want %q", got, want)
	}
}

func (r rig) takeTimed() (got []string) {
	for _, o := range r.TakeRecords() {
		if !o.Time.IsZero() {
			o.Value += fmt.Sprint("@", o.Time.UnixMilli())
		}
		got = append(got, o.Value)
	}
	return got
}

func (r rig) expectTimers(domain stream.TimeDomain, want int) {
	r.t.Helper()
	if got := streamtest.Timers(r.Harness, domain, "k"); len(got) != want {
		r.t.Errorf("the timers are %v, want %d", got, want)
	}
}

func expectError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("error %v, want one that contains %q", err, part)
		}
	}
}
