package inputtime

import (
	"math/rand/v2"
	"testing"
)

// One combiner gets every watermark at once and recomputes even after a tie. The other gets only the last watermark of
// a steady channel, and only when no channel holds the output any more or another event follows.
func TestSteadyWatermarksMayBePutOff(t *testing.T) {
	const channels = 6
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		var topology Topology
		for edge := range 2 {
			origin, delay := &Origin{ID: edge, Parallelism: channels / 2}, random.Int64N(3)*4
			topology.Edges = append(topology.Edges, []Route{{Origin: origin, MinDelay: delay, MaxDelay: delay}})
			for subtask := range origin.Parallelism {
				topology.Producers = append(topology.Producers, Producer{edge, subtask})
			}
		}
		eager, lazy := NewCombiner(channels, topology), NewCombiner(channels, topology)
		var times [channels]int64
		var waits [channels]bool
		catchUp := func() {
			for i := range waits {
				if waits[i] {
					lazy.Advance(i, times[i])
				}
			}
			clear(waits[:])
		}
		isHeld := func() bool {
			for i := range waits {
				if lazy.Holds(i) && !waits[i] {
					return true
				}
			}
			return false
		}
		for step := range 300 {
			switch i := random.IntN(channels); {
			case random.IntN(12) == 0:
				catchUp()
				isIdle := random.IntN(3) == 0
				eager.SetIdle(i, isIdle)
				lazy.SetIdle(i, isIdle)
			case !eager.ChannelIdle(i):
				times[i] += 1 + random.Int64N(2)
				eager.tied = 0
				eager.Advance(i, times[i])
				waits[i] = lazy.IsSteady(i)
				if !waits[i] {
					catchUp()
					lazy.Advance(i, times[i])
				} else if !isHeld() {
					catchUp()
				}
			}
			if lazy.Watermark() != eager.Watermark() || lazy.Idle() != eager.Idle() {
				t.Fatalf("seed %d, step %d: got %d, want %d", seed, step, lazy.Watermark(), eager.Watermark())
			}
		}
	}
}
