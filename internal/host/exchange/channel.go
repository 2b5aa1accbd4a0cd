// Package exchange connects the stages of one process by bounded queues.
package exchange

import (
	"sync"

	"github.com/weirstream/weir/internal/engine/stage"
)

const (
	// Bound is the number of elements at which a channel has no room. With full batches it is a few
	// milliseconds of work.
	Bound = 8
	// Overdraft is the number of elements that a channel accepts beyond Bound. A stage reads no
	// input while an output has no room, so only the output of a single record or timer uses the
	// overdraft.
	Overdraft = 64
	// overdraftRecords keeps the overdraft from shrinking with the batches of a
	// slow consumer.
	overdraftRecords = (Bound + Overdraft) * 256
)

// The memory of an edge grows with the number of its subtasks, not with the number of its
// channels. The channels of a subtask share the memory of subtaskBatches full batches, which
// includes the batch that the producer is filling for each. A wide edge first queues fewer
// batches per channel, and then smaller ones.
const (
	subtaskBatches = 32
	// minDepth lets the producer go on while one batch waits for the consumer.
	minDepth = 2
	// minCapacity is the number of records below which a smaller batch saves little memory.
	minCapacity = 8
)

// Channel is a queue from one upstream subtask to one downstream subtask: the
// producer's end is a stage.Channel, the consumer's a stage.Input.
//
// A channel has room if it holds fewer than Bound elements, fewer than depth of them
// are batches, and the consumer's intake is not full. A channel without records ignores
// the intake, so other producers cannot starve this one, and a producer without room is
// always woken by a Poll of its own channel.
type Channel struct {
	producer, consumer *stage.Waker
	intake             *stage.Intake
	abort              <-chan struct{}
	width, depth       int

	mu   sync.Mutex
	ring []stage.Element
	head int
	n    int
	// batches and records count the data in the ring.
	batches, records int
	// refused is true from a HasRoom that returned false until the producer is woken.
	refused bool
	// throttled is the next result of Throttled.
	throttled bool
	// relief is closed when a producer that is blocked in Push may continue. It is nil if no
	// producer is blocked.
	relief chan struct{}
}

// New returns a channel. It wakes producer when there is room again, and consumer when there is
// something to read. intake belongs to the consumer. Closing abort unblocks Push.
//
// width, at least 1, is the number of channels that share the memory of one subtask: the
// channels of the edge per subtask of the side that has more subtasks.
func New(producer, consumer *stage.Waker, intake *stage.Intake, width int, abort <-chan struct{}) *Channel {
	intake.AddQueue()
	depth := min(max(subtaskBatches/width-1, minDepth), Bound)
	return &Channel{
		producer: producer, consumer: consumer, intake: intake, abort: abort,
		width: width, depth: depth, ring: make([]stage.Element, 2*depth),
	}
}

// BatchCapacity implements stage.Channel.
func (c *Channel) BatchCapacity(full int) int {
	return min(max(full*subtaskBatches/(c.width*(c.depth+1)), minCapacity), full)
}

// Push implements stage.Channel. If the overdraft is exhausted, pushing data blocks until the
// channel has room. If the attempt is aborted first, the data is dropped. Control elements never
// block.
func (c *Channel) Push(e stage.Element) {
	c.mu.Lock()
	for e.Kind == stage.Data && c.n >= Bound+Overdraft && c.records >= overdraftRecords {
		if c.relief == nil {
			c.relief = make(chan struct{})
		}
		relief := c.relief
		c.mu.Unlock()
		select {
		case <-relief:
		case <-c.abort:
			return
		}
		c.mu.Lock()
	}
	if c.n == len(c.ring) {
		c.grow()
	}
	c.ring[(c.head+c.n)%len(c.ring)] = e
	c.n++
	if e.Kind == stage.Data {
		c.count(1, e.Batch.Len())
	}
	c.mu.Unlock()
	c.consumer.Wake()
}

func (c *Channel) grow() {
	ring := make([]stage.Element, 2*len(c.ring))
	k := copy(ring, c.ring[c.head:])
	copy(ring[k:], c.ring[:c.head])
	c.ring, c.head = ring, 0
}

// HasRoom implements stage.Channel.
func (c *Channel) HasRoom() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refused = !c.hasRoom()
	return !c.refused
}

func (c *Channel) hasRoom() bool {
	if c.records > 0 && c.intake.Full() {
		c.throttled = true
		return false
	}
	return c.n < Bound && c.batches < c.depth
}

// Throttled implements stage.Channel.
func (c *Channel) Throttled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	throttled := c.throttled
	c.throttled = false
	return throttled
}

func (c *Channel) count(batches, records int) {
	c.batches += batches
	c.records += records
	c.intake.Queued(records)
}

// BatchLimit implements stage.Channel. In an overdraft the batches grow with the
// queue: a barrier waits for all its records anyway, and small batches cost more.
func (c *Channel) BatchLimit() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.n >= Bound {
		return max(c.intake.BatchLimit(), c.records/Bound)
	}
	return c.intake.BatchLimit()
}

// Poll implements stage.Input.
func (c *Channel) Poll() (stage.Element, bool) {
	c.mu.Lock()
	if c.n == 0 {
		c.mu.Unlock()
		return stage.Element{}, false
	}
	e := c.ring[c.head]
	c.ring[c.head] = stage.Element{}
	c.head = (c.head + 1) % len(c.ring)
	c.n--
	if e.Kind == stage.Data {
		c.count(-1, -e.Batch.Len())
	}
	room := c.refused && c.hasRoom()
	c.refused = c.refused && !room
	if c.n < Bound && c.relief != nil {
		close(c.relief)
		c.relief = nil
	}
	c.mu.Unlock()
	if room {
		c.producer.Wake()
	}
	return e, true
}
