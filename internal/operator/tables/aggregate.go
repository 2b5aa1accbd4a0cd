package tables

import (
	"cmp"
	"math/rand/v2"
	"slices"

	notes "github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/tables/foldtree"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/retract"
	"github.com/weirstream/weir/state"
)

const (
	// Results are emitted before the next flush once a subtask has its share of maxOpenGroups changed groups, and at
	// least minOpenGroups.
	maxOpenGroups, minOpenGroups = 2048, 128
	// maxStaleKeys is the number of keys in one update of a tree.
	maxStaleKeys = 1 << 16
	// A group of up to fewRows rows keeps nothing but them, unless it has a bag. Each result reads them again.
	fewRows = 4
)

const partialsState, staleState = "partials", "stale"

// aggregateOp is the operator of GroupBy that is keyed by the group. Only the rows outlive a run: a
// restored accumulator could stem from other functions. A group is therefore read whole at its first
// change after a restore.
//
// If the aggregator can take back a row, each change goes directly into the group's total. The total is
// computed again from all rows if it has lost its extremes, but only once for each eighth of the rows that has
// changed.
//
// In all other cases the result comes from a tree of partial accumulators, which is updated only then. Until
// then the changed keys are listed as stale, and a tree with so many stale keys that building it again is as
// cheap is dropped.
type aggregateOp struct {
	*Grouping
	k      *keyed
	kind   string
	stored []state.Option
	// rereads is true if storing can change a row. A total must add what it will later remove.
	rereads bool
	// run identifies this instance of the operator in state that a restore makes invalid. It is not 0.
	run int64
	// retractable is that of the aggregator.
	retractable *retract.Aggregate

	rows  *rowMap
	head  state.Value[groupHead]
	total state.Value[[]byte]
	// partials and stale are declared if hasTree is true.
	hasTree  bool
	partials state.Map[int64, []byte]
	stale    keyList
	bag      bag

	folder *folder
	tree   foldtree.Updater
	buffer []byte
	values []retract.Value
	// open, keys and hashes describe the groups that have changed since the last flush.
	open   []openGroup
	keys   erased.Slice
	hashes []uint32
	// repeated is the group of repeatRow.
	repeated openGroup
}

// groupHead is the stored bookkeeping of a group.
type groupHead struct {
	Run, Rows, Stale int64
	// Open is one more than the group's index in aggregateOp.open, or 0.
	Open int64
	Tree foldtree.Root
}

type openGroup struct {
	head groupHead
	// total holds all rows if hasTotal is true.
	total    retract.Total
	hasTotal bool
	// isNew is true if the group had no rows when it was opened.
	isNew bool
}

func (o *aggregateOp) bind(k *keyed) {
	o.k, o.run = k, rand.Int64()|1
	o.rows = newRowMap(k.Registry, "rows", o.In.Type, o.Members.collections, o.stored)
	(*cell.Registry)(k.Registry).Fields()[0].SetDetail(o.kind, func(stored string) ([]notes.Note, error) {
		return []notes.Note{notes.Info.Notef("the aggregate changes from %s to %s, so all groups are computed again", stored, o.kind)}, nil
	})
	o.head, o.total = state.ValueIn[groupHead](k.Registry, "head"), state.ValueIn[[]byte](k.Registry, "total", cell.Packed[state.Option](cell.Compact))
	o.hasTree = o.needsTree()
	if o.hasTree {
		o.partials = state.MapIn[int64, []byte](k.Registry, partialsState)
		o.stale = o.Members.collections.listIn(k.Registry, staleState, o.In.Key.stored)
	}
	if o.Aggregator != nil && o.Aggregator.retractable.NeedsBag() {
		o.bag.declare(k.Registry)
	}
	apply := k.loop(o.apply)
	k.In[0].Receive = func(rows *stage.Rows) error {
		if err := apply(rows); err != nil || len(o.open) < max(maxOpenGroups/k.Context.Parallelism, minOpenGroups) {
			return err
		}
		return k.Flush()
	}
	k.open = o.start
	k.flush = o.flush
	k.repeatRow = o.repeatRow
	k.count.of = func() (rows, unmatched int64) { return oneIf(o.rows.Len() > 0) }
}

func (o *aggregateOp) start() error {
	if _, otherKind := o.k.ChangedDetail("rows"); otherKind {
		o.k.owesRows, o.k.deferring = true, true
	}
	a := o.Aggregator
	o.folder = &folder{agg: a, rows: o.rows, order: (*cell.Registry)(o.k.Registry).Fields()[0].Collection.Order, acc: a.Acc.NewPadded(), other: a.Acc.NewPadded()}
	o.retractable, o.tree = a.retractable, foldtree.Updater{Rows: o.folder, Nodes: &o.partials}
	return nil
}

func (o *aggregateOp) apply(group erased.Ref, hash uint32, envelope erased.Ref) error {
	in := o.In.read(o.Members.row(envelope))
	if !in.value.IsNil() && o.k.ignoresRepeats() {
		if same, err := o.rows.holds(in.key, in.value); same || err != nil {
			return err
		}
	}
	g, err := o.openCurrent(group, hash)
	if err != nil {
		return err
	}
	old, err := o.rows.get(in.key)
	if err != nil {
		return err
	}
	if !old.IsNil() {
		g.head.Rows--
		if g.hasTotal {
			g.total.Remove(o.retractable, old)
		}
	}
	if in.value.IsNil() {
		err = o.rows.Remove(in.key)
	} else {
		g.head.Rows++
		err = o.put(g, in.key, in.value)
	}
	if err = cmp.Or(err, o.bag.err); err != nil || g.head.Tree.Height == 0 {
		return err
	}
	g.head.Stale++
	if g.head.Stale > g.head.Rows/foldtree.Fanout {
		return o.dropTree(&g.head)
	}
	return o.stale.add(in.key)
}

func (o *aggregateOp) put(g *openGroup, key, row erased.Ref) (err error) {
	if err = o.rows.Put(key, row); err == nil && g.hasTotal && o.rereads {
		row, err = o.rows.get(key)
	}
	if err == nil && g.hasTotal {
		g.total.Add(o.retractable, row)
	}
	return err
}

// openCurrent returns the current group's element of o.open.
func (o *aggregateOp) openCurrent(group erased.Ref, hash uint32) (*openGroup, error) {
	head, err := o.head.Get()
	if err != nil {
		return nil, err
	}
	if head.Open > 0 {
		return &o.open[head.Open-1], nil
	}
	n := len(o.open)
	o.open, o.hashes = slices.Grow(o.open, 1)[:n+1], append(o.hashes, hash)
	o.Result.Key.Append(&o.keys, group)
	if err := o.load(&o.open[n]); err != nil {
		return nil, err
	}
	head.Open = int64(n + 1)
	return &o.open[n], o.head.Set(head)
}

// load reads the current group into g.
func (o *aggregateOp) load(g *openGroup) (err error) {
	rows := o.rows.Len()
	g.hasTotal = o.retractable != nil
	g.isNew = rows == 0
	g.total.Bag = &o.bag
	g.head, err = o.head.Get()
	switch {
	case err != nil:
		return err
	case g.head.Run != o.run:
		g.head = groupHead{Run: o.run, Rows: int64(rows)}
		g.hasTotal = g.hasTotal && g.isNew
		if g.hasTotal {
			g.total.Reset(o.retractable)
		}
		return cmp.Or(o.total.Clear(), o.bag.clear(), o.dropTree(&g.head))
	case g.hasTotal:
		total, err := o.total.Get()
		g.hasTotal = len(total) > 0
		if !g.hasTotal { // The group has changed only while its result was deferred.
			return err
		}
		return cmp.Or(err, g.total.Decode(o.retractable, total))
	}
	return nil
}

func (o *aggregateOp) dropTree(h *groupHead) error {
	if !o.hasTree {
		return nil
	}
	h.Tree, h.Stale = foldtree.Root{}, 0
	return cmp.Or(o.partials.Clear(), o.stale.clear())
}

// flush emits the result of each group that has changed, unless the task lets it collect further changes.
func (o *aggregateOp) flush() error {
	if len(o.open) == 0 || o.k.Context.Hold() {
		return nil
	}
	next := 0
	err := o.k.VisitKeys(o.keys, o.hashes, func(group erased.Ref) error {
		next++
		return o.finish(group, &o.open[next-1])
	})
	o.Result.Key.Empty(&o.keys)
	o.open, o.hashes = o.open[:0], o.hashes[:0]
	if err != nil {
		return o.k.Fail(err)
	}
	return nil
}

func (o *aggregateOp) repeatRow(group erased.Ref) error {
	g := &o.repeated
	if err := o.load(g); err != nil {
		return err
	}
	return o.finish(group, g)
}

// finish emits the result of the current group, unless that is deferred, and stores g.
func (o *aggregateOp) finish(group erased.Ref, g *openGroup) (err error) {
	out := &o.k.out
	result := change{key: group, inserted: g.isNew && o.k.marksInsertions}
	if g.head.Rows == 0 {
		out.emit(result)
		return o.keepOnlyRows(g)
	}
	if !o.k.deferring {
		o.Result.Value.Clear(out.value)
		ok, err := o.result(g, out.value)
		if err != nil {
			return err
		}
		if ok {
			result.value = out.value
		}
		out.emit(result)
	}
	if g.head.Rows <= fewRows && !o.bag.declared {
		return o.keepOnlyRows(g)
	}
	if g.hasTotal {
		o.buffer = g.total.Append(o.retractable, o.buffer[:0])
		err = o.total.Set(o.buffer)
	}
	return cmp.Or(err, o.head.Set(g.head))
}

func (o *aggregateOp) keepOnlyRows(g *openGroup) error {
	return cmp.Or(o.head.Clear(), o.total.Clear(), o.dropTree(&g.head))
}

// result sets the zero value *to to the result of the current group, and reports whether there is one.
func (o *aggregateOp) result(g *openGroup, to erased.Ref) (ok bool, err error) {
	if a := o.retractable; a != nil {
		if g.hasTotal {
			o.values, ok = g.total.Values(a, o.values[:0])
		}
		if !ok && (!g.hasTotal || g.total.Changes >= g.head.Rows/foldtree.Fanout) {
			if err := o.scan(g); err != nil {
				return false, err
			}
			o.values, ok = g.total.Values(a, o.values[:0])
		}
		if ok {
			return a.Result(o.values, to), nil
		}
	}
	if err := o.fold(g); err != nil { // The fold also reports a sum that overflows.
		return false, err
	}
	return o.Aggregator.Result(o.folder.acc, to), nil
}

// scan computes the total of the current group from its rows.
func (o *aggregateOp) scan(g *openGroup) error {
	g.total.Reset(o.retractable)
	if err := o.bag.clear(); err != nil {
		return err
	}
	err := o.rows.each(nil, func(_, row erased.Ref) (bool, error) {
		g.total.Add(o.retractable, row)
		return true, o.bag.err
	})
	g.total.Changes, g.hasTotal = 0, true
	return err
}

// fold updates the tree of the current group, and leaves the accumulator of all rows in o.folder.acc.
func (o *aggregateOp) fold(g *openGroup) (err error) {
	if !o.hasTree {
		return o.folder.foldAll()
	}
	var changed [][]byte
	key := o.In.Key.New()
	failed := o.stale.each(key, func() bool {
		if len(changed) == maxStaleKeys {
			if _, _, err = o.tree.Update(&g.head.Tree, changed); err != nil {
				return false
			}
			changed = changed[:0]
		}
		var encoded []byte
		encoded, err = o.rows.Encode(key)
		changed = append(changed, append([]byte{}, encoded...))
		return err == nil
	})
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	total, _, err := o.tree.Update(&g.head.Tree, changed)
	if err != nil {
		return err
	}
	g.head.Stale = 0
	return cmp.Or(o.stale.clear(), o.Aggregator.decode(o.folder.acc, total))
}
