package table

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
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
	d := declare(t.job, id, "table-sink", opts)
	n := d.helper("rows", t.byKey())
	n.Load = graph.LoadAwaited
	spec := publishSpec{stored: rowOptions[V](d), exactlyOnce: sink.Delivery() == connector.ExactlyOnce}
	_, spec.immediate = d.Take("table.Immediately")
	spec.unbounded = slices.ContainsFunc(n.Sources(), func(s *graph.Node) bool { return s.Options["bounded"] != "true" })
	addKeyed(d, n, func() keyedOperator[K] { return &publishOp[K, V]{spec: spec} })
	stream.To(streamOf[Upsert[K, V]](t.job, n), id, sink, d.connectorOptions()...)
}

// Immediately makes To write the changes after the initial load within the job's buffer timeout,
// including intermediate values. An exactly-once sink still shows them only after the next checkpoint.
func Immediately() stream.Option {
	return builder().Option("table.Immediately", "table.To", nil).(stream.Option)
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
	keyed[K, Upsert[K, V]]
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

func (o *publishOp[K, V]) DeclareStates(r *state.Registry) {
	o.published, o.pending = newStoredRows[V](r, "rows", o.spec.stored), newStoredRows[V](r, "pending", o.spec.stored)
	o.changed, o.unpublished = state.ValueIn[bool](r, "changed"), state.UnionListIn[bool](r, unpublishedState)
}

func (o *publishOp[K, V]) Open(c *stage.Context) error {
	o.spec.immediate = o.spec.immediate || connector.IsDryRun(c.Context)
	if c.Subtask == 0 && !c.Stepped {
		o.spec.warn(c)
	}
	// Registry.RestoreLists would also replace the list of inputs.
	o.search = c.Restore != nil && slices.ContainsFunc(c.Restore.Lists, func(l snapshot.ListState) bool {
		return l.Name == unpublishedState && len(l.Items) > 0
	})
	return o.keyed.Open(c)
}

func (s *publishSpec) warn(c *stage.Context) {
	if c.CheckpointInterval == 0 && s.unbounded && !s.immediate {
		c.Logger.Warn("the table is written only at checkpoints, and the job takes no periodic checkpoints; set a checkpoint interval, or pass table.Immediately to table.To")
	}
	if c.Restore == nil && c.Attempt > 1 {
		c.Logger.Warn("the table starts without state, so rows that an earlier run has written may stay in the destination although they are obsolete; empty the destination before a fresh start")
	}
}

func (o *publishOp[K, V]) Input() any { return inputOf(&o.keyed, o.apply) }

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
	case !o.Context.Loaded():
		return nil
	case o.search:
		err = o.EachKey(o.publishKey)
	default:
		err = o.VisitKeys(o.keys, o.hashes, o.publishKey)
	}
	if o.keys, o.hashes, o.search = o.keys[:0], o.hashes[:0], false; err != nil {
		return o.Fail(err)
	}
	return nil
}

func (o *publishOp[K, V]) publishKey(key K) error {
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
		o.emit(Upsert[K, V]{Key: key, Value: copyOf(v)})
	}
	return cmp.Or(err, o.changed.Clear(), o.pending.set(nil))
}

func (o *publishOp[K, V]) hasChanges() bool { return o.search || len(o.keys) > 0 }

func (o *publishOp[K, V]) Flush() error {
	if o.spec.immediate {
		if err := o.publish(); err != nil {
			return err
		}
	}
	return o.Outputs.Flush()
}

func (o *publishOp[K, V]) PrepareSnapshot(b *stage.Barrier) error {
	if err := o.keyed.PrepareSnapshot(b); err != nil {
		return err
	}
	return o.publish()
}

func (o *publishOp[K, V]) Snapshot(b *stage.Barrier) (stage.Part, error) {
	if o.unpublished.Clear(); o.hasChanges() {
		o.unpublished.Add(true)
	}
	return o.keyed.Snapshot(b)
}

func (o *publishOp[K, V]) EndInput() error {
	if !o.Context.Loaded() && o.hasChanges() {
		o.Context.Logger.Warn("the table is not written, because the job was drained before the end of the initial load")
	}
	return cmp.Or(o.publish(), o.keyed.EndInput())
}
