package heap

import (
	"context"
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// State by time moves to the tier in bulk loads, each of which writes a file. A load takes whole key groups
// until it has minBulkLoad bytes. For example, 64 MiB in 32,768 key groups become 4 files, and not 32,768.
const minBulkLoad = 16 << 20

// LoadByTime writes state by time that exceeds the memory straight to the tier, as a restore would, and releases it.
// Its keys are sorted like rows, so their files need no compaction.
//
// No key of s may have state in the store, and each must have an event timer. While the Part of the timers
// visits a key, the other parts must apply to that key too. After an error the store is unusable.
func (c *Cache) LoadByTime(ctx context.Context, s FrozenByTime) error {
	defer s.Release()
	c.store.Release()
	c.lastFlush.wait() // The stage must not write to the tier during a flush.
	for group := c.store.groups.First; group <= c.store.groups.Last; group++ {
		if err := s.BeginGroup(group, c.store.arena.View()); err != nil {
			return err
		}
		if c.store.load.rows != nil { // The previous key groups have not reached minBulkLoad.
			c.continueRows(group)
		} else if err := c.beginRows(group); err != nil {
			return err
		}
		if err := c.loadParts(ctx, s); err != nil {
			return err
		}
		// endKey leaves the bulk load open, and EndGroup commits it.
		end := c.store.endKey
		if c.store.load.bytes >= minBulkLoad || group == c.store.groups.Last {
			end = c.store.EndGroup
		}
		if err := end(); err != nil {
			return err
		}
	}
	c.store.keys = encodedKeys{}
	return nil
}

// loadParts restores the values of the current key group of s.
func (c *Cache) loadParts(ctx context.Context, s FrozenByTime) error {
	var loaders []func(key []byte) error
	for _, f := range c.store.fields {
		if part := s.Part(f); part.Keys != nil {
			loaders = append(loaders, c.loaderOf(f, part))
		}
	}
	if len(loaders) == 0 {
		return nil
	}
	// Every key has a timer, but not always the other states, so the timers enumerate the keys.
	timers := slices.IndexFunc(c.store.fields, func(f *entry.Field) bool { return f.Kind == entry.EventTimers })
	return s.Part(c.store.fields[timers]).Keys(func(k Key) error {
		for _, load := range loaders {
			if err := load(k.Encoded); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// loaderOf returns the function that restores the value of a part's current key, if it has one.
func (c *Cache) loaderOf(f *entry.Field, part Part) func(key []byte) error {
	var unchanged converter // The values were never stored, so they have the current format.
	var pieces snapshot.PieceWriter
	var current, value []byte
	restore := func(value []byte) error { return c.store.restoreValue(f, &unchanged, current, value) }
	return func(key []byte) error {
		current = key
		if part.Write == nil { // The value is not a collection, so it has no pieces.
			value = part.Append(value[:0], nil)
			return restore(value)
		}
		pieces.Reset(restore)
		if err := part.Write(&pieces, nil); err != nil {
			return err
		}
		return pieces.Flush()
	}
}
