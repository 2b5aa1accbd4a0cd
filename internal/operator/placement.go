package operator

import (
	"log/slog"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file decides whether a subtask keeps state by time or only in the store. A snapshot with state by time
// contains all state, because a delta follows only the changes of entries. It is written from memory, so
// with a tier all state must fit there.

const (
	// The state moves to the store if less than slowTurnover of it has changed between two checkpoints. With the
	// rewrites of its base, a chain writes about three times what changes, so it gains nothing from fastTurnover on.
	slowTurnover = 1.0 / 8
	fastTurnover = 1.0 / 3
	// A move of noticeableMove keys and records delays the subtask enough to be logged at the level Info.
	noticeableMove = 100_000
	// A snapshot needs sortBytes for each record of a log.
	sortBytes = 24
)

// ByTime is an operator that can keep state by time. The kit calls it between batches, possibly during an
// interrupted advance.
type ByTime interface {
	// LogSize returns the number of records in the operator's logs, and the bytes that the logs take outside
	// the store's arena. The kit measures the side stores itself.
	LogSize() (records, outside int)
	// FreezeByTime returns the state by time for the snapshot that has just begun.
	FreezeByTime() heap.Supplement
	// MoveToStore moves all state by time to the store, and frees its memory. It emits nothing.
	MoveToStore() error
}

// placement is where a subtask keeps its state.
type placement struct {
	// op is nil if the subtask always uses only the store.
	op ByTime
	// While byTime is false, all state is in the store.
	byTime bool
	// turnover is nil unless checkpoints can be deltas.
	turnover *turnover
	// charged is the number of bytes outside the store that count against the memory of its tier.
	charged int64
}

// KeepByTime registers an opened operator. If it returns false, the operator must use only the store.
func (k *Keyed) KeepByTime(op ByTime) bool {
	if !k.main.CanSupplement() {
		return false
	}
	k.placement = placement{op: op, byTime: true}
	if k.main.Chain() != nil {
		k.placement.turnover = &turnover{allocated: k.Cursor.Arena.Allocated()}
	}
	return true
}

// IsByTime reports whether the operator may add to its state by time. If not, it has no such state.
func (k *Keyed) IsByTime() bool { return k.placement.byTime }

// Place must be called once for each batch, before it begins. Afterwards IsByTime applies to the whole batch.
func (k *Keyed) Place(rows *stage.Rows) error {
	if t := k.placement.turnover; t != nil {
		t.add(rows.Hashes)
	}
	return k.FitMemory()
}

// FitMemory moves the state by time to the store if the memory of a tier runs short. Place includes it. An operator
// whose store can grow without input also calls it in each step of an advance.
func (k *Keyed) FitMemory() error {
	if k.Context.Tier == nil || !k.placement.byTime || k.charge() && k.main.CanSupplement() {
		return nil
	}
	return k.moveToStore("it does not fit in state.backend.lsm.memory")
}

// charge counts the state by time against the memory of the tier, if there is one. It reports whether there is also
// room for the tables of the side stores to double, and for a snapshot to sort the logs.
func (k *Keyed) charge() (fits bool) {
	if k.Context.Tier == nil {
		return true
	}
	p := &k.placement
	var tables int64
	for _, side := range k.sideStores {
		tables += side.store.Footprint()
	}
	records, outside := p.op.LogSize()
	change := tables + int64(outside) - p.charged
	p.charged += change
	return k.main.ChargeSupplement(change) >= tables+int64(records)*sortBytes
}

// placeAtBarrier decides where the state is in a snapshot and after it. Only checkpoints end an interval: a
// savepoint is never a delta, and nothing follows a final snapshot.
func (k *Keyed) placeAtBarrier(b *stage.Barrier) error {
	p := &k.placement
	if p.turnover != nil && b != nil && b.Kind == snapshot.Checkpoint {
		keys, records := k.countByTime()
		share := p.turnover.share(k.Len()+keys, records, k.Cursor.Arena)
		if p.byTime && share < slowTurnover {
			if err := k.moveToStore("little of it changes between checkpoints, so they can be deltas"); err != nil {
				return err
			}
		}
		p.byTime = p.byTime || share >= fastTurnover && k.main.CanSupplement()
		*p.turnover = turnover{allocated: k.Cursor.Arena.Allocated()}
	}
	return k.FitMemory()
}

// countByTime returns the number of keys in the largest side store, and of records in logs. Side stores
// usually have the same keys.
func (k *Keyed) countByTime() (keys, records int) {
	if !k.placement.byTime {
		return 0, 0
	}
	for _, side := range k.sideStores {
		keys = max(keys, side.store.Len())
	}
	records, _ = k.placement.op.LogSize()
	return keys, records
}

// supplement adds the state by time to a snapshot. If there is no such state, the snapshot can be a delta.
func (k *Keyed) supplement(f *heap.Frozen) {
	if keys, records := k.countByTime(); keys+records > 0 {
		f.Supplement(k.placement.op.FreezeByTime())
	}
}

// moveToStore moves all state by time to the store. A failure names no record, because no record has caused it.
func (k *Keyed) moveToStore(reason string) error {
	keys, records := k.countByTime()
	c, begin := k.Context, time.Now()
	current := c.Current
	c.Current, k.placement.byTime = stage.Current{}, false
	if err := k.placement.op.MoveToStore(); err != nil {
		return err
	}
	c.Current = current
	k.charge()
	level := slog.LevelDebug
	if keys+records >= noticeableMove {
		level = slog.LevelInfo
	}
	c.Logger.Log(c.Context, level, "state that was stored by time is now stored by key", "reason", reason, "keys", keys, "records", records, "took", time.Since(begin))
	return nil
}
