package liveread

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/jobcontext"
)

// goalQueue holds the ends of one source for which the calls of Sync on one table wait. It is safe for concurrent use.
type goalQueue struct {
	source *source
	// reloadable holds the tables of the source whose reloads must also end.
	reloadable []string

	mu sync.Mutex
	// goals is in the order of the calls of End. size is its length, for readers that do not hold mu.
	goals []*goal
	size  atomic.Int64
}

// goal is an end for which calls of Sync wait.
type goal struct {
	foundEnd
	reached chan struct{}
	// callers is guarded by goalQueue.mu.
	callers int
}

// join returns the goal of an end. The caller must call leave.
func (q *goalQueue) join(end foundEnd) *goal {
	q.mu.Lock()
	defer q.mu.Unlock()
	i, found := q.searchLocked(end.call)
	if !found {
		q.setLocked(slices.Insert(q.goals, i, &goal{foundEnd: end, reached: make(chan struct{})}))
	}
	q.goals[i].callers++
	return q.goals[i]
}

// leave removes a goal when its last caller has given up.
func (q *goalQueue) leave(g *goal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	g.callers--
	if i, found := q.searchLocked(g.call); found && q.goals[i].callers == 0 {
		q.setLocked(slices.Delete(q.goals, i, i+1))
	}
}

// release ends the wait for a goal and for all earlier ones. An end that was found later includes what they include.
func (q *goalQueue) release(last *goal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, _ := q.searchLocked(last.call + 1)
	for _, g := range q.goals[:n] {
		close(g.reached)
	}
	clear(q.goals[:n])
	q.setLocked(q.goals[n:])
}

func (q *goalQueue) searchLocked(call int64) (index int, found bool) {
	return slices.BinarySearchFunc(q.goals, call, func(g *goal, call int64) int { return cmp.Compare(g.call, call) })
}

// setLocked replaces the goals. That changes the sample, and an end is reached only after every reader has recorded
// its progress there, so the readers must look again.
func (q *goalQueue) setLocked(goals []*goal) {
	q.goals = goals
	q.size.Store(int64(len(goals)))
	if len(goals) == 0 {
		return
	}
	for _, f := range q.source.feeds {
		f.task.PostObserve()
	}
}

// sample returns the goals that the readers check after a poll: the oldest few, then ever fewer, and the newest. To
// check all of them would slow down a source that lags behind thousands of calls, and so make it lag further.
func (q *goalQueue) sample() (goals []*goal) {
	// Each step skips this share of the goals before it, so a sample of 10,000 goals has about 40.
	const skipShare = 4
	q.mu.Lock()
	defer q.mu.Unlock()
	newest := len(q.goals) - 1
	if newest < 0 {
		return nil
	}
	for i := 0; i < newest; i += 1 + i/skipShare {
		goals = append(goals, q.goals[i])
	}
	return append(goals, q.goals[newest])
}

// observe lets a reader record its progress, and releases the goals that the source has reached.
func (q *goalQueue) observe(tail jobcontext.Tail) {
	if q.size.Load() == 0 {
		return
	}
	for _, g := range slices.Backward(q.sample()) {
		if !tail.Reached(g.end) {
			continue
		}
		if !slices.ContainsFunc(q.reloadable, tail.Reloading) {
			q.release(g)
		}
		return
	}
}
