package testhost

import "sync"

// item is an element, a carrier, or the cancellation of a carrier.
type item struct {
	element  []byte
	carrier  int64
	canceled bool
}

// input merges the channels of a subtask. One goroutine takes from it.
type input struct {
	wake     signal
	channels int

	mu sync.Mutex
	// ready holds the channels that have items and are not blocked, in turn.
	ready   []*channel
	blocked []*channel
}

// channel is a queue from one subtask to another. The mutex of its input guards it.
type channel struct {
	to *input
	// room is raised when an item is taken.
	room    signal
	items   []item
	blocked bool
}

func (in *input) add(room signal) *channel {
	in.channels++
	return &channel{to: in, room: room}
}

func (c *channel) full(capacity int) bool {
	c.to.mu.Lock()
	defer c.to.mu.Unlock()
	return len(c.items) >= capacity
}

func (c *channel) push(it item) {
	in := c.to
	in.mu.Lock()
	defer in.mu.Unlock()
	c.items = append(c.items, it)
	if len(c.items) == 1 && !c.blocked {
		in.ready = append(in.ready, c)
		in.wake.raise()
	}
}

// take returns the next item of a channel that is not blocked. If the item is a carrier with at least
// the id from, it blocks the channel.
func (in *input) take(from int64) (it item, ok bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.ready) == 0 {
		return item{}, false
	}
	c := in.ready[0]
	it, c.items[0] = c.items[0], item{}
	in.ready, c.items = in.ready[1:], c.items[1:]
	c.room.raise()
	if it.carrier >= from && !it.canceled {
		c.blocked, in.blocked = true, append(in.blocked, c)
	} else if len(c.items) > 0 {
		in.ready = append(in.ready, c)
	}
	return it, true
}

// unblock resumes the n channels that were blocked first.
func (in *input) unblock(n int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, c := range in.blocked[:n] {
		c.blocked = false
		if len(c.items) > 0 {
			in.ready = append(in.ready, c)
		}
	}
	in.blocked = in.blocked[n:]
}
