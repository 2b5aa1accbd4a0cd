package liveread

import (
	"sync/atomic"

	"github.com/weirstream/weir/internal/engine/graph"
)

// counters has a counter for each recent epoch. Only two epochs have work at a time, but a stage that has yet to
// learn of the epoch in flight also looks at the one before it.
type counters [4]atomic.Int64

func (c *counters) of(epoch int64) *atomic.Int64 { return &c[epoch&int64(len(c)-1)] }

// progress is the state of the epochs in one stage.
type progress struct {
	epochs  *Epochs
	members []*Member
	// consumers has an element for each edge to a stage that leads to a table, and inputs counts the incoming edges.
	consumers []*progress
	inputs    int
	// asyncDepth is the largest number of asynchronous operators on a path that ends with this stage.
	asyncDepth int

	// closed is the newest epoch for which the stage gets no further input. It changes under Epochs.mu.
	closed atomic.Int64
	// work counts the members that are within an epoch, plus those that have queued elements of it.
	work counters

	// finished is the newest epoch that is closed and has no work. delivered counts the inputs whose producers have
	// finished the next epoch. Epochs.mu guards both.
	finished  int64
	delivered int
}

// closeLocked ends the input of the epoch in flight.
func (p *progress) closeLocked() {
	p.delivered = 0
	p.closed.Store(p.epochs.begun)
	if p.finishLocked() {
		return
	}
	for _, m := range p.members {
		if m.within.Load() { // Any other member with work was woken by its queue.
			m.wake()
		}
	}
}

// finishLocked passes the epoch in flight on to the consumers if the stage has just finished it, and reports that.
func (p *progress) finishLocked() bool {
	epoch := p.closed.Load()
	if p.finished == epoch || p.work.of(epoch).Load() > 0 {
		return false
	}
	p.finished = epoch
	p.epochs.awaited--
	for _, c := range p.consumers {
		c.delivered++
		if c.delivered == c.inputs {
			c.closeLocked()
		}
	}
	return true
}

// release removes one unit of work. It writes work and then reads closed, and closeLocked does the reverse, so at
// least one of them sees that the stage has finished.
func (p *progress) release(epoch int64) {
	if p.work.of(epoch).Add(-1) > 0 || p.closed.Load() < epoch {
		return
	}
	e := p.epochs
	e.mu.Lock()
	defer e.mu.Unlock()
	if p.finishLocked() && e.awaited == 0 {
		e.endLocked()
	}
}

// Member is a subtask that leads to a served table. It is either within one epoch or at rest, and begins within the
// first epoch. Only the subtask's goroutine calls its methods.
type Member struct {
	stage *progress
	wake  func()
	// epoch is the epoch of all that the subtask handles and emits. It never decreases.
	epoch  int64
	within atomic.Bool
	// queued counts the elements that the subtask has yet to handle.
	queued counters
}

// NewMember adds a subtask before any subtask runs. It returns nil unless the stage leads to a served table. wake must
// not block. e may be nil.
func (e *Epochs) NewMember(s *graph.Stage, wake func()) *Member {
	if !e.Includes(s) {
		return nil
	}
	p := e.stages[s]
	m := &Member{stage: p, wake: wake, epoch: 1}
	m.within.Store(true)
	p.work.of(m.epoch).Add(1)
	p.members = append(p.members, m)
	return m
}

// Stamp identifies the epoch of an element among the epochs that can have work.
type Stamp uint8

// Send counts an element that the subtask is about to queue for a consumer, and returns its stamp.
func (m *Member) Send(to *Member) Stamp {
	if to.queued.of(m.epoch).Add(1) == 1 {
		to.stage.work.of(m.epoch).Add(1)
	}
	return Stamp(m.epoch)
}

// Admits reports whether the subtask may handle an element now. If not, it belongs to the next epoch. m may be nil.
func (m *Member) Admits(s Stamp) bool { return m == nil || s == Stamp(m.epoch) }

// Received undoes Send for an admitted element. m may be nil.
func (m *Member) Received() {
	if m != nil && m.queued.of(m.epoch).Add(-1) == 0 {
		m.stage.work.of(m.epoch).Add(-1) // The member itself still counts.
	}
}

// Empty reports whether the subtask is known to have no queued element of its epoch. m may be nil.
func (m *Member) Empty() bool { return m != nil && m.queued.of(m.epoch).Load() == 0 }

// Due reports whether the subtask has received all input of its epoch, and must call Next. m may be nil.
func (m *Member) Due() bool {
	return m != nil && m.stage.closed.Load() == m.epoch && m.Empty()
}

// Next moves the subtask to the next epoch. It must have sent all results of its epoch.
func (m *Member) Next() {
	m.epoch++
	m.stage.work.of(m.epoch).Add(1)
	m.stage.release(m.epoch - 1)
}

// Rest lets epochs pass without the subtask, which must have sent all its results. It does nothing if elements are
// queued, because their queues may not wake the subtask again.
func (m *Member) Rest() {
	if m.Empty() && m.queued.of(m.epoch+1).Load() == 0 {
		m.within.Store(false)
		m.stage.release(m.epoch)
	}
}

// Resume ends a rest, if there is one. The subtask enters the oldest epoch for which it has or can get input. m may
// be nil.
func (m *Member) Resume() {
	if m == nil || m.within.Swap(true) {
		return
	}
	for p := m.stage; ; {
		closed := p.closed.Load()
		epoch := closed + 1
		if m.queued.of(closed).Load() > 0 {
			epoch = closed
		}
		p.work.of(epoch).Add(1)
		if p.closed.Load() == closed {
			m.epoch = epoch
			return
		}
		p.release(epoch) // The stage may have finished that epoch before it saw the member.
	}
}
