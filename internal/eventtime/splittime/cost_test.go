//go:build long

package splittime_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/watermark"
)

// counted counts the calls to generators.
type counted struct {
	asked *int
	last  int64
}

func (c *counted) OnBatch(_ []click, times []int64) (int, bool) {
	c.last = times[len(times)-1]
	return len(times), false
}

func (c *counted) Current() int64 {
	*c.asked++
	return c.last - 1
}

// The generators of idle splits are not called until records arrive, because there may be thousands
// of splits.
func TestIdleSplitsAreNotPolled(t *testing.T) {
	asked := 0
	s := tracker(t, watermark.Custom(func() watermark.Generator[click] { return &counted{asked: &asked} }, click.EventTime).Idle(time.Second))
	for _, id := range []string{"a", "b", "c"} {
		feed(s, id, 10)
	}
	at := int64(0)
	rounds := func(n int) int {
		asked = 0
		for range n {
			s.Tick(at, true)
			s.Advance()
			at += 500
		}
		return asked
	}
	rounds(5)
	if n := rounds(100); n != 0 || !s.Idle() {
		t.Fatalf("asked %d times, idle %t", n, s.Idle())
	}
	feed(s, "b", 50)
	if s.Idle() || s.Watermark() != 49 {
		t.Errorf("b is back: idle %t, watermark %d", s.Idle(), s.Watermark())
	}
	if n := rounds(2); n != 2 {
		t.Errorf("asked %d times for one split in two rounds", n)
	}
	feed(s, "a", 20) // behind
	if n := rounds(2); n != 3 || s.Watermark() != 49 {
		t.Errorf("asked %d times, want twice for a and once for b, which falls idle then; watermark %d", n, s.Watermark())
	}
	s.Release("b")
	s.Release("a")
	s.Release("c")
	if n := rounds(3); n != 0 {
		t.Errorf("asked %d times without splits", n)
	}
}

func TestOnBatchAllocatesNothing(t *testing.T) {
	strategy := watermark.Bounded(ms, click.EventTime)
	s := tracker(t, strategy)
	vals, times := make([]click, 256), make([]int64, 256)
	s.Add("other")
	n := testing.AllocsPerRun(100, func() {
		strategyOf(strategy).AssignAll(erased.SliceOf(vals), times)
		s.OnBatch("0", vals, times, 0)
		s.Advance()
	})
	if n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkBatch(b *testing.B) {
	strategy := watermark.Bounded(ms, click.EventTime)
	s := newSplits(strategy)
	vals, times := make([]click, 1024), make([]int64, 1024)
	b.ReportAllocs()
	for b.Loop() {
		strategyOf(strategy).AssignAll(erased.SliceOf(vals), times)
		s.OnBatch("0", vals, times, 0)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1024, "ns/record")
}
