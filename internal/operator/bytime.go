package operator

import (
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
)

// This file serves the operators that keep state by time, beside the store. See the package comment.

// Contains sets found[i] to whether the key i has state in the store. No batch may be in progress. If the store has
// moved keys to the disk since the last call of Place, it may also report keys without state.
func (k *Keyed) Contains(keys erased.Slice, hashes []uint32, found []bool) {
	k.store.contains(keys, hashes, found)
}

// UseKey names *key in failures and warnings, until the next Seek or EndBatch. No state can be used meanwhile.
func (k *Keyed) UseKey(key erased.Ref) {
	k.Cursor.P = nil
	k.unbound = key
	k.running = keyedCode
}

// PrefetchOnly makes records prefetch the blocks of only one field, or of all fields if f is nil. It affects only speed.
func (k *Keyed) PrefetchOnly(f *entry.Field) { k.main.PrefetchOnly(f) }

// AppendKey appends the snapshot encoding of *key.
func (k *Keyed) AppendKey(dst []byte, key erased.Ref) []byte { return k.store.appendKey(dst, key) }

// KeyList is a batch of keys that are decoded to find their state. A key may refer to its encoding, so user
// code must not receive it; see LoadKey.
type KeyList struct {
	Keys   erased.Slice
	Hashes []uint32
}

// Resize prepares the list for n keys, which the caller must set with DecodeKey.
func (k *Keyed) Resize(l *KeyList, n int) {
	if l.Keys.Cap < n {
		l.Keys, l.Hashes = k.keys.Make(2*n), make([]uint32, 2*n)
	}
	l.Keys.Len, l.Hashes = n, l.Hashes[:n]
}

// DecodeKey sets the key i of a list to a result of AppendKey.
func (k *Keyed) DecodeKey(l *KeyList, i int, hash uint32, src []byte) error {
	to := k.keys.At(l.Keys, i)
	l.Hashes[i] = hash
	if k.keys.isString {
		*erased.As[string](to) = unsafe.String(unsafe.SliceData(src), len(src))
		return nil
	}
	return k.store.decodeKey(src, to)
}

// A SideStore is a further store of an operator, for state that all its keys lose at the same time. It has
// one field of a fixed size, and no timers. The operator adds it to snapshots in FreezeByTime.
type SideStore struct {
	store  *store
	cursor entry.Cursor
}

// Footprint returns the bytes that the side store has in the pool.
func (side *SideStore) Footprint() int64 { return side.store.Footprint() }

// NewSideStore returns an empty side store, which Close releases.
func (k *Keyed) NewSideStore(field *entry.Field) (_ *SideStore, err error) {
	c, side := k.Context, new(SideStore)
	side.store, err = k.keys.newStore(heap.Options{
		Operator: c.Operator, Fields: []*entry.Field{field}, Cursor: &side.cursor, MaxParallelism: c.MaxParallelism, Range: groupsOf(c), Pool: c.Pool,
	})
	if err != nil {
		return nil, err
	}
	side.cursor.Arena.OnFailure(k.abort)
	k.sideStores = append(k.sideStores, side)
	return side, nil
}

// CloseSideStore releases a side store early. Pending snapshots can still read it.
func (k *Keyed) CloseSideStore(side *SideStore) {
	k.sideStores = slices.DeleteFunc(k.sideStores, func(s *SideStore) bool { return s == side })
	side.store.Close()
}

// VisitSideStore calls fn with each entry of a side store, while its key is the current key of the main store.
// No batch may be in progress.
func (k *Keyed) VisitSideStore(side *SideStore, fn func(entry.Ptr) error) error {
	var list KeyList
	k.Resize(&list, eachKeyBatch)
	entries := make([]entry.Ptr, 0, eachKeyBatch)
	flush := func() error {
		left := entries
		entries = entries[:0]
		return k.VisitKeys(k.keys.Sub(list.Keys, 0, len(left)), list.Hashes, func(erased.Ref) error {
			p := left[0]
			left = left[1:]
			return fn(p)
		})
	}
	for p := range side.store.Scattered() {
		if len(entries) == eachKeyBatch {
			if err := flush(); err != nil {
				return err
			}
		}
		side.store.loadKey(k.keys.At(list.Keys, len(entries)))
		list.Hashes[len(entries)] = *entry.Hash(p)
		entries = append(entries, p)
	}
	return flush()
}

// Freeze starts a snapshot of the side store. The caller must release it.
func (side *SideStore) Freeze() *heap.Frozen { return side.store.Freeze() }

// BeginIn is BeginKeys for the entries of a side store.
func (k *Keyed) BeginIn(side *SideStore, keys erased.Slice, hashes []uint32) {
	k.store = side.store
	_ = k.BeginKeys(keys, hashes, nil) // Only timers can fail.
}

// AppendDraining appends the current entry of Drain and some that follow it, for prefetching.
func (side *SideStore) AppendDraining(dst []entry.Ptr) []entry.Ptr {
	return side.store.AppendDraining(dst)
}

// Drain removes up to budget keys from a side store, and returns their number. It first calls fn for each, as it
// would call OnTimer for the time at. If more is true, the side store takes no records until further calls have
// emptied it. After an error, which must end the task, fn is not called for the remaining keys.
func (k *Keyed) Drain(side *SideStore, at int64, budget int, fn func(erased.Ref) error) (n int, more bool, err error) {
	current := &k.Context.Current
	k.store = side.store
	k.running = keyedCode
	current.InTimer = true
	current.Timer = at
	n, more = side.store.Drain(budget, func() {
		if err == nil {
			k.Cursor.P = side.cursor.P
			err = fn(k.LoadKey())
		}
	})
	k.store = k.main
	k.Cursor.P = nil
	k.running = noUserCode
	current.InTimer = false
	return n, more, err
}
