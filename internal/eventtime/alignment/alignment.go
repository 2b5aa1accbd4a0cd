// Package alignment pauses the sources of a job that are ahead in event time, so that downstream
// operators need not buffer the difference. It corresponds to Flink's watermark alignment (FLIP-182
// and FLIP-217).
//
// Source subtasks join named groups and report their watermarks periodically. A member's limit is
// the lowest watermark of the other members plus its allowed drift. Its own watermark is excluded,
// because it would pause the member until its next report. Idle members and members that have left
// are excluded too.
package alignment

import (
	"math"
	"sync"
	"sync/atomic"
)

// Joiner admits source subtasks to groups, which may be in another process.
type Joiner interface {
	// Join adds a member to the named group. Until its first report, the member holds back the others.
	// drift is in milliseconds. wake is called, from any goroutine, when Limit has risen.
	Join(name string, drift int64, wake func()) Member
}

// Member is a source subtask in a group.
type Member interface {
	// Report sets the member's watermark and whether it is idle.
	Report(watermark int64, idle bool)
	// Leave ends the membership. Calls after the first do nothing.
	Leave()
	// Limit returns the watermark up to which the member may read. Any goroutine may call it.
	Limit() int64
}

// Groups holds the alignment groups of one attempt. It is safe for concurrent use.
type Groups struct {
	mu     sync.Mutex
	groups map[string]*group
}

// group is one alignment group. A single lock suffices, because each member takes it only once per
// report interval.
type group struct {
	mu      sync.Mutex
	members map[*member]int64
}

// member is a Member of a group in this process.
type member struct {
	group *group
	drift int64
	wake  func()
	// others is the lowest watermark of the other members.
	others atomic.Int64
}

// notYet is the watermark of a member before its first report.
const notYet = math.MinInt64

// Join implements Joiner.
func (g *Groups) Join(name string, drift int64, wake func()) Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.groups == nil {
		g.groups = map[string]*group{}
	}
	if g.groups[name] == nil {
		g.groups[name] = &group{members: map[*member]int64{}}
	}
	m := &member{group: g.groups[name], drift: drift, wake: wake}
	m.set(notYet)
	return m
}

func (m *member) Report(watermark int64, idle bool) {
	if idle {
		watermark = math.MaxInt64
	}
	m.set(watermark)
}

func (m *member) Leave() {
	m.group.mu.Lock()
	defer m.group.mu.Unlock()
	delete(m.group.members, m)
	m.group.updateLimits()
}

func (m *member) Limit() int64 {
	others := m.others.Load()
	if others > math.MaxInt64-m.drift {
		return math.MaxInt64
	}
	return others + m.drift
}

func (m *member) set(watermark int64) {
	m.group.mu.Lock()
	defer m.group.mu.Unlock()
	m.group.members[m] = watermark
	m.group.updateLimits()
}

// updateLimits computes, for each member, the lowest watermark of the others, and wakes the members
// for which it has risen. The caller holds g.mu.
func (g *group) updateLimits() {
	least, second := int64(math.MaxInt64), int64(math.MaxInt64)
	var last *member
	for m, w := range g.members {
		if w < least {
			least, second, last = w, least, m
		} else {
			second = min(second, w)
		}
	}
	for m := range g.members {
		others := least
		if m == last {
			others = second
		}
		if before := m.others.Swap(others); others > before {
			m.wake()
		}
	}
}
