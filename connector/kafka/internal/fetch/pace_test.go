package fetch

import (
	"testing"
	"time"
)

func TestPaceFollowsTheLink(t *testing.T) {
	const timeout = 10500 * time.Millisecond
	p, now := newPace(500*time.Millisecond, 10*time.Second), time.Unix(0, 0)
	for _, step := range []struct {
		name                string
		rate, fetches, want int64
	}{
		{"a fast link", 1e9, 3, defaultFetchBytes},
		{"a timeout", 1e6, 1, 2_500_000},
		{"a steady link", 1e6, 10, 2_500_000},
		{"an outage", 1, 1, minPace},
		{"a recovery", 1e9, 4, defaultFetchBytes},
	} {
		for range step.fetches {
			took := min(time.Duration(p.limit(1)*1e9/step.rate), timeout)
			p.read(1, step.rate*took.Microseconds()/1e6, took, took < timeout, now)
		}
		if got := p.limit(1); got != step.want {
			t.Errorf("after %s the limit is %d, want %d", step.name, got, step.want)
		}
	}
}

func TestOnlyStrainedBrokersLowerTheCommonPace(t *testing.T) {
	p, now := newPace(500*time.Millisecond, 10*time.Second), time.Unix(0, 0)
	want := func(limit int64, strained bool) {
		t.Helper()
		if l, s := p.common(now); l != limit || s != strained {
			t.Errorf("got %d and %t, want %d and %t", l, s, limit, strained)
		}
	}
	p.read(1, 1e6, time.Millisecond, true, now)
	p.read(1, 50, 500*time.Millisecond, true, now)
	p.read(2, 0, 10*time.Second, false, now)
	want(8e6, false)
	p.throttled(1, 3*time.Second, now)
	p.read(1, 2e6, time.Millisecond, true, now)
	want(2e6, true)
	p.read(3, 400_000, 10*time.Second, false, now)
	want(100_000, true)
	now = now.Add(time.Minute)
	p.read(1, 2e6, time.Millisecond, true, now)
	want(16e6, false)
}
