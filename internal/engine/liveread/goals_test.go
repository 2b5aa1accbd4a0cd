package liveread

import (
	"math/bits"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/jobcontext"
)

// logEnd is an offset that each of two readers must pass.
type logEnd struct {
	offset int
	passed [2]bool
}

// logReader is one of those readers, and its task. Like a real reader, it records its progress only when it is asked.
type logReader struct {
	jobcontext.Tail
	index, offset     int
	asked             int
	posted, reloading bool
}

func (r *logReader) PostObserve()          { r.posted = true }
func (r *logReader) Reloading(string) bool { return r.reloading }

func (r *logReader) Reached(end any) bool {
	r.asked++
	e := end.(*logEnd)
	e.passed[r.index] = r.offset >= e.offset
	return e.passed[0] && e.passed[1]
}

type goalRig struct {
	queue   *goalQueue
	readers [2]*logReader
}

func newGoalRig() goalRig {
	readers := [2]*logReader{{index: 0}, {index: 1}}
	s := &source{feeds: []*Feed{{task: readers[0]}, {task: readers[1]}}}
	return goalRig{&goalQueue{source: s, reloadable: []string{"orders"}}, readers}
}

// await begins to wait for an offset, which is also the number of its call of End.
func (r goalRig) await(offset int) *goal {
	return r.queue.join(foundEnd{int64(offset), &logEnd{offset: offset}})
}

// settle runs the readers until none has been asked to look again.
func (r goalRig) settle() {
	for r.readers[0].posted || r.readers[1].posted {
		for _, reader := range r.readers {
			if reader.posted {
				reader.posted = false
				r.queue.observe(reader)
			}
		}
	}
}

// poll moves a reader to an offset.
func (r goalRig) poll(reader, offset int) {
	r.readers[reader].offset = offset
	r.queue.observe(r.readers[reader])
	r.settle()
}

func isReached(g *goal) bool {
	select {
	case <-g.reached:
		return true
	default:
		return false
	}
}

func TestGoalIsReachedExactlyWhenAllReadersHavePassedIt(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		r, waiting, newest := newGoalRig(), map[int]*goal{}, 0
		for range 60 {
			for range random.IntN(30) {
				newest++
				waiting[newest] = r.await(newest)
			}
			if offset := random.IntN(newest + 1); waiting[offset] != nil { // A caller gives up.
				r.queue.leave(waiting[offset])
				delete(waiting, offset)
			}
			reader := random.IntN(2)
			r.poll(reader, min(newest, r.readers[reader].offset+random.IntN(50)))
			passed := min(r.readers[0].offset, r.readers[1].offset)
			for offset, g := range waiting {
				if got, want := isReached(g), offset <= passed; got != want {
					t.Fatalf("seed %d: with both readers at %d, offset %d is reached: %t", seed, passed, offset, got)
				}
			}
		}
	}
}

func TestCallersOfOneEndShareAGoalUntilTheLastLeaves(t *testing.T) {
	r := newGoalRig()
	first, second := r.await(1), r.await(1)
	r.queue.leave(first)
	if first != second || len(r.queue.goals) != 1 {
		t.Fatalf("the second caller waits for one of %d goals", len(r.queue.goals))
	}
	r.queue.leave(second)
	if len(r.queue.goals) != 0 {
		t.Error("a goal without callers remains")
	}
}

func TestGoalWaitsForAReload(t *testing.T) {
	r := newGoalRig()
	g := r.await(1)
	r.readers[0].reloading, r.readers[1].reloading = true, true
	r.poll(0, 1)
	r.poll(1, 1)
	if isReached(g) {
		t.Fatal("the goal is reached during the reload")
	}
	r.readers[0].reloading = false
	r.poll(0, 1)
	if !isReached(g) {
		t.Error("the goal is not reached after the reload")
	}
}

// Each call has its own end, and the source stands still until all calls wait.
func TestSourceThatLagsChecksFewOfItsGoals(t *testing.T) {
	const calls = 10_000
	r := newGoalRig()
	var last *goal
	for i := range calls {
		last = r.await(i + 1)
		r.settle()
	}
	r.poll(0, calls)
	r.poll(1, calls)
	if each := r.readers[0].asked / calls; !isReached(last) || each > 4*bits.Len(calls) {
		t.Errorf("a reader has checked %d ends for each call; the last is reached: %t", each, isReached(last))
	}
}
