//go:build long

package state

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
)

// exposing is an aggregator whose result is a view of its accumulator.
type exposing[Acc any] struct {
	add  func(acc *Acc, in []byte)
	view func(acc *Acc) []byte
}

func (exposing[Acc]) Init(*Acc)                        {}
func (e exposing[Acc]) Add(acc *Acc, in []byte) error  { e.add(acc, in); return nil }
func (exposing[Acc]) Merge(_, _ *Acc) error            { return nil }
func (e exposing[Acc]) Result(acc *Acc) ([]byte, bool) { return e.view(acc), true }
func (exposing[Acc]) Kind() string                     { return "exposing" }

// resultIsDetached checks that a result and the state do not change each other.
// Each record of size bytes must replace the result.
func resultIsDetached[Acc, Out any](t *testing.T, size int, a agg.Aggregator[[]byte, Acc, Out], bytesOf func(Out) []byte) {
	t.Helper()
	s, h := newStore(t, 1, func(r *Registry) Aggregating[[]byte, Acc, Out] { return AggregatingIn(r, "a", a) })
	s.seek(0)
	get := func() []byte {
		out, _, err := h.Get()
		ok(t, err)
		return bytesOf(out)
	}
	first, second := strings.Repeat("a", size), strings.Repeat("b", size)
	ok(t, h.Add([]byte(first)))
	clear(get())
	kept := get()
	equals(t, "state after its result was changed", string(kept), first)
	ok(t, h.Add([]byte(second)))
	equals(t, "new result", string(get()), second)
	equals(t, "result after the state was changed", string(kept), first)
}

func viewCodec() codec.Codec[[]byte] { return codec.Bytes().(codec.Viewer[[]byte]).View() }

func TestAggregatingResultSharesNoMemoryWithTheState(t *testing.T) {
	t.Parallel()
	whole := func(b []byte) []byte { return b }
	flat := exposing[[]byte]{func(acc *[]byte, in []byte) { *acc = append((*acc)[:0], in...) }, func(acc *[]byte) []byte { return *acc }}
	small := exposing[[8]byte]{func(acc *[8]byte, in []byte) { copy(acc[:], in) }, func(acc *[8]byte) []byte { return acc[:] }}
	large := exposing[[100]byte]{func(acc *[100]byte, in []byte) { copy(acc[:], in) }, func(acc *[100]byte) []byte { return acc[:] }}
	resultIsDetached(t, 8, flat, whole)
	resultIsDetached(t, 100, flat, whole)
	resultIsDetached(t, 8, small, whole)
	resultIsDetached(t, 100, large, whole)
	resultIsDetached(t, 8, agg.Pair(small, flat), func(b agg.Both[[]byte, []byte]) []byte { return b.First })
	resultIsDetached(t, 8, agg.Pair(small, flat), func(b agg.Both[[]byte, []byte]) []byte { return b.Second })
}

func TestReduceFunctionMayKeepItsArguments(t *testing.T) {
	t.Parallel()
	var kept []byte
	s, h := newStore(t, 1, func(r *Registry) Aggregating[[]byte, []byte, []byte] {
		return AggregatingIn(r, "a", agg.ReduceEncoded(func(a, b []byte) []byte { kept = a; return b }, viewCodec()))
	})
	s.seek(0)
	ok(t, h.Add([]byte("old")))
	ok(t, h.Add([]byte("new")))
	equals(t, "argument", string(kept), "old")
}

func TestCodecThatDecodesInPlaceGetsNoStateMemory(t *testing.T) {
	t.Parallel()
	type handles struct {
		value Value[[]byte]
		m     Map[string, int]
	}
	s, h := newStore(t, 1, func(r *Registry) handles {
		keys := codec.Codec[string](codec.String().(codec.Viewer[string]).View())
		return handles{ValueIn[[]byte](r, "value", Codec(viewCodec())), MapIn[string, int](r, "map", KeyCodec(keys))}
	})
	s.seek(0)
	ok(t, h.value.Set([]byte("old")))
	ok(t, h.m.Put("old", 1))
	value, err := h.value.Get()
	ok(t, err)
	keys := slices.Collect(h.m.Keys())
	ok(t, h.value.Set([]byte("new")))
	ok(t, h.m.Clear())
	ok(t, h.m.Put("new", 1))
	equals(t, "value", string(value), "old")
	equals(t, "keys", keys, []string{"old"})
}

// latest has a fixed-size accumulator and a result that holds a pointer.
type latest struct{}

func (latest) Init(*int64)                         {}
func (latest) Add(acc *int64, in int64) error      { *acc = in; return nil }
func (latest) Merge(_, _ *int64) error             { return nil }
func (latest) Result(acc *int64) (time.Time, bool) { return time.Unix(*acc, 0), true }
func (latest) Kind() string                        { return "latest" }

func TestFixedSizeAccumulatorIsNotCopiedWithoutNeed(t *testing.T) {
	s, h := newStore(t, 1, func(r *Registry) Aggregating[int64, int64, time.Time] { return AggregatingIn(r, "a", latest{}) })
	s.seek(0)
	allocs := testing.AllocsPerRun(100, func() {
		ok(t, h.Add(5))
		if at, _, err := h.Get(); err != nil || at.Unix() != 5 {
			t.Fatalf("result %v, error %v", at, err)
		}
	})
	equals(t, "allocations", allocs, 0.0)
}
