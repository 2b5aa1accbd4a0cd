package heap

import (
	"fmt"
	"math"
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// A shared store is frozen once at each barrier, so the stage saves a changed entry once and not for each member. No
// encoder reads that Frozen, and the stage thus saves entries until it is released. Each member reads the same arrays and
// saved entries through a Frozen of its own, which the stage does not know.

// sharedFrozen is the snapshot of a whole shared store.
type sharedFrozen struct {
	*Frozen
	// readers counts the snapshots of members that are not released.
	readers atomic.Int32
}

// MemberFrozen is a Frozen with only the states of one member.
type MemberFrozen struct {
	*Frozen
	member *Member
	whole  *sharedFrozen
	// done guards against a second call of Release.
	done atomic.Bool
}

// Freeze starts a snapshot of the member. No snapshot of a barrier may be released before all members have theirs.
func (m *Member) Freeze() *MemberFrozen {
	s := m.shared
	if isNextBarrier := s.newest == nil || s.newest.seq == m.frozen; isNextBarrier {
		s.freeze()
	}
	whole := s.newest
	m.frozen = whole.seq
	whole.readers.Add(1)
	f := whole.newReader()
	f.rewriteTimes = m.rewrites.times
	return &MemberFrozen{Frozen: f, member: m, whole: whole}
}

// freeze sets s.newest.
func (s *Shared) freeze() {
	s.keepRemovals()
	f := s.core.Freeze()
	// The stage would create these at its first write, which the readers could not see in their copies of the captures.
	for i := range f.captures {
		if p := &f.captures[i]; p.array != nil {
			p.saved.Store(&savedEntries{
				pages:   make([]savedPage, len(p.array.pages)),
				buffers: make([]unsafe.Pointer, (p.used+bufferEntries-1)/bufferEntries),
			})
		}
	}
	s.newest = &sharedFrozen{Frozen: f}
}

// keepRemovals makes the store keep the removed keys that the chain of any member may need.
func (s *Shared) keepRemovals() {
	keep, mergeFrom := uint32(math.MaxUint32), uint32(noSnapshot)
	for _, m := range s.members {
		// A chain sets keep last, so reading it first gives a mergeFrom that is at least as new.
		keep = min(keep, m.keep.Load())
		from := m.mergeFrom.Load()
		if isOldest := from != noSnapshot && from < mergeFrom; isOldest || mergeFrom == noSnapshot {
			mergeFrom = from
		}
	}
	s.core.delta.keep.Store(keep)
	s.core.delta.mergeFrom.Store(mergeFrom)
}

// newReader returns a copy of the snapshot that has its own progress and buffers.
func (w *sharedFrozen) newReader() *Frozen {
	w.core.holders.Add(1)
	f := &Frozen{
		core: w.core, seq: w.seq, expiry: w.expiry, view: w.view, captures: make([]capture, len(w.captures)),
		floor: w.floor, earlier: w.earlier, removed: w.removed, touched: w.touched, bytes: w.bytes,
	}
	for i := range f.captures {
		from, to := &w.captures[i], &f.captures[i]
		to.array, to.used, to.displaced = from.array, from.used, from.displaced
		to.saved.Store(from.saved.Load())
	}
	return f
}

// Operator returns the member's id.
func (f *MemberFrozen) Operator() string { return f.member.operator }

// States describes the member's fields.
func (f *MemberFrozen) States() []snapshot.State { return f.member.states }

// Chain returns the writer of the member's incremental snapshots, or nil.
func (f *MemberFrozen) Chain() *Chain { return f.member.chain }

// Completed is Frozen.Completed for the member.
func (f *MemberFrozen) Completed(number uint32) {
	keep := &f.member.keep
	for old := keep.Load(); old < number && !keep.CompareAndSwap(old, number); {
		old = keep.Load()
	}
}

// MayMergeFrom is Frozen.MayMergeFrom for the member.
func (f *MemberFrozen) MayMergeFrom(number uint32) { f.member.mergeFrom.Store(number) }

// EncodeGroup is Frozen.EncodeGroup for the member.
func (f *MemberFrozen) EncodeGroup(g int, w GroupWriter) error {
	err := f.encodeGroup(g, w)
	if err == nil {
		err = f.addSections(w)
	}
	if err != nil {
		return fmt.Errorf("snapshot of operator %q, key group %d: %w", f.Operator(), g, err)
	}
	return nil
}

// EncodeDelta is Frozen.EncodeDelta for the member. A key counts as changed if any member has used it.
func (f *MemberFrozen) EncodeDelta(since uint32, g int, w GroupWriter) error {
	err := f.encodeChanges(since, g, w)
	if err == nil {
		err = f.addSections(w)
	}
	if err != nil {
		return fmt.Errorf("delta of operator %q, key group %d: %w", f.Operator(), g, err)
	}
	return nil
}

// addSections writes the member's values of the collected entries. The core declares no state, so it has written none.
func (f *MemberFrozen) addSections(w GroupWriter) error {
	for i, field := range f.member.fields {
		if err := f.section(field, f.member.states[i], false, noSnapshot, w); err != nil {
			return fmt.Errorf("state %q: %w", field.Name, err)
		}
	}
	return nil
}

// Release is Frozen.Release for the member. The store reclaims the memory when all members have released their snapshots.
func (f *MemberFrozen) Release() {
	if f.done.Swap(true) {
		return
	}
	f.Frozen.Release()
	if f.whole.readers.Add(-1) == 0 {
		f.whole.Release()
	}
}
