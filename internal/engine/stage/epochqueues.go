package stage

import "github.com/weirstream/weir/internal/engine/liveread"

// EpochQueues are the channels from one subtask toward served tables. They count their elements, and stamp them with
// their epoch. They belong to the subtask's goroutine.
type EpochQueues struct {
	from *liveread.Member
	// used has the channels that have got an element since the task last waited for input. The others had room then,
	// so a single change need not visit them.
	used []*epochChannel
}

// NewEpochQueues returns nil if from is nil.
func NewEpochQueues(from *liveread.Member) *EpochQueues {
	if from == nil {
		return nil
	}
	return &EpochQueues{from: from}
}

// Add returns what the producer must use in place of c. If the consumer leads to no served table, to is nil, and q may
// be nil too.
func (q *EpochQueues) Add(c Channel, to *liveread.Member) Channel {
	if to == nil {
		return c
	}
	return &epochChannel{Channel: c, queues: q, to: to}
}

func (q *EpochQueues) hasRoom() bool {
	for _, c := range q.used {
		if !c.HasRoom() {
			return false
		}
	}
	return true
}

// forgetUsed empties used if all its channels have room.
func (q *EpochQueues) forgetUsed() {
	if !q.hasRoom() {
		return
	}
	for _, c := range q.used {
		c.used = false
	}
	q.used = q.used[:0]
}

type epochChannel struct {
	Channel
	queues *EpochQueues
	to     *liveread.Member
	used   bool
}

func (c *epochChannel) Push(e Element) {
	q := c.queues
	if !c.used {
		c.used, q.used = true, append(q.used, c)
	}
	e.Epoch = q.from.Send(c.to)
	c.Channel.Push(e)
}
