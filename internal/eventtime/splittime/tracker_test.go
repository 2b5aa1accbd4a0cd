package splittime

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// twoSplits returns a tracker of the splits a and b, whose idle timeout is a second.
func twoSplits() *Tracker {
	s := NewTracker(Strategy{Generate: func() Generator { return NewBounded(0) }, Records: erased.Of[int64](), Idle: 1000})
	s.Add("a")
	s.Add("b")
	return s
}

func (s *Tracker) feed(id string, times ...int64) { s.OnBatch(id, erased.SliceOf(times), times, 0) }

// pass lets the clock reach each of the times.
func (s *Tracker) pass(times ...int64) {
	for _, now := range times {
		s.Tick(now, true)
		s.Advance()
	}
}

func wantSaved(t *testing.T, s *Tracker, want ...Split) {
	t.Helper()
	if got := s.Save().Splits; !slices.Equal(got, want) {
		t.Fatalf("got the splits %v, want %v", got, want)
	}
}

func TestIdleClockPauses(t *testing.T) {
	s := twoSplits()
	s.pass(0)
	s.Pause("b")
	s.pass(900)
	s.Tick(10_000, false) // back-pressured
	s.Advance()
	wantSaved(t, s)
	s.pass(10_100)
	wantSaved(t, s, Split{ID: "a", Watermark: None, Idle: true})
	s.Resume("b")
	s.Tick(11_100, true)
	if c := s.Advance(); c != (Change{Switched: true}) || !s.Idle() {
		t.Errorf("both idle: %+v", c)
	}
}

func TestSaveIncludesTheRecordsSinceTheLastAdvance(t *testing.T) {
	s := twoSplits()
	s.Restore(Split{ID: "b", Watermark: 50})
	s.feed("a", 10)
	s.feed("b", 20)
	wantSaved(t, s, Split{ID: "a", Watermark: 9}, Split{ID: "b", Watermark: 50})
}

func TestARestoredIdleSplitHoldsEventTimeUntilItIsKnownToBeEmpty(t *testing.T) {
	for hasBacklog, want := range map[bool]int64{false: 500, true: 199} {
		s := twoSplits()
		var confirmed time.Time
		s.Confirm(func(string) (time.Time, bool) { return confirmed, true })
		s.Restore(Split{ID: "a", Watermark: 100, Idle: true})
		s.Restore(Split{ID: "b", Watermark: 500})
		s.pass(0, 5000)
		if s.Watermark() != 100 {
			t.Fatalf("got the watermark %d before the confirmation", s.Watermark())
		}
		if hasBacklog {
			s.feed("a", 200)
		}
		confirmed = time.Now()
		s.pass(5001, 5002)
		if s.Watermark() != want {
			t.Errorf("backlog %t: got the watermark %d, want %d", hasBacklog, s.Watermark(), want)
		}
	}
}

func TestRestoreAppliesToSplitsThatHaveBecomeIdle(t *testing.T) {
	s := twoSplits()
	s.pass(0, 1000)
	s.Restore(Split{ID: "a", Watermark: 100})
	s.Restore(Split{ID: "b", Watermark: 500})
	s.pass(1001, 2001)
	if s.Watermark() != 500 || !s.Idle() {
		t.Errorf("got the watermark %d, idle %t", s.Watermark(), s.Idle())
	}
}
