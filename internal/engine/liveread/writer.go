package liveread

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/ordered"
)

// A Writer applies its changes to the store when it has this many bytes or changes.
const (
	maxPendingBytes   = 256 << 10
	maxPendingChanges = 4096
)

// Writer keeps the sorted rows of one subtask of a served table. It belongs to the subtask's goroutine. The operator
// calls Open, Share, Set, SetBlock and Delete, and its task calls the other methods.
type Writer struct {
	table    *servedTable
	subtask  int
	newStore func() (ordered.Store, error)
	store    ordered.Store
	field    *entry.Field
	open     sync.WaitGroup
	// sharer is the store, and blocks the arena of its values. Both are nil unless Share has succeeded.
	sharer ordered.Sharer
	blocks *memory.Arena

	// pending has the changes that the store lacks, and data their keys and values. Only the last change of a key
	// reaches the store.
	pending []pendingChange
	data    []byte
	// spans has the blocks of the pending changes, and spanBytes is their size.
	spans     []memory.Span
	spanBytes int
	// touched has the keys that the store has received since the last version.
	touched touchedKeys

	// last is the newest version, or nil. stale is true if the rows have changed since.
	last          *version
	stale, loaded bool
	// asked is true if an epoch will follow the changes so far.
	asked bool
	// pendingLimit is this subtask's part of maxPendingChanges.
	pendingLimit int
}

// pendingChange has its key in data[key:value], and its value in data[value:end].
type pendingChange struct {
	rank            uint64
	key, value, end int
	// index is the position of arrival. The offsets do not tell it, because a key and a value can be empty.
	index int32
	// span is the position in spans, from 1, or 0 if the value is in data.
	span    uint16
	deletes bool
}

// NewWriter returns the writer of a subtask, or nil if its stage does not serve a table. e may be nil.
func (e *Epochs) NewWriter(s *graph.Stage, subtask int, newStore func() (ordered.Store, error)) *Writer {
	if e == nil || !s.Head().Served {
		return nil
	}
	t := e.tables[slices.IndexFunc(e.tables, func(t *servedTable) bool { return t.stage == s })]
	// The buffers of a table do not grow with its parallelism, down to those for a small batch.
	limit := maxPendingChanges / min(max(s.Parallelism/2, 1), 16)
	return &Writer{table: t, subtask: subtask, newStore: newStore, touched: touchedKeys{lost: true}, pendingLimit: limit}
}

// Open creates the store. field is the state that holds the rows. Its Decode must be safe for concurrent use.
func (w *Writer) Open(field *entry.Field) (err error) {
	w.field = field
	w.store, err = w.newStore()
	return err
}

// Share reports whether the store is an ordered.Sharer, and calls its method if so.
func (w *Writer) Share(blocks *memory.Arena, convert func(dst, block []byte) []byte) bool {
	sharer, ok := w.store.(ordered.Sharer)
	if ok {
		sharer.Share(blocks, convert)
		w.sharer, w.blocks = sharer, blocks
	}
	return ok
}

// SetBlock is Set with the contract of ordered.Sharer.PutBlock. Share must have succeeded.
func (w *Writer) SetBlock(key erased.Ref, value memory.Span) error {
	w.spans = append(w.spans, value)
	w.spanBytes += value.Len
	return w.add(key, nil, pendingChange{span: uint16(len(w.spans))})
}

// Set sets the row of *key to a value in the encoding of snapshots.
func (w *Writer) Set(key erased.Ref, value []byte) error { return w.add(key, value, pendingChange{}) }

// Delete deletes the row of *key, if there is one.
func (w *Writer) Delete(key erased.Ref) error { return w.add(key, nil, pendingChange{deletes: true}) }

func (w *Writer) add(key erased.Ref, value []byte, c pendingChange) error {
	c.key, c.index = len(w.data), int32(len(w.pending))
	w.data = w.table.target.sortable.Append(w.data, key)
	c.rank, c.value = keygroup.Order{}.Rank(w.data[c.key:]), len(w.data)
	w.data = append(w.data, value...)
	c.end = len(w.data)
	w.pending = append(w.pending, c)
	w.changed()
	if len(w.data)+w.spanBytes >= maxPendingBytes || len(w.pending) >= w.pendingLimit {
		return w.apply()
	}
	return nil
}

func (w *Writer) changed() {
	w.stale = true
	if w.loaded && !w.asked {
		w.asked = true
		w.table.ask(w.subtask)
	}
}

// Loaded follows the rows of the initial load. w may be nil.
func (w *Writer) Loaded() {
	if w != nil && !w.loaded {
		w.loaded = true
		w.changed()
	}
}

func (w *Writer) keyOf(c pendingChange) []byte { return w.data[c.key:c.value] }

// apply passes the pending changes to the store, in the order of their keys.
func (w *Writer) apply() (err error) {
	slices.SortFunc(w.pending, func(a, b pendingChange) int {
		if a.rank != b.rank {
			return cmp.Compare(a.rank, b.rank)
		}
		return cmp.Or(bytes.Compare(w.keyOf(a), w.keyOf(b)), cmp.Compare(a.index, b.index))
	})
	for i, c := range w.pending {
		key := w.keyOf(c)
		if i+1 < len(w.pending) && bytes.Equal(key, w.keyOf(w.pending[i+1])) {
			if c.span > 0 {
				w.blocks.Free(w.spans[c.span-1].Block)
			}
			continue
		}
		w.touched.add(key)
		switch {
		case c.deletes:
			err = w.store.Delete(key)
		case c.span > 0:
			err = w.sharer.PutBlock(key, w.spans[c.span-1])
		default:
			err = w.store.Put(key, w.data[c.value:c.end])
		}
		if err != nil {
			return err
		}
	}
	w.pending, w.data = w.pending[:0], w.data[:0]
	w.spans, w.spanBytes = w.spans[:0], 0
	if cap(w.data) > 4*maxPendingBytes {
		w.data = nil
	}
	return nil
}

// Dirty reports whether the rows have changed since the last call of EndEpoch. w may be nil.
func (w *Writer) Dirty() bool { return w != nil && w.asked }

// EndEpoch, Checkpoint and EndInput follow the last change before a cut. w may be nil.
func (w *Writer) EndEpoch() error { return w.seal(epochCut, 0) }

// Checkpoint is described at EndEpoch.
func (w *Writer) Checkpoint(id int64) error { return w.seal(checkpointCut, id) }

// EndInput is described at EndEpoch.
func (w *Writer) EndInput() error { return w.seal(endCut, 0) }

func (w *Writer) seal(kind cutKind, checkpoint int64) error {
	if w == nil {
		return nil
	}
	var touched touchedKeys
	if w.loaded && w.stale {
		if err := w.renewVersion(); err != nil {
			return err
		}
		touched, w.touched = w.touched, touchedKeys{}
		touched.number = w.last.number
	}
	w.asked = w.asked && kind != epochCut
	w.table.seal(w.subtask, kind, checkpoint, w.last, touched)
	return nil
}

func (w *Writer) renewVersion() error {
	if err := w.apply(); err != nil {
		return err
	}
	if w.last == nil { // Later changes rarely need the buffers of the load.
		w.pending, w.data, w.spans = nil, nil, nil
	}
	s, err := w.store.Snapshot()
	if err != nil {
		return err
	}
	w.open.Add(1)
	v := &version{Snapshot: s, number: 1, field: w.field, open: &w.open}
	if w.last != nil {
		v.number += w.last.number
	}
	w.last.release()
	w.last, w.stale = v.retain(), false
	return nil
}

// Close makes the tables of the region unavailable, waits for the reads in progress, and closes the store. It
// may follow a failed Open, or none. w may be nil.
func (w *Writer) Close() {
	if w == nil {
		return
	}
	w.table.epochs.close()
	w.last.release()
	w.open.Wait()
	if w.store != nil {
		w.store.Close()
	}
	w.last, w.store = nil, nil
}

// touchedKeys are the keys that may differ between a version and the one before it.
type touchedKeys struct {
	number int64
	// keys has the length and the bytes of each key. It is nil if lost is true.
	keys []byte
	lost bool
}

func (t *touchedKeys) add(key []byte) {
	t.lost = t.lost || len(t.keys)+len(key) > maxTouchedBytes
	if t.lost {
		t.keys = nil
		return
	}
	t.keys = append(binary.AppendUvarint(t.keys, uint64(len(key))), key...)
}

// each calls visit with each key.
func (t *touchedKeys) each(visit func(key []byte)) {
	for rest := t.keys; len(rest) > 0; {
		n, size := binary.Uvarint(rest)
		visit(rest[size : size+int(n)])
		rest = rest[size+int(n):]
	}
}
