package tables

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/anycodec"
)

// row is a change of a table, and the record between its operators.
type row[K comparable, V any] struct {
	Key     K
	Value   V
	Deleted bool
	// Inserted is true only if no consumer has a row for the key. If an operator then rejects the row, it has
	// nothing to delete.
	Inserted bool `json:"-"`
	// Partial is true for a repeated row that stems from stored rows which are not whole; see repeat.go.
	Partial bool `json:"-"`
}

// envelope is a change on its way between the operators of one call.
type envelope[A, K comparable, V any] struct {
	// Address is a group, a foreign key or a route.
	Address A
	// Move is 0 unless the change is one half of a move; see moves.go.
	Move int64
	Row  row[K, V]
}

// Type describes the rows of a table. It is immutable.
type Type struct {
	Key   *Key
	Value *anycodec.Type

	// edge distributes records of the type row by their keys.
	edge   *stage.HashEdge
	fields rowFields
}

// rowFields locates the fields of a row.
type rowFields struct{ key, value, deleted, inserted, partial erased.Field }

// TypeOf returns the description of a table.
//
//go:noinline
func TypeOf[K comparable, V any]() *Type {
	return newType(KeyOf[K](), anycodec.TypeOf[V](), stage.NewHashEdge(func(r row[K, V]) K { return r.Key }))
}

func newType(key *Key, value *anycodec.Type, edge *stage.HashEdge) *Type {
	records := edge.Layout().Records.Reflect
	return &Type{key, value, edge, rowFields{
		key:      erased.FieldNamed(records, "Key"),
		value:    erased.FieldNamed(records, "Value"),
		deleted:  erased.FieldNamed(records, "Deleted"),
		inserted: erased.FieldNamed(records, "Inserted"),
		partial:  erased.FieldNamed(records, "Partial"),
	}}
}

func (t *Type) records() *erased.Type { return t.edge.Layout().Records }

// change is a row without its type. value is nil for a deletion.
type change struct {
	key, value erased.Ref
	inserted   bool
}

// read returns the fields of a row.
func (t *Type) read(row erased.Ref) change {
	c := change{key: t.fields.key.In(row), inserted: *erased.As[bool](t.fields.inserted.In(row))}
	if !*erased.As[bool](t.fields.deleted.In(row)) {
		c.value = t.fields.value.In(row)
	}
	return c
}

func (t *Type) isPartial(row erased.Ref) bool {
	return *erased.As[bool](t.fields.partial.In(row))
}

// Envelopes describes the envelopes of the rows of one Type. It is immutable.
type Envelopes struct {
	// address is nil if the envelopes are distributed by the keys of their rows.
	address                           *Key
	collections                       collections
	edge                              *stage.HashEdge
	addressField, moveField, rowField erased.Field
}

// Addressed returns the envelopes that bring rows to a group or a foreign key of the type A.
//
//go:noinline
func Addressed[A, K comparable, V any]() *Envelopes {
	return newEnvelopes(KeyOf[A](), collectionsOf[K](), stage.NewHashEdge(func(e envelope[A, K, V]) A { return e.Address }))
}

// Answers returns the envelopes that bring the results of JoinOn back to their primary keys.
//
//go:noinline
func Answers[K comparable, V any]() *Envelopes {
	return newEnvelopes(nil, collections{}, stage.NewHashEdge(func(e envelope[route, K, V]) K { return e.Row.Key }))
}

func newEnvelopes(address *Key, c collections, edge *stage.HashEdge) *Envelopes {
	records := edge.Layout().Records.Reflect
	return &Envelopes{address, c, edge, erased.FieldNamed(records, "Address"), erased.FieldNamed(records, "Move"), erased.FieldNamed(records, "Row")}
}

func (e *Envelopes) records() *erased.Type { return e.edge.Layout().Records }

func (e *Envelopes) move(envelope erased.Ref) *int64 {
	return erased.As[int64](e.moveField.In(envelope))
}

func (e *Envelopes) row(envelope erased.Ref) erased.Ref { return e.rowField.In(envelope) }

// input returns a stream of the envelopes as an input that is keyed by key.
func (e *Envelopes) input(s declare.Stream, key *Key) declare.Input {
	return declare.Input{Stream: s, Records: e.records(), Keys: key.keyed, Edge: e.edge}
}

// output emits rows, or envelopes with rows.
type output struct {
	rows *Type
	to   *stage.Emitter
	// record is the next record, and the following fields point into it. A function may write its result to *value.
	record, key, value erased.Ref
	flags              struct{ deleted, inserted, partial *bool }
	// address and move are nil unless the records are envelopes.
	address erased.Ref
	move    *int64
	// partial is row.Partial of the next records.
	partial bool
}

// newOutput returns the output of an emitter. envelopes is nil if the records are rows.
func newOutput(to *stage.Emitter, rows *Type, envelopes *Envelopes) output {
	o := output{rows: rows, to: to, record: to.Records().NewPadded()}
	row := o.record
	if envelopes != nil {
		o.address = envelopes.addressField.In(o.record)
		o.move = envelopes.move(o.record)
		row = envelopes.row(o.record)
	}
	o.key, o.value = rows.fields.key.In(row), rows.fields.value.In(row)
	o.flags.deleted = erased.As[bool](rows.fields.deleted.In(row))
	o.flags.inserted = erased.As[bool](rows.fields.inserted.In(row))
	o.flags.partial = erased.As[bool](rows.fields.partial.In(row))
	return o
}

// emit emits a change, unless it deletes a row that no consumer has.
func (o *output) emit(c change) {
	if !c.value.IsNil() || !c.inserted {
		o.write(c)
	}
}

// send emits an envelope, whose address the caller has set.
func (o *output) send(c change, move int64) {
	*o.move = move
	if move != 0 {
		o.write(c)
	} else {
		o.emit(c)
	}
}

func (o *output) write(c change) {
	t := o.rows
	t.Key.Set(o.key, c.key)
	if c.value.IsNil() {
		t.Value.Clear(o.value)
	} else if c.value != o.value {
		t.Value.Set(o.value, c.value)
	}
	*o.flags.deleted = c.value.IsNil()
	*o.flags.inserted = c.inserted
	*o.flags.partial = o.partial
	o.to.Emit(o.record, connector.NoTimestamp)
}
