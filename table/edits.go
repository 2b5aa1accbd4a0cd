package table

import (
	"cmp"
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// Edit is a record of a connector that can also delete rows without knowing their keys; see FromEdits.
type Edit[K comparable, V any] struct {
	Kind EditKind
	// Generation identifies one reading of the whole table. A connector that reads the table again sets
	// the rows with a new generation, and then emits Prune.
	Generation uint32
	Key        K
	Value      V
}

// EditKind is the operation of an Edit.
type EditKind uint8

const (
	// Set sets the row of Key to Value, and stores Generation with it.
	Set EditKind = iota
	// Delete deletes the row of Key.
	Delete
	// Truncate deletes all rows.
	Truncate
	// Prune deletes the rows whose last Set had another Generation.
	Prune
)

func (e *Edit[K, V]) appliesToAll() bool { return e.Kind == Truncate || e.Kind == Prune }

// FromEdits returns the table that results from a stream of edits. The edits of one subtask apply in
// their order. Edits of different subtasks have an order only if a checkpoint is between them.
// Truncate and Prune visit every row, and a checkpoint waits for them.
func FromEdits[K comparable, V any](s stream.Stream[Edit[K, V]], id string, opts ...stream.Option) Table[K, V] {
	c := begin(id, "table", opts, inputOf(stream.KeyBy(s, func(e Edit[K, V]) K { return e.Key })))
	for i := range c.Inputs {
		c.Inputs[i].Body = stage.BroadcastHashEdge{HashEdge: c.In[0].Edge, ToAll: func(e unsafe.Pointer) bool { return (*Edit[K, V])(e).appliesToAll() }}
	}
	stored := rowOptions[V](c)
	return addTable[K, V](c, func() logic {
		return &editOp[K, V]{latestOp: latestOp[K, V, V]{value: func(v *V) *V { return v }, stored: stored}}
	})
}

// editOp stores the rows of FromEdits.
type editOp[K comparable, V any] struct {
	latestOp[K, V, V]
	generation state.Value[uint32]
	// newest is the generation of the last Set. generations counts how often it has changed, from the first Set on.
	newest      uint32
	generations int
}

func (o *editOp[K, V]) bind(k *keyed) {
	o.latestOp.bind(k)
	o.generation = state.ValueIn[uint32](k.Registry, "generation")
	edit := loop(k, o.edit)
	k.In[0].Receive = func(rows *stage.Rows) error {
		if edits := stage.Vals[Edit[K, V]](rows); len(edits) == 1 && edits[0].appliesToAll() {
			return o.editAll(&edits[0])
		}
		return edit(rows)
	}
}

func (o *editOp[K, V]) editAll(e *Edit[K, V]) error {
	if e.Kind == Prune && o.k.Context.Restore == nil && o.generations == 1 && e.Generation == o.newest {
		return nil // The first load has nothing to prune.
	}
	err := o.k.EachKey(func(key unsafe.Pointer) error {
		if generation, err := o.generation.Get(); err != nil || e.Kind == Prune && generation == e.Generation {
			return err
		}
		emit(o.k, row[K, V]{Key: *(*K)(key), Deleted: true})
		return cmp.Or(o.generation.Clear(), o.rows.set(nil))
	})
	if err != nil {
		return o.k.Fail(err)
	}
	return o.k.Main.Err()
}

func (o *editOp[K, V]) edit(key K, hash uint32, e *Edit[K, V]) (err error) {
	var value *V
	switch e.Kind {
	case Set:
		if o.generations == 0 || e.Generation != o.newest {
			o.newest, o.generations = e.Generation, o.generations+1
		}
		value, err = &e.Value, o.generation.Set(e.Generation)
	case Delete:
		err = o.generation.Clear()
	default:
		err = fmt.Errorf("the edit has the invalid kind %d", e.Kind)
	}
	if err != nil {
		return err
	}
	return o.apply(key, hash, value)
}
