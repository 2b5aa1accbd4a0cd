//go:build long

package watermark_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/watermark"
)

func TestIdleClockPauses(t *testing.T) {
	s := tracker(t, watermark.Monotonous(click.EventTime).Idle(time.Second))
	s.Add("a")
	s.Add("b")
	s.Tick(0, true)
	s.Pause("b")
	s.Tick(900, true)
	s.Tick(10_000, false) // back-pressured
	if s.Advance(); !s.ChannelActive(1) || !s.ChannelActive(2) {
		t.Fatal("idle while back-pressured")
	}
	s.Tick(10_100, true)
	s.Advance()
	if !s.ChannelIdle(1) || !s.ChannelActive(2) {
		t.Fatal("a was free to emit for a second, b was paused")
	}
	s.Resume("b")
	s.Tick(11_100, true)
	if c := s.Advance(); c != (watermark.Change{Switched: true}) || !s.Idle() {
		t.Errorf("both idle: %+v", c)
	}
}

// counted counts the calls to generators.
type counted struct {
	watermark.Generator[click]
	asked *int
}

func (c *counted) Current() int64 {
	*c.asked++
	return c.Generator.Current()
}

// The generators of idle splits are not called until records arrive, because there may be thousands
// of splits.
func TestIdleSplitsAreNotPolled(t *testing.T) {
	asked := 0
	s := tracker(t, watermark.Custom(func() watermark.Generator[click] { return &counted{watermark.NewBounded[click](), &asked} }, click.EventTime).Idle(time.Second))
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
	if n := rounds(3); n != 0 || s.BusySplits() != 0 {
		t.Errorf("asked %d times without splits, %d of which are busy", n, s.BusySplits())
	}
}

func TestOnBatchAllocatesNothing(t *testing.T) {
	s := tracker(t, watermark.Bounded(ms, click.EventTime))
	vals, times := make([]click, 256), make([]int64, 256)
	s.Add("other")
	n := testing.AllocsPerRun(100, func() {
		s.Strategy().AssignAll(vals, times)
		s.OnBatch("0", vals, times, 0)
		s.Advance()
	})
	if n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkBatch(b *testing.B) {
	s := watermark.NewSplits(watermark.Bounded(ms, click.EventTime))
	vals, times := make([]click, 1024), make([]int64, 1024)
	b.ReportAllocs()
	for b.Loop() {
		s.Strategy().AssignAll(vals, times)
		s.OnBatch("0", vals, times, 0)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1024, "ns/record")
}
