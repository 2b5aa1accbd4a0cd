package table

import (
	"math"
	"reflect"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// Table is a changing set of rows of type V with primary keys of type K. It is a small value, and may
// be used any number of times.
type Table[K comparable, V any] struct {
	job *stream.Job
	// node emits row[K, V]. The records of one key leave one subtask, in order.
	node *graph.Node
}

// Upsert sets the row of a key, or deletes it if Value is nil.
type Upsert[K comparable, V any] = connector.Upsert[K, V]

// row is the record between tables. It may repeat the current value or delete an absent key. It has no
// old value: each operator remembers what a key has contributed, so a function that has changed at a
// restore cannot take back something that was never added.
type row[K comparable, V any] struct {
	Key     K
	Value   V
	Deleted bool
}

// value returns nil for a deletion.
func (r *row[K, V]) value() *V {
	if r.Deleted {
		return nil
	}
	return &r.Value
}

// byKey returns the edge through which an operator that is keyed by K consumes t.
func (t Table[K, V]) byKey() graph.Edge {
	return hashEdge(t.node, func(r row[K, V]) K { return r.Key })
}

func hashEdge[K comparable, T any](from *graph.Node, key func(T) K) graph.Edge {
	return graph.Edge{From: from, Partition: graph.Hash, Body: stage.HashEdge[K, T]{Key: key}}
}

// From reads a table from a source, such as kafka.TableSource or kafka.DebeziumSource. The upserts of
// one key must be in one split, because only a split has an order. An upsert that repeats the stored row
// and the deletion of an absent key have no effect.
//
// The source has the id, and the operator ID-rows stores the rows.
func From[K comparable, V any, S connector.Split, E any](j *stream.Job, id string, src connector.Source[Upsert[K, V], S, E], opts ...stream.Option) Table[K, V] {
	d := declare(j, id, "table", opts)
	upserts := stream.FromWith(j, id, src, d.connectorOptions(), watermark.NoEventTime[Upsert[K, V]]())
	_, edges := builder().KeyedInput(stream.KeyBy(upserts, func(u Upsert[K, V]) K { return u.Key }))
	return addLatest[K](d, d.helper("rows", edges...), func(u *Upsert[K, V]) *V { return u.Value })
}

// Latest returns the table whose row for each key is the record of s that has arrived last. With the
// option stream.DeleteWhen, a record can delete the row instead. Records of one key that come from
// different subtasks arrive in no particular order.
func Latest[K comparable, V any](s stream.Keyed[K, V], id string, opts ...stream.Option) Table[K, V] {
	job, edges := builder().KeyedInput(s)
	d := declare(job.(*stream.Job), id, "table", opts, edges...)
	given, deletes := d.Take("DeleteWhen")
	isDeletion, _ := given.(func(V) bool)
	if deletes && isDeletion == nil {
		d.Failf("operator %q: DeleteWhen needs a func(%v) bool that is not nil, but has a %T", id, reflect.TypeFor[V](), given)
	}
	return addLatest[K](d, d.node, func(v *V) *V {
		if deletes && isDeletion(*v) {
			return nil
		}
		return v
	})
}

func addLatest[K comparable, In, V any](d declaration, n *graph.Node, value func(*In) *V) Table[K, V] {
	stored := rowOptions[V](d)
	addKeyed(d, n, func() keyedOperator[K] { return &latestOp[K, In, V]{value: value, stored: stored} })
	return Table[K, V]{d.job, n}
}

// latestOp stores the rows of From and Latest.
type latestOp[K comparable, In, V any] struct {
	keyed[K, row[K, V]]
	value  func(*In) *V
	stored []state.Option
	rows   storedRows[V]
}

func (o *latestOp[K, In, V]) DeclareStates(r *state.Registry) {
	o.rows = newStoredRows[V](r, "rows", o.stored)
}
func (o *latestOp[K, In, V]) Input() any { return inputOf(&o.keyed, o.apply) }

func (o *latestOp[K, In, V]) Flush() error { return o.flushRows(o) }

func (o *latestOp[K, In, V]) RepeatRow(key K) error {
	v, err := o.rows.get()
	if v != nil {
		o.emit(row[K, V]{Key: key, Value: *v})
	}
	return err
}

// Overdue implements stage.Interruptible. It makes the stage begin with the final watermark, so that a
// table holds back no event time whatever the watermarks of its input are.
func (o *latestOp[K, In, V]) Overdue() (int64, bool) { return math.MaxInt64, true }

func (o *latestOp[K, In, V]) apply(key K, _ uint32, in *In) error {
	var v *V
	var changed bool
	err := o.Context.Try(func() (err error) {
		v = o.value(in)
		_, changed, err = o.rows.replace(v)
		return err
	})
	switch {
	case !changed:
	case v == nil:
		o.emit(row[K, V]{Key: key, Deleted: true})
	default:
		o.emit(row[K, V]{Key: key, Value: *v})
	}
	return err
}
