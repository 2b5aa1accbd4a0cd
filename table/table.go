package table

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/endpoint"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/stream"
)

// Table is a changing set of rows of type V with primary keys of type K. It is a small value, and may
// be used any number of times.
type Table[K comparable, V any] struct {
	t *tables.Table
}

// Upsert sets the row of a key, or deletes it if Value is nil.
type Upsert[K comparable, V any] = connector.Upsert[K, V]

// From reads a table from a source, such as kafka.TableSource or kafka.DebeziumSource. The upserts of
// one key must be in one split, because only a split has an order; between the partitions of those two sources, the
// later timestamp wins. An upsert that repeats the stored row and the deletion of an absent key have no effect.
//
// The source has the id, and the operator ID-rows stores the rows.
//
//go:noinline
func From[K comparable, V any, S connector.Split, E any](j *stream.Job, id string, src connector.Source[Upsert[K, V], S, E], opts ...stream.Option) Table[K, V] {
	source := endpoint.NewRowSource(src, splittime.NoEventTime())
	c, upserts := addSource(j, id, source, opts)
	rows := c.Helper("rows", declare.KeyBy(upserts, func(r endpoint.Row[K, V]) K { return r.Key }))
	return Table[K, V]{storeRows(c, rows, source, tables.TypeOf[K, V](), func(r erased.Ref) erased.Ref {
		return erased.RefTo(erased.As[endpoint.Row[K, V]](r).Value)
	})}
}

// storeRows ends the call of From.
func storeRows(c, rows *declare.Call, src *endpoint.Source, t *tables.Type, value func(erased.Ref) erased.Ref) *tables.Table {
	if src.ReplaysRows() {
		return tables.Replayed(c, rows, t, value, erased.FieldNamed(src.Records().Reflect, "Origin"))
	}
	return tables.Latest(c, rows, t, value)
}

// addSource begins the call of From, and adds its source.
func addSource(j *stream.Job, id string, src *endpoint.Source, opts []stream.Option) (c *declare.Call, upserts declare.Stream) {
	var job *declare.Job
	if j != nil {
		job, _ = declare.Open(j)
	}
	c = begin(id, "table", opts, declare.SourceInput(job, nil))
	source := begin(id, "source", connectorOptions(c), declare.SourceInput(job, src.Records()))
	source.Check(src.Describe(source.Node))
	return c, source.Add()
}

// Latest returns the table whose row for each key is the record of s that has arrived last. With the
// option stream.DeleteWhen, a record can delete the row instead. Records of one key that come from
// different subtasks arrive in no particular order.
func Latest[K comparable, V any](s stream.Keyed[K, V], id string, opts ...stream.Option) Table[K, V] {
	c := begin(id, "table", opts, inputOf(s))
	return Table[K, V]{tables.Latest(c, c, tables.TypeOf[K, V](), unlessDeleted(c))}
}

// unlessDeleted returns a function that returns its record, or nil if stream.DeleteWhen holds for it.
func unlessDeleted(c *declare.Call) func(erased.Ref) erased.Ref {
	isDeletion := c.TakeDeleteWhen(0, "the stream")
	return func(record erased.Ref) erased.Ref {
		if isDeletion != nil && isDeletion(record) {
			return erased.Ref{}
		}
		return record
	}
}
