package stage

import (
	"context"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Part is the part of a snapshot that one operator of a subtask contributes.
type Part struct {
	Operator string
	snapshot.Unkeyed
	// Committables are those that a sink has prepared at this barrier.
	Committables [][]byte
	// Table is as in snapshot.Operator. The task sets it.
	Table snapshot.Table
	// Keyed is the keyed state, nil if the operator has none.
	Keyed KeyedPart
	// SplitFormat and CommittableFormat are the formats of Splits and Committables, or nil.
	SplitFormat, CommittableFormat *codec.Format
}

// KeyedPart is frozen keyed state, encoded off the stage's goroutine.
type KeyedPart interface {
	States() []snapshot.State
	KeyFormat() codec.Format
	Groups() keygroup.Range
	// FlushDirty writes the entries that were dirty at the barrier to the LSM tier, if the state
	// needs that. Call it before EncodeGroup or Store; the stage may be unable to evict entries
	// until it returns. store is true if StoringPart.Store will be called.
	FlushDirty(store bool) error
	// EncodeGroup writes the sections of a group.
	EncodeGroup(group int, w SectionWriter) error
	// Release frees the frozen state; further calls do nothing. Call it when all groups are encoded
	// or the snapshot is aborted.
	Release()
}

// StoringPart is a KeyedPart that can store itself in its own files. Store follows FlushDirty, off
// the stage's goroutine. It writes through up, and sets either File and Deltas or Native of
// sub. If it returns false, the caller encodes the part instead.
//
// Store is called for checkpoints, whose files later checkpoints may share, and for savepoints with
// Barrier.Native, which own their files. up names and locates the files accordingly, and knows
// which earlier files the part may refer to.
type StoringPart interface {
	KeyedPart
	Store(ctx context.Context, b *Barrier, up *snapshot.Upload, sub *snapshot.Subtask) (stored bool, err error)
}

// SectionWriter takes the sections of one operator and key group.
type SectionWriter = heap.GroupWriter
