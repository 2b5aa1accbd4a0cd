package table

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"

	"github.com/weirstream/weir/internal/operator/tables"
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

// FromEdits returns the table that results from a stream of edits. The edits of one subtask apply in
// their order. Edits of different subtasks have an order only if a checkpoint is between them.
// Truncate and Prune visit every row, and a checkpoint waits for them.
//
//go:noinline
func FromEdits[K comparable, V any](s stream.Stream[Edit[K, V]], id string, opts ...stream.Option) Table[K, V] {
	c := begin(id, "table", opts, declare.KeyBy(declare.Stream(s), func(e Edit[K, V]) K { return e.Key }))
	return Table[K, V]{tables.FromEdits(c, tables.TypeOf[K, V](), func(record erased.Ref) tables.Edit {
		e := erased.As[Edit[K, V]](record)
		return tables.Edit{Kind: uint8(e.Kind), Generation: e.Generation, Value: erased.RefTo(&e.Value)}
	})}
}
