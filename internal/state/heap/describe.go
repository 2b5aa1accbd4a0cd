package heap

import (
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/sequence"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// States describes the fields as snapshots do, in field order.
func (c *core) States() []snapshot.State { return c.states }

// KeyFormat returns the format of keys in snapshots.
func (s *Store[K]) KeyFormat() codec.Format { return s.encoding.Format() }

// NextTimer returns the earliest timer of the current key in a time domain. ok is false if the key
// has no such timer.
func (c *core) NextTimer(at entry.Domain) (millis int64, ok bool) {
	d, p := c.timersOf(at)
	if !d.field.Has(p) {
		return 0, false
	}
	return (*timers)(d.field.At(p)).next, true
}

// LaterTimers returns the current key's timers in a domain after the earliest one, in ascending order.
// The result is for reading only, and valid until the key's state or timers change.
func (c *core) LaterTimers(at entry.Domain) sequence.Int64s {
	d, p := c.timersOf(at)
	if !d.field.Has(p) {
		return sequence.Int64s{}
	}
	t := (*timers)(d.field.At(p))
	if t.inTree {
		return sequence.Int64s{Len: t.count() - 1, Tree: t.tree(c.arena)}
	}
	return sequence.Int64s{Len: t.count() - 1, Array: t.more(c.arena)}
}
