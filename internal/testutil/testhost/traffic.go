package testhost

import (
	"sync/atomic"

	"github.com/weirstream/weir/internal/engine/stage"
)

// Traffic counts what the host has moved in all attempts.
type Traffic struct {
	// ToMaster and ToSubtasks count Control frames.
	ToMaster, ToSubtasks Volume
	// Elements is indexed by stage.Kind.
	Elements [stage.Splits + 1]Volume
}

// Volume is a number of frames and the bytes of their bodies.
type Volume struct{ Frames, Bytes int64 }

type trafficCounters struct {
	toMaster, toSubtasks volumeCounter
	elements             [stage.Splits + 1]volumeCounter
}

type volumeCounter struct{ frames, bytes atomic.Int64 }

func (c *volumeCounter) add(body []byte) {
	c.frames.Add(1)
	c.bytes.Add(int64(len(body)))
}

func (c *volumeCounter) load() Volume { return Volume{c.frames.Load(), c.bytes.Load()} }

// Traffic returns the current counts.
func (h *Host) Traffic() Traffic {
	t := Traffic{ToMaster: h.traffic.toMaster.load(), ToSubtasks: h.traffic.toSubtasks.load()}
	for kind := range t.Elements {
		t.Elements[kind] = h.traffic.elements[kind].load()
	}
	return t
}
