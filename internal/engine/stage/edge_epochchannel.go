package stage

import "github.com/weirstream/weir/internal/engine/liveread"

// WithEpochs returns what the producer must use in place of c. On the way to a served table, that channel counts its
// elements and stamps them with their epoch. If the consumer leads to no served table, to is nil, and from may be nil
// too.
func WithEpochs(c Channel, from, to *liveread.Member) Channel {
	if to == nil {
		return c
	}
	return &epochChannel{Channel: c, from: from, to: to}
}

type epochChannel struct {
	Channel
	from, to *liveread.Member
}

func (c *epochChannel) Push(e Element) {
	e.Epoch = c.from.Send(c.to)
	c.Channel.Push(e)
}
