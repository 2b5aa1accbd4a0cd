package stream_test

import (
	"encoding/binary"
	"math/big"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var failedText = stream.NewTag[stream.Failure[string]]("failed")

func wantOneFailure(t *testing.T, out *streamtest.Output[stream.Failure[string]], record string) {
	t.Helper()
	if got := out.Take(); len(got) != 1 || got[0].Record != record {
		t.Errorf("got the failures %v, want one for %q", got, record)
	}
}

func TestPanicOfALibraryFunctionInAMapIsABadRecord(t *testing.T) {
	h := streamtest.New(t, func(in stream.Stream[string]) stream.Stream[netip.Addr] {
		return stream.Map(in, netip.MustParseAddr, stream.FailuresTo(failedText))
	})
	failures := streamtest.Side(h, failedText)
	h.Push("bad", "192.0.2.1")
	h.Expect(netip.MustParseAddr("192.0.2.1"))
	wantOneFailure(t, failures, "bad")
}

// wantSumsWithout checks that a sum diverts the second of three records, and that the others have the values 1 and 2.
func wantSumsWithout[T any, N int64 | uint32](t *testing.T, value func(T) N, records ...T) {
	t.Helper()
	failed := stream.NewTag[stream.Failure[T]]("failed")
	h := streamtest.New(t, func(in stream.Stream[T]) stream.Stream[int64] {
		keyed := stream.KeyBy(in, func(T) int { return 0 })
		return stream.RunningAggregate(keyed, "sum", agg.Sum(value), func(_ int, sum int64) int64 { return sum }, stream.FailuresTo(failed))
	})
	failures := streamtest.Side(h, failed)
	h.Push(records...)
	h.Expect(1, 3)
	if got := failures.Take(); len(got) != 1 {
		t.Errorf("got the failures %v, want one", got)
	}
}

func TestPanicOfALibraryFunctionIsSetAside(t *testing.T) {
	wantSumsWithout(t, (*big.Int).Int64, big.NewInt(1), nil, big.NewInt(2))
	wantSumsWithout(t, slices.Max[[]int64], []int64{1}, []int64{}, []int64{2})
	wantSumsWithout(t, binary.BigEndian.Uint32, []byte{3: 1}, []byte{1}, []byte{3: 2})
}

func TestPanicForAnEmptyStepOfAPatternIsABadRecord(t *testing.T) {
	is := func(letter string) func(string) bool {
		return func(s string) bool { return strings.HasPrefix(s, letter) }
	}
	p := pattern.Begin("a", is("a")).Next("b", is("b")).Optional().Next("c", is("c")).
		Where(func(_ string, earlier pattern.Captures[string]) bool { return earlier.First("b") != "" })
	h := streamtest.New(t, func(in stream.Stream[string]) stream.Stream[string] {
		first := func(_ int, m pattern.Match[string]) string { return m.First("c") }
		return stream.Match(stream.KeyBy(in, func(string) int { return 0 }), "match", p, first, stream.FailuresTo(failedText))
	})
	failures := streamtest.Side(h, failedText)
	h.PushAt(time.UnixMilli(1), "a1", "c2", "a3", "b4", "c5")
	h.End()
	h.Expect("c5")
	wantOneFailure(t, failures, "c2")
}
