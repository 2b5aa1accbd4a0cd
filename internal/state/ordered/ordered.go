// Package ordered defines the store from which live reads take the rows of a served table: a sorted map of bytes
// with cheap snapshots. Package memtree implements it in memory, and package lsm on local disk. It is no part of
// any checkpoint.
package ordered

import (
	"bytes"

	"github.com/weirstream/weir/internal/state/memory"
)

// Store is a map that is sorted by the bytes of its keys. One goroutine owns it. It keeps no argument.
type Store interface {
	Put(key, value []byte) error
	Delete(key []byte) error
	// Snapshot returns the present entries, which later changes do not affect.
	Snapshot() (Snapshot, error)
	// Close releases the store. All its snapshots must be closed.
	Close()
}

// Sharer is a Store whose values can remain in the arena of keyed state, so that they are stored only once.
type Sharer interface {
	Store
	// Share precedes all changes. The arena must outlive the store, and belong to the same goroutine. convert appends
	// the value of a block, on any goroutine. It is nil if a block is its value.
	Share(values *memory.Arena, convert func(dst, block []byte) []byte)
	// PutBlock is Put for a block that never changes. Only the store may free it, and does so once the key has changed
	// again and no snapshot contains the block. Close frees no blocks.
	PutBlock(key []byte, value memory.Span) error
}

// Snapshot is one version of a Store. It is safe for concurrent use until Close.
type Snapshot interface {
	// Get calls found if the key has a value. found must neither change nor keep the value.
	Get(key []byte, found func(value []byte)) error
	// Walk returns a cursor before the first entry within the bounds.
	Walk(b Bounds, descending bool) (Cursor, error)
	Close()
}

// Cursor visits entries in order.
type Cursor interface {
	// Next returns the next entry, which is valid until the next call. ok is false at the end and after an error.
	Next() (key, value []byte, ok bool)
	// Close returns the error that has ended the walk, if there is one.
	Close() error
}

// Bounds select the keys from Lower up to, but excluding, Upper. A nil Upper is no bound.
type Bounds struct{ Lower, Upper []byte }

// Contains reports whether a key is within the bounds.
func (b Bounds) Contains(key []byte) bool {
	return bytes.Compare(key, b.Lower) >= 0 && (b.Upper == nil || bytes.Compare(key, b.Upper) < 0)
}

// Empty reports whether no key is within the bounds.
func (b Bounds) Empty() bool { return !b.Contains(b.Lower) }

// From excludes the keys before key.
func (b *Bounds) From(key []byte) {
	if bytes.Compare(key, b.Lower) > 0 {
		b.Lower = key
	}
}

// After excludes the keys up to and including key.
func (b *Bounds) After(key []byte) { b.From(append(key[:len(key):len(key)], 0)) }

// Before excludes the keys from key on. A nil key excludes nothing.
func (b *Bounds) Before(key []byte) {
	if key != nil && (b.Upper == nil || bytes.Compare(key, b.Upper) < 0) {
		b.Upper = key
	}
}

// Within excludes the keys that do not begin with prefix.
func (b *Bounds) Within(prefix []byte) {
	b.From(prefix)
	b.Before(PrefixEnd(prefix))
}

// PrefixEnd returns the smallest key after all keys that begin with prefix, or nil if there is none.
func PrefixEnd(prefix []byte) []byte {
	b := bytes.Clone(prefix)
	for i := len(b) - 1; i >= 0; i-- {
		b[i]++
		if b[i] != 0 {
			return b[:i+1]
		}
	}
	return nil
}
