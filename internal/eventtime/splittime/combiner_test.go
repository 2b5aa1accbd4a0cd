//go:build long

package splittime

import (
	"math/rand/v2"
	"testing"
)

func TestCombinerProperties(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		c := NewCombiner(1 + r.IntN(4))
		ended := map[int]bool{}
		for range 200 {
			before, idleBefore := c.Watermark(), c.Idle()
			i := r.IntN(len(c.channels))
			var ch Change
			switch r.IntN(8) {
			case 0:
				ch = c.SetIdle(i)
			case 1, 2:
				ch = c.SetActive(i)
			case 3:
				if r.IntN(20) == 0 {
					ch, ended[i] = c.Ended(i), true
				}
			default:
				ch = c.Advance(i, r.Int64N(1000))
			}
			if c.Watermark() < before {
				t.Fatalf("seed %d: watermark fell from %d to %d", seed, before, c.Watermark())
			}
			if ch != (Change{c.Watermark() > before, c.Idle() != idleBefore}) {
				t.Fatalf("seed %d: change %+v for %d,%v -> %d,%v", seed, ch, before, idleBefore, c.Watermark(), c.Idle())
			}
			if (c.Watermark() == End) != (len(ended) == len(c.channels)) {
				t.Fatalf("seed %d: watermark %d with %d of %d channels ended", seed, c.Watermark(), len(ended), len(c.channels))
			}
			for _, ch := range c.channels {
				if ch.state == active && !ch.behind && ch.watermark < c.output && c.output != End {
					t.Fatalf("seed %d: output %d is beyond the active channel %+v", seed, c.output, ch)
				}
			}
		}
	}
}
