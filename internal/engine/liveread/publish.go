package liveread

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/ordered"
)

// cutKind is a kind of point that all tables pass with the same input.
type cutKind int

const (
	epochCut cutKind = iota
	checkpointCut
	endCut
	cutKinds
)

// servedTable is a served table in one run of its region.
type servedTable struct {
	epochs *Epochs
	// index is the position in Epochs.tables.
	index  int
	stage  *graph.Stage
	target *Target
	// queues has an element for each source that leads to the table.
	queues []*goalQueue
	// reloadable is the result of reloadableTables.
	reloadable map[*graph.Node][]string
	// parts is indexed by subtask, and guarded by Epochs.mu.
	parts []part
	log   changeLog
	loans *loans
}

// part is what one subtask has handed to its table.
type part struct {
	// sealed has the version at the newest cut of each kind, until that cut is published or given up. The version
	// of an epoch remains, because it also holds for the later epochs in which the subtask has no changes.
	sealed     [cutKinds]*version
	checkpoint int64
	dirty      bool
	// touched lists the changed keys of the unpublished versions after the number lost.
	touched      []touchedKeys
	touchedBytes int
	lost         int64
}

// version is a snapshot of the rows of one subtask.
type version struct {
	ordered.Snapshot
	// number grows with each version of the subtask.
	number int64
	// field decodes the rows.
	field *entry.Field
	refs  atomic.Int32
	// open counts the open snapshots of the store.
	open *sync.WaitGroup
}

// retain and release accept nil.
func (v *version) retain() *version {
	if v != nil {
		v.refs.Add(1)
	}
	return v
}

func (v *version) release() {
	if v != nil && v.refs.Add(-1) == 0 {
		v.Close()
		v.open.Done()
	}
}

// publication is one state of all tables of a region. It is immutable.
type publication struct {
	// tables has a version for each subtask of a table, or nil for a table that is not loaded.
	tables [][]*version
	refs   atomic.Int32
}

// acquire returns the current publication, or nil. The caller must release it. It takes no lock, so that a
// read never waits for a goroutine that has lost its core.
func (e *Epochs) acquire() *publication {
	for {
		p := e.current.Load()
		if p == nil {
			return nil
		}
		if n := p.refs.Load(); n > 0 && p.refs.CompareAndSwap(n, n+1) {
			return p
		}
	}
}

// release accepts nil.
func (p *publication) release() {
	if p == nil || p.refs.Add(-1) > 0 {
		return
	}
	for _, versions := range p.tables {
		for _, v := range versions {
			v.release()
		}
	}
}

// seal takes the version of a subtask at a cut, and publishes a checkpoint or the end if it was the last. v is nil if
// the subtask is not loaded. touched has a number of 0 if v is not new.
func (t *servedTable) seal(subtask int, kind cutKind, checkpoint int64, v *version, touched touchedKeys) {
	e, p := t.epochs, &t.parts[subtask]
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.ctx.Err() != nil {
		return
	}
	p.note(touched)
	p.sealed[kind].release()
	p.sealed[kind] = v.retain()
	switch kind {
	case epochCut:
		e.setDirtyLocked(p, false)
	case checkpointCut:
		p.checkpoint = checkpoint
		if e.allParts(func(p *part) bool { return p.checkpoint == checkpoint }) {
			if checkpoint > e.spoiled {
				e.publishLocked(kind)
			}
			e.unsealLocked(kind)
		}
	default:
		if e.unsettled == 0 && e.allParts(func(p *part) bool { return p.sealed[kind] != nil }) {
			e.publishLocked(kind)
		}
	}
}

// ask asks for an epoch, because a subtask has changes.
func (t *servedTable) ask(subtask int) {
	e := t.epochs
	e.mu.Lock()
	defer e.mu.Unlock()
	e.setDirtyLocked(&t.parts[subtask], true)
	e.beginLocked(false)
}

func (e *Epochs) setDirtyLocked(p *part, dirty bool) {
	if dirty && !p.dirty {
		e.dirty++
	} else if p.dirty && !dirty {
		e.dirty--
	}
	p.dirty = dirty
}

func (e *Epochs) allParts(holds func(*part) bool) bool {
	for _, t := range e.tables {
		for i := range t.parts {
			if !holds(&t.parts[i]) {
				return false
			}
		}
	}
	return true
}

func (e *Epochs) unsealLocked(kind cutKind) {
	for _, t := range e.tables {
		for i := range t.parts {
			t.parts[i].sealed[kind].release()
			t.parts[i].sealed[kind] = nil
		}
	}
}

// publishLocked shows the sealed versions of a cut to readers, and then tells the watchers.
func (e *Epochs) publishLocked(kind cutKind) {
	before := make([][]*version, len(e.tables))
	if p := e.current.Load(); p != nil {
		before = p.tables
	}
	next := &publication{tables: slices.Clone(before)}
	var advanced []*servedTable
	for i, t := range e.tables {
		if after := t.newer(kind, before[i]); after != nil {
			next.tables[i], advanced = after, append(advanced, t)
		}
	}
	if advanced == nil {
		return
	}
	next.refs.Store(1)
	for _, versions := range next.tables {
		for _, v := range versions {
			v.retain()
		}
	}
	defer e.current.Swap(next).release()
	for _, t := range advanced {
		if before[t.index] == nil {
			t.target.served.Store(t)
		}
		t.logChanges(before[t.index], next.tables[t.index])
		t.target.events.raise()
	}
}

// newer returns the sealed versions of a cut, or nil unless they are loaded and newer than the published ones. The end
// of the input can be published before an earlier epoch.
func (t *servedTable) newer(kind cutKind, published []*version) []*version {
	advances := published == nil
	for i := range t.parts {
		v := t.parts[i].sealed[kind]
		if v == nil || published != nil && v.number < published[i].number {
			return nil
		}
		advances = advances || v.number > published[i].number
	}
	if !advances {
		return nil
	}
	versions := make([]*version, len(t.parts))
	for i := range versions {
		versions[i] = t.parts[i].sealed[kind]
	}
	return versions
}
