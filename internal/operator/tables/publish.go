package tables

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/state"
)

const (
	// maxChangedKeys is the number of changed keys beyond which publishOp searches its state for them.
	maxChangedKeys = 1 << 20
	// A list with room for more than keptChangedKeys, as after a load, is not used again.
	keptChangedKeys = 1 << 12
)

const unpublishedState = "unpublished"

// Publication is the declaration of table.To.
type Publication struct {
	Table       *Table
	ExactlyOnce bool
	// Describe sets *result, which has the type Upserts. row is nil for a deletion.
	Upserts  *erased.Type
	Describe func(key, row, result erased.Ref)

	stored               []state.Option
	immediate, unbounded bool
}

// Publish adds the operator that collects the changes for the sink of table.To.
func Publish(c *declare.Call, p Publication) declare.Stream {
	rows := c.Helper("rows", c.In[0])
	fuse(rows, p.Table)
	rows.Load = graph.LoadAwaited
	rows.FeedsTableSink = true
	p.stored, p.immediate = rowOptions(c, p.Table.Type), c.TakeFlag("table.Immediately")
	p.unbounded = slices.ContainsFunc(rows.Sources(), func(s *graph.Node) bool { return s.Options["bounded"] != "true" })
	if !p.ExactlyOnce {
		p.Table.origin.feedsInexactSink = true
	}
	return addKeyed(rows, p.Upserts, func() logic { return &publishOp{Publication: p} })
}

type publishOp struct {
	Publication
	k *keyed
	// upsert is the next record.
	upsert erased.Ref
	// A key that has changed has its new row in pending, unless the row is deleted.
	published, pending storedRows
	changed            state.Value[bool]
	// unpublished has an element if a snapshot holds changed keys. The element is false if all rows are due.
	unpublished state.UnionList[bool]
	// keys and hashes list all changed keys, unless search is true.
	keys   erased.Slice
	hashes []uint32
	search bool
	// resends is true from a rewind until the sink has received all rows again. It implies search.
	resends bool
}

func (o *publishOp) bind(k *keyed) {
	t := o.Table.Type
	o.k = k
	o.upsert = o.Upserts.NewPadded()
	o.published, o.pending = newStoredRows(k.Registry, "rows", t, o.stored), newStoredRows(k.Registry, "pending", t, o.stored)
	o.changed, o.unpublished = state.ValueIn[bool](k.Registry, "changed"), state.UnionListIn[bool](k.Registry, unpublishedState)
	k.In[0].Receive, k.count.of = k.changes(t, o.apply), o.published.count
	k.open = o.open
	k.flush = o.flush
	k.prepareSnapshot = o.publish
	k.snapshot = o.snapshot
	k.endInput = o.endInput
}

func (o *publishOp) open() error {
	c := o.k.Context
	o.immediate = o.immediate || connector.IsDryRun(c.Context)
	if c.Subtask == 0 && !c.Stepped {
		o.warn(c)
	}
	unpublished := restoredItems(c, unpublishedState)
	o.resends = c.Table.Rewound || slices.ContainsFunc(unpublished, func(item []byte) bool { return slices.Equal(item, []byte{0}) })
	o.search = o.resends || len(unpublished) > 0
	return nil
}

func (o *publishOp) warn(c *stage.Context) {
	if c.CheckpointInterval == 0 && o.unbounded && !o.immediate {
		c.Logger.Warn("the table is written only at checkpoints, and the job takes no periodic checkpoints; enable checkpoints with --checkpoint-dir, or pass table.Immediately to table.To")
	}
}

func (o *publishOp) apply(in change, hash uint32) error {
	listed, err := o.changed.Get()
	if !listed && err == nil && o.skipsRepeats() {
		if same, err := o.isPublished(in.value); same || err != nil {
			return err
		}
	}
	if !listed && !o.search {
		o.Table.Key.Append(&o.keys, in.key)
		o.hashes = append(o.hashes, hash)
		o.search = o.keys.Len == maxChangedKeys
	}
	return cmp.Or(err, o.changed.Set(true), o.pending.set(in.value))
}

// skipsRepeats reports whether repeated rows are arriving, and the sink is known to hold the published rows.
func (o *publishOp) skipsRepeats() bool {
	plan := &o.k.Context.Table
	return plan.Repeating && !o.resends && (o.ExactlyOnce || plan.SinksCurrent)
}

// isPublished reports whether the sink has received v, which may be nil. The key must have no pending row.
func (o *publishOp) isPublished(v erased.Ref) (bool, error) {
	old, err := o.published.get()
	if err != nil {
		return false, err
	}
	if same := o.published.repeats(old, v); same || old.IsNil() || v.IsNil() {
		return same, nil
	}
	// Storing can change a row.
	if err := o.pending.set(v); err != nil {
		return false, err
	}
	stored, err := o.pending.get()
	if err != nil {
		return false, err
	}
	return o.published.repeats(old, stored), o.pending.set(erased.Ref{})
}

// publish emits the changed keys if the table is loaded.
func (o *publishOp) publish() (err error) {
	switch {
	case !o.k.Context.Loaded() || !o.hasChanges():
		return nil
	case o.search:
		err = o.k.EachKey(o.k.counted(o.publishKey))
	default:
		err = o.k.VisitKeys(o.keys, o.hashes, o.k.counted(o.publishKey))
	}
	o.Table.Key.Empty(&o.keys)
	if o.keys.Cap > keptChangedKeys {
		o.keys, o.hashes = erased.Slice{}, nil
	}
	o.hashes = o.hashes[:0]
	o.search = false
	o.resends = false
	if err != nil {
		return o.k.Fail(err)
	}
	return nil
}

func (o *publishOp) publishKey(key erased.Ref) error {
	switch changed, err := o.changed.Get(); {
	case err == nil && !changed && o.resends:
		return o.resend(key)
	case !changed:
		return err
	}
	v, err := o.pending.get()
	if err != nil {
		return err
	}
	_, differs, err := o.published.replace(v)
	// Any other sink may hold a value from after the restored checkpoint.
	if differs || !o.ExactlyOnce || o.resends {
		o.emit(key, v)
	}
	return cmp.Or(err, o.changed.Clear(), o.pending.set(erased.Ref{}))
}

func (o *publishOp) resend(key erased.Ref) error {
	v, err := o.published.get()
	if !v.IsNil() {
		o.emit(key, v)
	}
	return err
}

func (o *publishOp) hasChanges() bool { return o.search || o.keys.Len > 0 }

func (o *publishOp) flush() error {
	if o.immediate {
		return o.publish()
	}
	return nil
}

func (o *publishOp) snapshot() {
	o.unpublished.Clear()
	if o.hasChanges() {
		o.unpublished.Add(!o.resends)
	}
}

func (o *publishOp) endInput() error {
	if !o.k.Context.Loaded() && o.hasChanges() {
		o.k.Context.Logger.Warn("the table is not written, because the job was drained before the end of the initial load")
	}
	return o.publish()
}

func (o *publishOp) emit(key, row erased.Ref) {
	o.Describe(key, row, o.upsert)
	o.k.Main.Emit(o.upsert, connector.NoTimestamp)
}
