package operator

import (
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
)

// This file decides whether a restore puts keys into the store or into the local files of a Spiller. The store takes
// the state if that fits well in memory. Otherwise it would begin to use its tier, and new records would go there too.

const (
	// The bounds of the files are checked after checkedKeys keys, which add about 20 KB to the memory of the files.
	checkedKeys = 4096
	// After a restore into files, warmUpCheckpoints do not judge the turnover. The first can directly follow the
	// restore, and the sources may still be connecting before the second.
	warmUpCheckpoints = 2
)

// FileRestorer writes restored keys to the local files of a Spiller, during the Open of the kit.
type FileRestorer interface {
	// Begin precedes the first Take. memory is about half of the bytes that the subtask can use.
	Begin(newFile func() (heap.LocalFile, error), memory int64)
	// Take is that of heap.Diverter. The key groups ascend.
	Take(key heap.Key, p entry.Ptr, timer int64) (bool, error)
	// Bytes returns the memory that the files so far will need.
	Bytes() int
}

// diversion implements heap.Diverter.
type diversion struct {
	keyed *Keyed
	store *store
	// limit bounds the memory of a store that takes all keys.
	limit int64
	// bytes is the size of the key groups so far, and next is the key group after them.
	bytes int64
	next  int
	// Keys go to files from when begun is true until full is. taken counts them.
	begun, full bool
	taken       int
}

// attach lets the diversion take keys from a new store, if the operator can have files. d may be nil.
func (d *diversion) attach(s *store) {
	if d == nil || d.keyed.Restorer == nil {
		return
	}
	c := d.keyed.Context
	if c.Tier == nil || !s.CanKeepByTime() {
		return
	}
	if chain := c.Restore.Chain; chain != nil && len(chain.Deltas) > 0 {
		return // This state was in the store because it changes slowly, and its chain can continue.
	}
	d.store, d.limit = s, s.SafeMemory(c.Parallelism)
	s.Divert(d)
}

// hasTaken reports whether any key has gone to a file. d may be nil.
func (d *diversion) hasTaken() bool { return d != nil && d.taken > 0 }

// WantsGroup implements heap.Diverter. It assumes that the remaining key groups have the mean size of those so far.
func (d *diversion) WantsGroup(group int, bytes int64) bool {
	if group < d.next { // A file is written in the order of the key groups.
		return false
	}
	d.bytes += bytes
	d.next = group + 1
	if !d.begun {
		groups := groupsOf(d.keyed.Context)
		remaining := d.bytes * int64(groups.Last-group) / int64(d.next-groups.First)
		if d.store.Footprint()+bytes+remaining <= d.limit {
			return false
		}
		d.begun = true
		d.keyed.Restorer.Begin(d.store.Cache().NewLocalFile, d.limit)
	}
	d.checkBounds()
	return !d.full
}

// Take implements heap.Diverter.
func (d *diversion) Take(key heap.Key, p entry.Ptr, timer int64) (bool, error) {
	if d.full {
		return false, nil
	}
	taken, err := d.keyed.Restorer.Take(key, p, timer)
	if taken {
		d.taken++
		if d.taken%checkedKeys == 0 {
			d.checkBounds()
		}
	}
	return taken, err
}

// checkBounds charges the memory of the files, and sets full if a running subtask would add no file. The store then
// takes the remaining keys, and FitMemory later moves the files there too if the store has used its tier.
func (d *diversion) checkBounds() {
	p := &d.keyed.placement
	change := int64(d.keyed.Restorer.Bytes()) - p.charged
	p.charged += change
	room := d.store.Cache().ChargeByTime(change)
	d.full = d.full || room < 0 || !d.store.CanKeepByTime() || d.store.Cache().LocalFileBytes() >= d.keyed.Context.MaxSpilled
}

// finish records that a successful restore has put keys into files.
func (d *diversion) finish() {
	p := &d.keyed.placement
	p.spilled, p.warmUp = true, warmUpCheckpoints
	d.keyed.Context.Logger.Info("the restored records are in local files, to stay within state.backend.lsm.memory",
		"keys", d.taken)
}
