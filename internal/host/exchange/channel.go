// Package exchange connects the stages of one process by bounded queues.
package exchange

import (
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/engine/stage"
)

const (
	// Bound is the number of elements at which a channel has no room. With full batches it is a few
	// milliseconds of work.
	Bound = 8
	// Overdraft is the number of full batches that the channels of one producer together accept
	// beyond their depth. A stage reads no input while an output has no room, so only the output
	// of a single step uses the overdraft.
	Overdraft = 64
	// overdraftRecords keeps the overdraft from shrinking with the batches of a
	// slow consumer.
	overdraftRecords = (Bound + Overdraft) * 256
	// fullWeight is the weight of a batch that has the full capacity.
	fullWeight = 1024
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

// Producer is what all channels that leave one subtask share.
type Producer struct {
	// Waker is woken when a channel has room again.
	Waker *stage.Waker
	// records counts all queued records, and excess the weights of the batches beyond each channel's depth.
	records, excess atomic.Int64
	_               stage.Padding
}

// overdrawn reports whether the overdraft is exhausted.
func (p *Producer) overdrawn() bool {
	return p.excess.Load() >= Overdraft*fullWeight && p.records.Load() >= overdraftRecords
}

// Channel is a queue from one upstream subtask to one downstream subtask: the
// producer's end is a stage.Channel, the consumer's a stage.Input.
//
// A channel has room if it holds fewer than Bound elements, fewer than depth of them
// are batches, and the consumer's intake is not full. A channel without records ignores
// the intake, so other producers cannot starve this one, and a producer without room is
// always woken by a Poll of its own channel.
type Channel struct {
	producer     *Producer
	consumer     *stage.Waker
	intake       *stage.Intake
	abort        <-chan struct{}
	width, depth int
	rejoined     atomic.Int64
	// length is a copy of n. A task checks all its channels in each step, and a lock would take
	// their cache lines away from the other ends.
	length atomic.Int64

	mu sync.Mutex
	// ring is single until it grows, and again after each barrier or load that leaves it empty. Most channels of a
	// wide job are idle, and they outnumber everything else.
	ring   []stage.Element
	single [1]stage.Element
	head   int
	n      int
	// batches and records count the data in the ring.
	batches, records int
	// refused is true from a HasRoom that returned false until the producer is woken.
	refused bool
	// throttled is the next result of Throttled.
	throttled bool
	// relief is closed when a producer that is blocked in Push may continue. It is nil if no
	// producer is blocked.
	relief chan struct{}
	// dropped is true once Push has dropped data. Only the producer uses it.
	dropped bool
}

// New returns a channel. It wakes producer when there is room again, and consumer when there is
// something to read. intake belongs to the consumer. Closing abort unblocks Push.
//
// width, at least 1, is the number of channels that share the memory of one subtask: the
// channels of the edge per subtask of the side that has more subtasks.
func New(producer *Producer, consumer *stage.Waker, intake *stage.Intake, width int, abort <-chan struct{}) *Channel {
	intake.AddQueue()
	depth := min(max(subtaskBatches/width-1, minDepth), Bound)
	c := &Channel{
		producer: producer, consumer: consumer, intake: intake, abort: abort,
		width: width, depth: depth,
	}
	c.ring = c.single[:]
	return c
}

// BatchCapacity implements stage.Channel.
func (c *Channel) BatchCapacity(full int) int {
	return min(max(full*subtaskBatches/(c.width*(c.depth+1)), minCapacity), full)
}

// Push implements stage.Channel. If the overdraft or the consumer's memory is exhausted, pushing data into a full channel
// blocks until the channel is below its depth. The wait thus depends only on this channel's consumer.
// If the attempt is aborted first, the data and all later elements are dropped. Control elements
// never block.
func (c *Channel) Push(e stage.Element) {
	if c.dropped {
		return
	}
	c.mu.Lock()
	for e.Kind == stage.Data && c.batches >= c.depth && (c.producer.overdrawn() || c.intake.Overflows()) {
		if c.relief == nil {
			c.relief = make(chan struct{})
		}
		relief := c.relief
		c.mu.Unlock()
		select {
		case <-relief:
		case <-c.abort:
			c.dropped = true
			return
		}
		c.mu.Lock()
	}
	if c.n == len(c.ring) {
		c.grow()
	}
	c.ring[(c.head+c.n)%len(c.ring)] = e
	c.n++
	c.length.Store(int64(c.n))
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
	clear(c.single[:])
}

// HasRoom implements stage.Channel.
func (c *Channel) HasRoom() bool {
	if n := int(c.length.Load()); n == 0 || n < c.depth && !c.intake.Full() {
		return true
	}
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

// Rejoin implements stage.RejoinInput.
func (c *Channel) Rejoin(idles int64) { c.rejoined.Store(idles) }

// Rejoined implements stage.Channel.
func (c *Channel) Rejoined() int64 { return c.rejoined.Load() }

// count adds or removes one batch.
func (c *Channel) count(batches, records int) {
	if max(c.batches, c.batches+batches) > c.depth {
		c.producer.excess.Add(int64(batches * c.BatchCapacity(fullWeight)))
	}
	c.producer.records.Add(int64(records))
	c.batches += batches
	c.records += records
	c.intake.Queued(records)
}

// BatchLimit implements stage.Channel. In an overdraft the batches grow with the
// queues: a barrier waits for all their records anyway, and small batches cost more.
func (c *Channel) BatchLimit() int {
	if c.length.Load() < Bound {
		return c.intake.BatchLimit()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.intake.BatchLimit(), c.records*c.width/Bound)
}

// Poll implements stage.Input.
func (c *Channel) Poll() (stage.Element, bool) {
	if c.length.Load() == 0 {
		return stage.Element{}, false
	}
	c.mu.Lock()
	e := c.ring[c.head]
	c.ring[c.head] = stage.Element{}
	c.head = (c.head + 1) % len(c.ring)
	c.n--
	if c.n == 0 && (e.Kind == stage.CheckpointBarrier || e.Kind == stage.Loaded) {
		c.ring, c.head = c.single[:], 0
	}
	c.length.Store(int64(c.n))
	if e.Kind == stage.Data {
		c.count(-1, -e.Batch.Len())
	}
	room := c.refused && c.hasRoom()
	c.refused = c.refused && !room
	if c.batches < c.depth && c.relief != nil {
		close(c.relief)
		c.relief = nil
	}
	c.mu.Unlock()
	if room {
		c.producer.Waker.Wake()
	}
	return e, true
}
