package operator

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
)

// This file gives an operator the values of a state in the encoding of snapshots.

// Field returns the field of a declared state. The operator must have been opened.
func (k *Keyed) Field(state string) *entry.Field {
	return k.states.fields[slices.IndexFunc(k.states.fields, func(f *entry.Field) bool { return f.Name == state })]
}

// PeekTimer returns the earliest timer of an item's key in a declared domain, or math.MaxInt64 if the key has none.
// Like EachStored, it caches no entry and marks none as changed.
func (k *Keyed) PeekTimer(item liveread.Item, domain entry.Domain) (at int64, err error) {
	field := len(k.states.fields) + slices.Index(k.states.timers, domain) // See States.layout.
	pieces, err := k.store.peek(item, field)
	if err != nil || len(pieces) == 0 {
		return math.MaxInt64, err
	}
	return heap.EarliestTimer(pieces[0]), nil
}

// EachEntry is EachStored for a store without a tier. It passes the entries, which visit must not change.
func (k *Keyed) EachEntry(f *entry.Field, visit func(key erased.Ref, p entry.Ptr) error) error {
	key, groups := k.keys.New(), groupsOf(k.Context)
	for g := groups.First; g <= groups.Last && k.Context.Context.Err() == nil; g++ {
		err := k.store.EachEntry(g, f, func(encoded []byte, p entry.Ptr) error {
			if err := k.store.decodeKey(encoded, key); err != nil {
				return err
			}
			return visit(key, p)
		})
		if err != nil {
			return err
		}
	}
	return k.Context.Context.Err()
}

// EachStored calls visit with each key that has a single value in a field. Unlike EachKey it caches no entry and
// marks none as changed. No batch may be in progress.
func (k *Keyed) EachStored(f *entry.Field, visit func(key erased.Ref, hash uint32, value []byte) error) error {
	field, groups := slices.Index(k.states.fields, f), groupsOf(k.Context)
	admit := func(int) error { return nil }
	for g := groups.First; g <= groups.Last && k.Context.Context.Err() == nil; g++ {
		keys, hashes := k.store.keys(g)
		for i, hash := range hashes {
			key := k.keys.At(keys, i)
			pieces, err := k.store.peek(liveread.Item{Key: k.keys.Value(key), Hash: hash, Admit: admit}, field)
			if err == nil && len(pieces) > 0 {
				err = visit(key, hash, pieces[0])
			}
			if err != nil {
				return err
			}
		}
	}
	return k.Context.Context.Err()
}
