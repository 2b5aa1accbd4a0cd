package splittime_test

import (
	"testing"

	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/watermark"
)

func want(t *testing.T, what string, c *splittime.Combiner, mark int64, idle bool) {
	t.Helper()
	if c.Watermark() != mark || c.Idle() != idle {
		t.Errorf("%s: watermark %d, idle %v; want %d, %v", what, c.Watermark(), c.Idle(), mark, idle)
	}
}

func TestMinimumOverChannels(t *testing.T) {
	c := splittime.NewCombiner(2)
	if ch := c.Advance(0, 10); ch != (splittime.Change{}) {
		t.Errorf("one of two channels has a watermark: %+v", ch)
	}
	want(t, "one of two", c, watermark.None, false)
	if ch := c.Advance(1, 7); ch != (splittime.Change{Advanced: true}) {
		t.Errorf("%+v", ch)
	}
	if ch := c.Advance(1, 5); ch != (splittime.Change{}) {
		t.Errorf("a watermark that falls: %+v", ch)
	}
	want(t, "both", c, 7, false)
}

func TestM06FinishedAndIdle(t *testing.T) {
	for _, finishFirst := range []bool{true, false} {
		c := splittime.NewCombiner(2)
		c.Advance(0, 0)
		if finishFirst {
			c.Ended(0)
		}
		c.Advance(1, 20)
		c.SetIdle(1)
		if !finishFirst {
			want(t, "B idle", c, 0, false)
			c.Ended(0)
		}
		want(t, "A ended, B idle", c, 20, true)
		if ch := c.SetActive(1); ch != (splittime.Change{Switched: true}) {
			t.Errorf("B returns: %+v", ch)
		}
		want(t, "B active", c, 20, false)
		c.Advance(1, 30)
		want(t, "B at 30", c, 30, false)
		if ch := c.Ended(1); ch != (splittime.Change{Advanced: true}) {
			t.Errorf("B ended: %+v", ch)
		}
		want(t, "all ended", c, watermark.End, false)
	}
}

func TestM06MaximumWatermarkIsEnd(t *testing.T) {
	c := splittime.NewCombiner(2)
	c.Advance(1, 20)
	c.SetIdle(1)
	c.Advance(0, watermark.End)
	want(t, "A at its end, B idle", c, 20, true)
}

func TestM07IdleThenEnd(t *testing.T) {
	c := splittime.NewCombiner(1)
	c.Advance(0, 1)
	c.SetIdle(0)
	want(t, "idle", c, 1, true)
	if ch := c.Ended(0); ch != (splittime.Change{Advanced: true, Switched: true}) {
		t.Errorf("%+v", ch)
	}
	want(t, "ended", c, watermark.End, false)
}

func TestM09IdleChannelComesBackBehind(t *testing.T) {
	c := splittime.NewCombiner(2)
	c.SetIdle(1)
	c.Advance(0, 10)
	want(t, "A at 10", c, 10, false)
	c.SetActive(1)
	c.Advance(1, 3)
	want(t, "B at 3", c, 10, false)
	c.Advance(0, 15)
	want(t, "A at 15", c, 15, false)
	c.Advance(1, 12)
	want(t, "B at 12", c, 15, false)
	c.Advance(1, 16)
	want(t, "B at 16", c, 15, false)
	c.Advance(0, 20)
	want(t, "A at 20, B counts again", c, 16, false)
}

func TestM14UnionWithItself(t *testing.T) {
	c := splittime.NewCombiner(2)
	c.Advance(0, 9)
	want(t, "first edge", c, watermark.None, false)
	c.Advance(1, 9)
	want(t, "both edges", c, 9, false)
	c.Ended(0)
	c.Ended(1)
	want(t, "ended", c, watermark.End, false)
}

func TestM15OneSourceEnded(t *testing.T) {
	c := splittime.NewCombiner(2)
	c.Advance(0, 0)
	c.Ended(0)
	if ch := c.Advance(1, 11); !ch.Advanced {
		t.Error("an ended source holds time")
	}
	want(t, "S2 at 11", c, 11, false)
}

func TestAllIdleFlushesTheFurthest(t *testing.T) {
	c := splittime.NewCombiner(2)
	c.Advance(0, 10)
	c.Advance(1, 20)
	c.SetIdle(1)
	if ch := c.SetIdle(0); ch != (splittime.Change{Advanced: true, Switched: true}) {
		t.Errorf("the channel that held back event time becomes idle last: %+v", ch)
	}
	want(t, "all idle", c, 20, true)

	c = splittime.NewCombiner(2)
	c.Advance(0, 10)
	c.Advance(1, 20)
	c.SetIdle(0)
	c.SetIdle(1)
	want(t, "the furthest is the last to idle", c, 20, true)
}

// The last channel to become idle had not caught up, so it was not holding back event time.
func TestLaggingChannelDoesNotFlushWhenIdle(t *testing.T) {
	c := splittime.NewCombiner(3)
	c.Advance(0, 10)
	c.SetIdle(1)
	c.Advance(2, 20)
	c.SetIdle(2)
	c.SetActive(1)
	c.Advance(1, 3)
	c.SetIdle(0)
	want(t, "only the one behind is active", c, 10, false)
	c.SetIdle(1)
	want(t, "all idle", c, 10, true)
}
