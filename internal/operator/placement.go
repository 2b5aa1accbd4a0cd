package operator

import (
	"log/slog"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file decides whether a subtask keeps state by time or only in the store. A snapshot with state by time
// contains all state, because a delta follows only the changes of entries. It cannot include the rows of a tier,
// so the entries of the store must fit in memory. The state by time must fit too, unless its operator is a Spiller.

const (
	// The state moves to the store if less than slowTurnover of it has changed between two checkpoints. With the
	// rewrites of its base, a chain writes about three times what changes, so it gains nothing from fastTurnover on.
	slowTurnover = 1.0 / 8
	fastTurnover = 1.0 / 3
	// A move of noticeableMove keys and records delays the subtask enough to be logged at the level Info.
	// One of longMove takes seconds, so its start is logged too.
	noticeableMove, longMove = 100_000, 1_000_000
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
	FreezeByTime() heap.FrozenByTime
	// MoveToStore moves all state by time to the store, and frees its memory. It emits nothing.
	MoveToStore() error
	// InspectStore is called when the store has loaded all its state from the disk. The operator may not have seen
	// that state yet, because a restore can leave it there.
	InspectStore() error
}

// A Spiller is a ByTime that can keep a part of its logs in local files. LogSize counts only the records in memory.
type Spiller interface {
	// Spill frees memory by writing records to a file. It returns false if that would not help. It emits nothing.
	Spill() (bool, error)
	// SpilledRecords returns the number of records in files.
	SpilledRecords() int
	// RewriteFiles replaces each file that has existed for period milliseconds with one that has only the live records.
	// It emits nothing.
	RewriteFiles(now, period int64) error
}

// placement is where a subtask keeps its state.
type placement struct {
	// op is nil if the subtask always uses only the store.
	op ByTime
	// While byTime is false, all state is in the store.
	byTime bool
	// onDisk is true from the store's use of its tier until InspectStore.
	onDisk bool
	// spilled is true once the log has announced the files of a Spiller.
	spilled bool
	// warmUp is the number of checkpoints that will leave the state by time, however little of it has changed.
	warmUp int
	// turnover is nil unless checkpoints can be deltas.
	turnover *turnover
	// charged is the number of bytes outside the store that count against the memory of its tier.
	charged int64
}

// KeepByTime registers an opened operator. If it returns false, the operator must use only the store. Otherwise
// IsByTime is false at first only if the restore has left state on the disk, and none in the files of a Spiller.
func (k *Keyed) KeepByTime(op ByTime) bool {
	if !k.main.MayEverKeepByTime() {
		return false
	}
	inMemory := k.main.CanKeepByTime()
	p := &k.placement
	p.op, p.byTime, p.onDisk = op, inMemory || p.spilled, !inMemory
	if k.main.Chain() != nil || !inMemory {
		p.turnover = &turnover{allocated: k.Cursor.Arena.Allocated()}
	}
	return true
}

// IsByTime reports whether the operator may add to its state by time. If not, it has no such state.
func (k *Keyed) IsByTime() bool { return k.placement.byTime }

// Place must be called once for each batch, before it begins. Afterwards IsByTime applies to the whole batch.
func (k *Keyed) Place(rows *stage.Rows) error {
	p := &k.placement
	if p.turnover != nil {
		p.turnover.add(rows.Hashes)
	}
	if p.onDisk && k.main.CanKeepByTime() { // The subtask begins again as a new one does.
		if err := p.op.InspectStore(); err != nil {
			return k.Fail(err)
		}
		p.onDisk, p.byTime = false, true
	}
	return k.FitMemory()
}

// leaveTier lets a store that uses the disk return to memory, before a batch of records begins.
func (k *Keyed) leaveTier(records int) {
	c := k.Context
	if c.Tier == nil || !k.main.Cache().IsSurveyDue(records) {
		return
	}
	done := k.beginDiskWork()
	defer done()
	if k.main.Cache().LeaveTier() {
		k.placement.onDisk = k.placement.op != nil
		c.Logger.Info("the state fits in state.backend.lsm.memory again, and has left the local disk", "keys", k.Len())
	}
}

// beginDiskWork is stage.Context.OnDiskWork.
func (k *Keyed) beginDiskWork() (done func()) {
	if k.Context.OnDiskWork == nil {
		return func() {}
	}
	return k.Context.OnDiskWork()
}

// FitMemory moves state by time to local files or to the store if the memory of a tier runs short. Place includes it. An
// operator whose store can grow without input also calls it in each step of an advance.
func (k *Keyed) FitMemory() error {
	if k.Context.Tier == nil || !k.placement.byTime {
		return nil
	}
	for k.main.CanKeepByTime() {
		if k.charge() {
			return nil
		}
		spilled, err := k.spill()
		if err != nil {
			return err
		}
		if !spilled {
			break
		}
	}
	return k.moveToStore("it does not fit in state.backend.lsm.memory")
}

// spill is Spiller.Spill for any operator, within stage.Context.MaxSpilled. A failure names no record, because no
// record has caused it.
func (k *Keyed) spill() (spilled bool, err error) {
	c, p := k.Context, &k.placement
	op, ok := p.op.(Spiller)
	if !ok || k.main.Cache().LocalFileBytes() >= c.MaxSpilled {
		return false, nil
	}
	done := k.beginDiskWork()
	defer done()
	current := c.Current
	c.Current = stage.Current{}
	if spilled, err = op.Spill(); err != nil {
		return false, k.Fail(err)
	}
	c.Current = current
	if spilled && !p.spilled {
		p.spilled = true
		c.Logger.Info("the buffered records exceed state.backend.lsm.memory, so the oldest go to local files")
	}
	return spilled, nil
}

// NewLocalFile creates a file for a Spiller.
func (k *Keyed) NewLocalFile() (heap.LocalFile, error) { return k.main.Cache().NewLocalFile() }

// CopyToTier writes the result of FreezeByTime to the tier, for the MoveToStore of a Spiller. The conditions of
// heap's LoadByTime apply.
func (k *Keyed) CopyToTier() error {
	return k.main.Cache().LoadByTime(k.Context.Context, k.placement.op.FreezeByTime())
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
	return k.main.Cache().ChargeByTime(change) >= tables+int64(records)*sortBytes
}

// placeAtBarrier decides where the state is in a snapshot and after it. Only checkpoints end an interval: a
// savepoint is never a delta, and nothing follows a final snapshot.
func (k *Keyed) placeAtBarrier(b *stage.Barrier) error {
	p := &k.placement
	if p.turnover != nil && b != nil && b.Kind == snapshot.Checkpoint {
		keys, records := k.countByTime()
		share := p.turnover.share(k.Len()+keys, records, k.Cursor.Arena)
		if p.warmUp > 0 {
			p.warmUp--
		} else if p.byTime && share < slowTurnover {
			if err := k.moveToStore("little of it changes between checkpoints, so they can be deltas"); err != nil {
				return err
			}
		}
		p.byTime = p.byTime || share >= fastTurnover && !p.onDisk && k.main.CanKeepByTime()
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
	if op, ok := k.placement.op.(Spiller); ok {
		records += op.SpilledRecords()
	}
	return keys, records
}

// addByTime adds the state by time to a snapshot. If there is no such state, the snapshot can be a delta.
func (k *Keyed) addByTime(f *heap.Frozen) {
	if keys, records := k.countByTime(); keys+records > 0 {
		f.AddByTime(k.placement.op.FreezeByTime())
	}
}

// EmptyByTime moves all state by time to the store, for a reason of the operator. IsByTime must be true. It stays true
// unless the move has filled the memory of a tier.
func (k *Keyed) EmptyByTime(reason string) error {
	if err := k.moveToStore(reason); err != nil {
		return err
	}
	k.placement.byTime = true
	return k.FitMemory()
}

// moveToStore moves all state by time to the store. A failure names no record, because no record has caused it.
func (k *Keyed) moveToStore(reason string) error {
	keys, records := k.countByTime()
	c, begin := k.Context, time.Now()
	current := c.Current
	c.Current, k.placement.byTime = stage.Current{}, false
	level := slog.LevelDebug
	if keys+records >= noticeableMove || k.placement.spilled { // The log has announced the files.
		level = slog.LevelInfo
	}
	if keys+records >= longMove {
		c.Logger.Info("the subtask pauses to store by key what it has stored by time", "reason", reason, "keys", keys, "records", records)
	}
	done := k.beginDiskWork()
	defer done()
	// State also moves without a tier, so that its checkpoints can be deltas.
	if cache := k.main.Cache(); cache != nil {
		cache.AbsorbByTime()
	}
	if err := k.placement.op.MoveToStore(); err != nil {
		return err
	}
	c.Current = current
	k.charge()
	c.Logger.Log(c.Context, level, "state that was stored by time is now stored by key", "reason", reason, "keys", keys, "records", records, "took", time.Since(begin))
	return nil
}
