package inputtime

import "testing"

// rig drives a combiner whose sources have one subtask each.
type rig struct {
	*testing.T
	*Combiner
	// delivered counts the notices by channel and source.
	delivered map[[2]int]int64
}

const sourceA, sourceB, sourceC = 0, 1, 2

func via(source int, delay int64) Route {
	return Route{Origin: &Origin{ID: source, Parallelism: 1}, Shuffled: true, MinDelay: delay, MaxDelay: delay}
}

// newRig takes the edge of each channel, and the routes of each edge.
func newRig(t *testing.T, edgeOf []int, edges ...[]Route) rig {
	top := Topology{Edges: edges}
	for _, e := range edgeOf {
		top.Producers = append(top.Producers, Producer{Edge: e})
	}
	return rig{t, NewCombiner(len(edgeOf), top), map[[2]int]int64{}}
}

func (r rig) notify(ch int, event Event, sources []int) {
	for _, source := range sources {
		key := [2]int{ch, source}
		r.delivered[key]++
		r.Notify(ch, []Notice{{Origin: source, Seq: r.delivered[key], Event: event}}, nil)
	}
}

func (r rig) sleep(ch int, watermark int64, sources ...int) {
	r.Advance(ch, watermark)
	r.notify(ch, Slept, sources)
	r.SetIdle(ch, true)
}

func (r rig) wake(ch int, watermark int64, sources ...int) {
	r.SetIdle(ch, false)
	r.notify(ch, Woke, sources)
	r.Advance(ch, watermark)
}

func (r rig) want(watermark int64) {
	r.Helper()
	if r.Watermark() != watermark {
		r.Fatalf("got the watermark %d, want %d", r.Watermark(), watermark)
	}
}

func TestSlowPathHoldsEvenIfTheFastOneIsIdleAgain(t *testing.T) {
	r := newRig(t, []int{0, 1}, []Route{via(sourceA, 0), via(sourceB, 0)}, []Route{via(sourceA, 0)})
	r.sleep(0, 100, sourceA, sourceB)
	r.sleep(1, 100, sourceA)
	r.wake(0, 200, sourceA)
	r.sleep(0, 200, sourceA)
	r.want(100)
	r.wake(1, 150, sourceA)
	r.want(150)
	r.sleep(1, 200, sourceA)
	r.wake(0, 300, sourceB)
	r.want(300)
}

func TestSubtasksBehindAShuffleCatchUpTogether(t *testing.T) {
	r := newRig(t, []int{0, 0, 1}, []Route{via(sourceA, 0)}, []Route{via(sourceB, 0)})
	r.sleep(0, 100, sourceA)
	r.sleep(1, 100, sourceA)
	r.Advance(2, 500)
	r.wake(0, 200, sourceA)
	r.Advance(2, 600)
	r.want(600) // Old records hold nothing back.
	r.Advance(0, 900)
	r.Advance(2, 800)
	r.want(600)
	r.wake(1, 700, sourceA)
	r.want(700)
}

func TestOldRecordsAreIgnoredBehindAnOperatorWithAFreshSource(t *testing.T) {
	r := newRig(t, []int{0, 1, 2},
		[]Route{via(sourceA, 0)}, []Route{via(sourceA, 0), via(sourceC, 0)}, []Route{via(sourceB, 0)})
	r.sleep(0, 100, sourceA)
	r.sleep(1, 100, sourceA, sourceC)
	r.sleep(2, 500, sourceB)
	r.wake(1, 110, sourceC, sourceA)
	r.wake(0, 600, sourceA)
	r.want(600)
}

func TestDelayCountsWhileIdleAndAfterwards(t *testing.T) {
	r := newRig(t, []int{0, 1}, []Route{via(sourceA, 900)}, []Route{via(sourceB, 0)})
	r.sleep(0, 100, sourceA)
	r.sleep(1, 1005, sourceB)
	r.want(100)
	r.wake(1, 1300, sourceB)
	r.want(1300) // The other source has moved on.
	r.Advance(1, 5000)
	r.want(5000)
	r.wake(0, 4100, sourceA)
	r.Advance(1, 6000)
	r.want(5000)
	r.Advance(0, 5100)
	r.want(5100)
}

func TestBranchThatPausesWithItsSourceHoldsForAtMostTwiceItsDelay(t *testing.T) {
	for source, want := range map[int64]int64{112: 100, 120: 100, 121: 111} {
		r := newRig(t, []int{0, 1}, []Route{via(sourceA, 10)}, []Route{via(sourceA, 0)})
		r.sleep(0, 100, sourceA)
		r.sleep(1, source, sourceA)
		r.want(want)
	}
}

func TestSourceWithALargerBoundCatchesUp(t *testing.T) {
	slow := via(sourceA, 0)
	slow.Bound = 600
	r := newRig(t, []int{0, 1}, []Route{slow}, []Route{via(sourceB, 0)})
	r.sleep(0, 400, sourceA)
	r.Advance(1, 1100)
	r.want(1100)
	r.wake(0, 500, sourceA)
	r.Advance(1, 1200)
	r.want(1100)
}

func TestAwaitedEdgeHoldsUntilTheWaitEnds(t *testing.T) {
	r := newRig(t, []int{0, 1}, []Route{via(sourceA, 0)}, []Route{via(sourceB, 0)})
	r.sleep(0, 100, sourceA)
	r.sleep(1, 100, sourceB)
	r.AwaitEdges(true)
	r.wake(0, 200, sourceA)
	r.want(100)
	r.AwaitEdges(false)
	r.want(200)
	r.Advance(0, end)
	r.want(200)
	r.Advance(1, end)
	r.want(end)
}
