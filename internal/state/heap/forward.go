package heap

import (
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/sequence"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// These methods do not depend on the key's type. Each calls the method of core with the
// same name, which states the contract.

// Core is the part of a Store that does not depend on the key's type.
type Core = core

// Core returns that part, which code without a type parameter can use.
func (s *Store[K]) Core() *Core { return &s.core }

// Release ends the current batch.
func (s *Store[K]) Release() { s.core.Release() }

// Tick reads the clock and returns the number of records until the next reading.
func (s *Store[K]) Tick() (records int) { return s.core.Tick() }

// Pace returns the number of records after a Bind until the first Tick is due.
func (s *Store[K]) Pace() (records int) { return s.core.Pace() }

// Len returns the number of entries.
func (s *Store[K]) Len() int { return s.core.Len() }

// Stats scans every entry, for tests and diagnostics.
func (s *Store[K]) Stats() Stats { return s.core.Stats() }

// States describes the fields as snapshots do.
func (s *Store[K]) States() []snapshot.State { return s.core.States() }

// Freeze starts a snapshot.
func (s *Store[K]) Freeze() *Frozen { return s.core.Freeze() }

// Chain returns the chain of incremental snapshots, or nil.
func (s *Store[K]) Chain() *Chain { return s.core.Chain() }

// RestoreSection loads one section of a key group.
func (s *Store[K]) RestoreSection(group int, st snapshot.State, count int, data []byte) error {
	return s.core.RestoreSection(group, st, count, data)
}

// Loader returns the receiver of the stored state.
func (s *Store[K]) Loader() snapshot.Loader { return &s.core }

// HasGrown reports whether the batch of BindSome should end, to free memory.
func (s *Store[K]) HasGrown() bool { return s.core.HasGrown() }

// NextTimer returns the earliest timer of the current key.
func (s *Store[K]) NextTimer(at entry.Domain) (millis int64, ok bool) { return s.core.NextTimer(at) }

// LaterTimers returns the current key's timers after the earliest one.
func (s *Store[K]) LaterTimers(at entry.Domain) sequence.Int64s { return s.core.LaterTimers(at) }

// AdvanceEventTime fires the event-time timers that are due.
func (s *Store[K]) AdvanceEventTime(to int64, max int, fn func(at int64) error) (fired int, more bool, err error) {
	return s.core.AdvanceEventTime(to, max, fn)
}

// AdvanceProcessingTime fires the processing-time timers that are due.
func (s *Store[K]) AdvanceProcessingTime(now int64, max int, fn func(at int64) error) (fired int, more bool, err error) {
	return s.core.AdvanceProcessingTime(now, max, fn)
}

// NextProcessingTimer returns when the next processing-time timer can be due.
func (s *Store[K]) NextProcessingTimer() (at int64, ok bool) { return s.core.NextProcessingTimer() }

// SealProcessingTimers makes the store ignore new processing-time timers.
func (s *Store[K]) SealProcessingTimers() { s.core.SealProcessingTimers() }

// DropProcessingTimers deletes all processing-time timers and returns their number.
func (s *Store[K]) DropProcessingTimers() int { return s.core.DropProcessingTimers() }

// LookAhead prepares the prefetching of a batch, and reports whether that is worthwhile.
func (s *Store[K]) LookAhead(l *Lookahead, hashes []uint32) bool { return s.core.LookAhead(l, hashes) }

// PrefetchBlocks starts to load the arena blocks of the bound keys that follow key i.
func (s *Store[K]) PrefetchBlocks(i int) { s.core.PrefetchBlocks(i) }

// Entries returns the entry of each key of the batch.
func (s *Store[K]) Entries() []entry.Ptr { return s.core.Entries() }

// Close frees the store's memory and closes its tier.
func (s *Store[K]) Close() { s.core.Close() }
