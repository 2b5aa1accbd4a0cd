package table

import (
	"cmp"
	"unsafe"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// Table is a changing set of rows of type V with primary keys of type K. It is a small value, and may
// be used any number of times.
type Table[K comparable, V any] struct {
	// rows has records of the type row[K, V]. The records of one key leave one subtask, in order.
	// The pointer keeps a Table comparable.
	rows        *declare.Stream
	parallelism int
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

// byKey returns t as the input of an operator that is keyed by K.
func (t Table[K, V]) byKey() declare.Input {
	return declare.KeyBy(orZero(t.rows), func(r row[K, V]) K { return r.Key })
}

func orZero(rows *declare.Stream) declare.Stream { return *cmp.Or(rows, &declare.Stream{}) }

// addTable is addKeyed for an operator whose results are a table.
func addTable[K comparable, V any](c *declare.Call, newLogic func() logic) Table[K, V] {
	return Table[K, V]{new(addKeyed(c, erased.Of[row[K, V]](), newLogic)), c.Parallelism}
}

// From reads a table from a source, such as kafka.TableSource or kafka.DebeziumSource. The upserts of
// one key must be in one split, because only a split has an order. An upsert that repeats the stored row
// and the deletion of an absent key have no effect.
//
// The source has the id, and the operator ID-rows stores the rows.
func From[K comparable, V any, S connector.Split, E any](j *stream.Job, id string, src connector.Source[Upsert[K, V], S, E], opts ...stream.Option) Table[K, V] {
	var job *declare.Job
	if j != nil {
		job, _ = declare.Open(j)
	}
	c := begin(id, "table", opts, declare.SourceInput(job, nil))
	upserts := stream.FromWith(j, id, src, connectorOptions(c), watermark.NoEventTime[Upsert[K, V]]())
	rows := c.Helper("rows", inputOf(stream.KeyBy(upserts, func(u Upsert[K, V]) K { return u.Key })))
	return addLatest[K](rows, rowOptions[V](c), func(u *Upsert[K, V]) *V { return u.Value })
}

// Latest returns the table whose row for each key is the record of s that has arrived last. With the
// option stream.DeleteWhen, a record can delete the row instead. Records of one key that come from
// different subtasks arrive in no particular order.
func Latest[K comparable, V any](s stream.Keyed[K, V], id string, opts ...stream.Option) Table[K, V] {
	c := begin(id, "table", opts, inputOf(s))
	isDeletion := c.TakeDeleteWhen(0, "the stream")
	return addLatest[K](c, rowOptions[V](c), func(v *V) *V {
		if isDeletion != nil && isDeletion(unsafe.Pointer(v)) {
			return nil
		}
		return v
	})
}

func addLatest[K comparable, In, V any](c *declare.Call, stored []state.Option, value func(*In) *V) Table[K, V] {
	return addTable[K, V](c, func() logic { return &latestOp[K, In, V]{value: value, stored: stored} })
}

// latestOp stores the rows of From and Latest.
type latestOp[K comparable, In, V any] struct {
	k      *keyed
	value  func(*In) *V
	stored []state.Option
	rows   storedRows[V]
}

func (o *latestOp[K, In, V]) bind(k *keyed) {
	o.k = k
	o.rows = newStoredRows[V](k.Registry, "rows", o.stored)
	k.In[0].Receive, k.repeatRow, k.startsAtEnd = loop(k, o.apply), o.repeatRow, true
}

func (o *latestOp[K, In, V]) repeatRow(p unsafe.Pointer) error {
	key := *(*K)(p)
	v, err := o.rows.get()
	if v != nil {
		emit(o.k, row[K, V]{Key: key, Value: *v})
	}
	return err
}

func (o *latestOp[K, In, V]) apply(key K, _ uint32, in *In) error {
	var v *V
	var changed bool
	err := o.k.Context.Try(func() (err error) {
		v = o.value(in)
		_, changed, err = o.rows.replace(v)
		return err
	})
	switch {
	case !changed:
	case v == nil:
		emit(o.k, row[K, V]{Key: key, Deleted: true})
	default:
		emit(o.k, row[K, V]{Key: key, Value: *v})
	}
	return err
}
