package operator

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// keyedPart is the frozen state of a store. It implements stage.StoringPart and chooses the
// file format in which the state is stored.
type keyedPart struct {
	*heap.Frozen
	states []snapshot.State
	key    codec.Format
	// raw is the state that a user function has encoded itself.
	raw []cell.RawPart
	// chain is nil unless checkpoints of state in memory are incremental.
	chain *heap.Chain
}

// newKeyedPart freezes a store and adds raw state, which is frozen already.
func newKeyedPart(s *store, key codec.Format, raw []cell.RawPart) keyedPart {
	p := keyedPart{Frozen: s.Freeze(), states: slices.Clone(s.States()), key: key, raw: raw, chain: s.Chain()}
	for _, r := range raw {
		p.states = append(p.states, r.State)
	}
	return p
}

func (p keyedPart) States() []snapshot.State { return p.states }
func (p keyedPart) KeyFormat() codec.Format  { return p.key }

// FlushDirty implements stage.KeyedPart.
func (p keyedPart) FlushDirty(store bool) error { return p.Frozen.FlushDirty(store && len(p.raw) == 0) }

// Store implements stage.StoringPart. The files of the LSM backend cannot hold raw state.
func (p keyedPart) Store(ctx context.Context, b *stage.Barrier, up *snapshot.Upload, sub *snapshot.Subtask) (stored bool, err error) {
	switch {
	case p.HasFiles() && len(p.raw) == 0:
		sub.Rewritten = p.Rewritten()
		sub.Native, err = p.StoreNative(ctx, up)
		return true, err
	case p.chain != nil && p.IsInMemory() && b.Kind != snapshot.Savepoint:
		sub.Rewritten = p.Rewritten()
		return true, p.chain.Store(ctx, p, up, sub)
	}
	return false, nil
}

// Unchanged implements heap.ChainPart. Changes to raw state are not tracked.
func (p keyedPart) Unchanged(since uint32) bool { return len(p.raw) == 0 && p.Frozen.Unchanged(since) }

func (p keyedPart) EncodeGroup(group int, w stage.SectionWriter) error {
	if err := p.Frozen.EncodeGroup(group, w); err != nil {
		return err
	}
	return p.encodeRaw(group, w)
}

// EncodeDelta implements heap.ChainPart. Raw state is always written in full.
func (p keyedPart) EncodeDelta(since uint32, group int, w stage.SectionWriter) error {
	if err := p.Frozen.EncodeDelta(since, group, w); err != nil {
		return err
	}
	return p.encodeRaw(group, w)
}

func (p keyedPart) encodeRaw(group int, w stage.SectionWriter) error {
	for _, r := range p.raw {
		b := r.Group(group)
		if len(b) == 0 {
			continue
		}
		if err := w.Section(r.State, 1, b); err != nil {
			return fmt.Errorf("raw state %q: %w", r.State.Name, err)
		}
	}
	return nil
}
