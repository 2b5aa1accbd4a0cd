package table

import (
	"cmp"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// To writes a table to a sink, such as kafka.TableSink or postgres.TableSink. It writes nothing until
// the sources of t have delivered their initial load. Then it writes each changed key once per
// checkpoint and at the end of the input, so the sink never receives an intermediate value. See
// Immediately for lower latency. A dry run takes no checkpoints, so it implies Immediately.
//
// Only an exactly-once sink is certain to equal the table after a failure. To never deletes a row that
// the job has not seen, so begin with an empty destination.
//
// The sink has the id, and the operator ID-rows stores the rows.
func To[K comparable, V, C any](t Table[K, V], id string, sink connector.Sink[Upsert[K, V], C], opts ...stream.Option) {
	c := begin(id, "table-sink", opts, t.byKey())
	rows := c.Helper("rows", c.In[0])
	rows.Load = graph.LoadAwaited
	spec := publishSpec{stored: rowOptions[V](c), exactlyOnce: sink.Delivery() == connector.ExactlyOnce, immediate: c.TakeFlag("table.Immediately")}
	spec.unbounded = slices.ContainsFunc(rows.Sources(), func(s *graph.Node) bool { return s.Options["bounded"] != "true" })
	upserts := addKeyed(rows, erased.Of[Upsert[K, V]](), func() logic { return &publishOp[K, V]{spec: spec} })
	stream.To(stream.Stream[Upsert[K, V]](upserts), id, sink, connectorOptions(c)...)
}

// Immediately makes To write the changes after the initial load within the job's buffer timeout,
// including intermediate values. An exactly-once sink still shows them only after the next checkpoint.
func Immediately() stream.Option {
	return options().Wrap(declare.Option{Name: "table.Immediately", Owners: "table.To"}).(stream.Option)
}

// maxChangedKeys is the number of changed keys beyond which publishOp searches its state for them.
const maxChangedKeys = 1 << 20

const unpublishedState = "unpublished"

type publishSpec struct {
	stored                            []state.Option
	immediate, exactlyOnce, unbounded bool
}

// publishOp collects the changes for a sink.
type publishOp[K comparable, V any] struct {
	k    *keyed
	spec publishSpec
	// A key that has changed has its new row in pending, unless the row is deleted.
	published, pending storedRows[V]
	changed            state.Value[bool]
	// unpublished has an element if a snapshot holds changed keys.
	unpublished state.UnionList[bool]
	// keys and hashes list all changed keys, unless search is true.
	keys   []K
	hashes []uint32
	search bool
}

func (o *publishOp[K, V]) bind(k *keyed) {
	o.k = k
	o.published, o.pending = newStoredRows[V](k.Registry, "rows", o.spec.stored), newStoredRows[V](k.Registry, "pending", o.spec.stored)
	o.changed, o.unpublished = state.ValueIn[bool](k.Registry, "changed"), state.UnionListIn[bool](k.Registry, unpublishedState)
	k.In[0].Receive = loop(k, o.apply)
	k.open, k.flush, k.prepareSnapshot, k.snapshot, k.endInput = o.open, o.flush, o.publish, o.snapshot, o.endInput
}

func (o *publishOp[K, V]) open() error {
	c := o.k.Context
	o.spec.immediate = o.spec.immediate || connector.IsDryRun(c.Context)
	if c.Subtask == 0 && !c.Stepped {
		o.spec.warn(c)
	}
	// Registry.RestoreLists would also replace the list of inputs.
	o.search = c.Restore != nil && slices.ContainsFunc(c.Restore.Lists, func(l snapshot.ListState) bool {
		return l.Name == unpublishedState && len(l.Items) > 0
	})
	return nil
}

func (s *publishSpec) warn(c *stage.Context) {
	if c.CheckpointInterval == 0 && s.unbounded && !s.immediate {
		c.Logger.Warn("the table is written only at checkpoints, and the job takes no periodic checkpoints; set a checkpoint interval, or pass table.Immediately to table.To")
	}
	if c.Restore == nil && c.Attempt > 1 {
		c.Logger.Warn("the table starts without state, so rows that an earlier run has written may stay in the destination although they are obsolete; empty the destination before a fresh start")
	}
}

func (o *publishOp[K, V]) apply(key K, hash uint32, in *row[K, V]) error {
	listed, err := o.changed.Get()
	if !listed && !o.search {
		o.keys, o.hashes = append(o.keys, key), append(o.hashes, hash)
		o.search = len(o.keys) == maxChangedKeys
	}
	return cmp.Or(err, o.changed.Set(true), o.pending.set(in.value()))
}

// publish emits the changed keys if the table is loaded.
func (o *publishOp[K, V]) publish() (err error) {
	switch {
	case !o.k.Context.Loaded():
		return nil
	case o.search:
		err = o.k.EachKey(o.publishKey)
	default:
		err = o.k.VisitKeys(erased.SliceOf(o.keys), o.hashes, o.publishKey)
	}
	if o.keys, o.hashes, o.search = o.keys[:0], o.hashes[:0], false; err != nil {
		return o.k.Fail(err)
	}
	return nil
}

func (o *publishOp[K, V]) publishKey(key unsafe.Pointer) error {
	if changed, err := o.changed.Get(); !changed {
		return err
	}
	v, err := o.pending.get()
	if err != nil {
		return err
	}
	_, differs, err := o.published.replace(v)
	// Any other sink may hold a value from after the restored checkpoint.
	if differs || !o.spec.exactlyOnce {
		emit(o.k, Upsert[K, V]{Key: *(*K)(key), Value: copyOf(v)})
	}
	return cmp.Or(err, o.changed.Clear(), o.pending.set(nil))
}

func (o *publishOp[K, V]) hasChanges() bool { return o.search || len(o.keys) > 0 }

func (o *publishOp[K, V]) flush() error {
	if o.spec.immediate {
		return o.publish()
	}
	return nil
}

func (o *publishOp[K, V]) snapshot() {
	if o.unpublished.Clear(); o.hasChanges() {
		o.unpublished.Add(true)
	}
}

func (o *publishOp[K, V]) endInput() error {
	if !o.k.Context.Loaded() && o.hasChanges() {
		o.k.Context.Logger.Warn("the table is not written, because the job was drained before the end of the initial load")
	}
	return o.publish()
}
