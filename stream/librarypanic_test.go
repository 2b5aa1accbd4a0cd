package stream_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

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
