package heap

import (
	"context"
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// supplementLoad is the size from which a bulk load of a supplement ends with its key group. With a load for each key
// group, a job with 32,768 of them would write and open as many files.
const supplementLoad = 16 << 20

// LoadSupplement writes a supplement that exceeds the memory straight to the tier, as a restore would, and releases it.
// Its keys are sorted like rows, so their files need no compaction.
//
// No key of the supplement may have state in the store, and each must have an event timer. While the Part of the timers
// visits a key, the other parts must apply to that key too. After an error the store is unusable.
func (c *core) LoadSupplement(ctx context.Context, s Supplement) error {
	defer s.Release()
	c.Release()
	c.cache.lastFlush.wait()
	for group := c.groups.First; group <= c.groups.Last; group++ {
		if err := s.BeginGroup(group, c.arena.View()); err != nil {
			return err
		}
		if c.load.rows != nil {
			c.continueRows(group)
		} else if err := c.beginRows(group); err != nil {
			return err
		}
		if err := c.loadParts(ctx, s); err != nil {
			return err
		}
		end := c.endKey
		if c.load.bytes >= supplementLoad || group == c.groups.Last {
			end = c.EndGroup
		}
		if err := end(); err != nil {
			return err
		}
	}
	c.keys = encodedKeys{}
	return nil
}

// loadParts restores the values of the supplement's current key group.
func (c *core) loadParts(ctx context.Context, s Supplement) error {
	var loaders []func(key []byte) error
	for _, f := range c.fields {
		if part := s.Part(f); part.Keys != nil {
			loaders = append(loaders, c.loaderOf(f, part))
		}
	}
	if len(loaders) == 0 {
		return nil
	}
	timers := slices.IndexFunc(c.fields, func(f *entry.Field) bool { return f.Kind == entry.EventTimers })
	return s.Part(c.fields[timers]).Keys(func(k Key) error {
		for _, load := range loaders {
			if err := load(k.Encoded); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// loaderOf returns the function that restores the value of a part's current key, if it has one.
func (c *core) loaderOf(f *entry.Field, part Part) func(key []byte) error {
	var unchanged converter
	var pieces snapshot.PieceWriter
	var current, value []byte
	restore := func(value []byte) error { return c.restoreValue(f, &unchanged, current, value) }
	return func(key []byte) error {
		current = key
		if part.Write == nil {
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
