package table

import (
	"cmp"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/foldtree"
	"github.com/weirstream/weir/state"
)

const (
	// maxOpenGroups is the number of changed groups at which results are emitted before the next flush.
	maxOpenGroups = 1024
	// maxStaleKeys is the number of keys in one update of a tree.
	maxStaleKeys = 1 << 16
)

// aggregateOp is the operator of GroupBy that is keyed by the group. Only the rows outlive a run: a
// restored accumulator could stem from other functions.
//
// If the aggregator can take back a row, each change goes directly into the group's total. Otherwise, and
// when a retraction fails, as for the largest row of agg.Max, the total comes from a tree of partial
// accumulators. The tree is updated only then. Until then the changed keys are listed as stale, and a
// tree with so many stale keys that building it again is as cheap is dropped.
type aggregateOp[K, G comparable, V, Acc, R any] struct {
	k       *keyed
	agg     agg.Aggregator[V, Acc, R]
	retract func(*Acc, V) bool
	kind    string
	stored  []state.Option
	// detach is true if a result could point into its accumulator.
	detach bool

	rows     state.Map[K, V]
	head     state.Value[groupHead]
	total    state.Value[[]byte]
	partials state.Map[int64, []byte]
	stale    state.List[K]

	folder *folder[K, V, Acc, R]
	tree   foldtree.Updater
	buffer []byte
	// open, keys and hashes describe the groups that have changed since the last flush.
	open   []openGroup[Acc]
	keys   []G
	hashes []uint32
}

// groupHead is the stored bookkeeping of a group.
type groupHead struct {
	Run, Rows, Stale int64
	// Open is one more than the group's index in aggregateOp.open, or 0.
	Open int64
	Tree foldtree.Root
}

type openGroup[Acc any] struct {
	head groupHead
	// total is the accumulator of all rows if exact is true.
	total Acc
	exact bool
}

func (o *aggregateOp[K, G, V, Acc, R]) bind(k *keyed) {
	o.k = k
	o.rows = state.MapIn[K, V](k.Registry, "rows", o.stored...)
	k.Registry.Fields()[0].SetDetail(o.kind, func(stored string) ([]change.Note, error) {
		return []change.Note{change.Info.Notef("the aggregate changes from %s to %s, so all groups are computed again", stored, o.kind)}, nil
	})
	o.head, o.total = state.ValueIn[groupHead](k.Registry, "head"), state.ValueIn[[]byte](k.Registry, "total")
	o.partials, o.stale = state.MapIn[int64, []byte](k.Registry, "partials"), state.ListIn[K](k.Registry, "stale", keyOptions[K]()...)
	apply := loop(k, o.apply)
	k.In[0].Receive = func(rows *stage.Rows) error {
		if err := apply(rows); err != nil || len(o.open) < maxOpenGroups {
			return err
		}
		return k.Flush()
	}
	k.open, k.flush, k.repeatRow = o.start, o.flush, o.repeatRow
}

func (o *aggregateOp[K, G, V, Acc, R]) start() (err error) {
	if r, ok := o.agg.(interface{ Retraction() func(*Acc, V) bool }); ok {
		o.retract = r.Retraction()
	}
	o.detach = alias.Possible(reflect.TypeFor[Acc](), reflect.TypeFor[R]())
	if _, otherKind := o.k.ChangedDetail("rows"); otherKind {
		o.k.repeat = true
	}
	o.folder, err = newFolder(o.agg, o.rows, o.k.Registry.Fields()[0])
	o.tree = foldtree.Updater{Rows: o.folder, Nodes: &o.partials}
	return err
}

func (o *aggregateOp[K, G, V, Acc, R]) apply(group G, hash uint32, in *member[K, G, V]) error {
	g, err := o.openCurrent(group, hash)
	if err != nil {
		return err
	}
	r := &in.Row
	old, found, err := o.rows.Get(r.Key)
	if err != nil {
		return err
	}
	if found {
		g.head.Rows--
		g.exact = g.exact && o.retract(&g.total, old)
	}
	if r.Deleted {
		err = o.rows.Remove(r.Key)
	} else {
		g.head.Rows++
		g.exact = g.exact && o.agg.Add(&g.total, r.Value) == nil // The fold reports an error that lasts.
		err = o.rows.Put(r.Key, r.Value)
	}
	if err != nil || g.head.Tree.Height == 0 {
		return err
	}
	if g.head.Stale++; g.head.Stale > g.head.Rows/foldtree.Fanout {
		return o.dropTree(&g.head)
	}
	return o.stale.Add(r.Key)
}

// openCurrent returns the current group's element of o.open.
func (o *aggregateOp[K, G, V, Acc, R]) openCurrent(group G, hash uint32) (*openGroup[Acc], error) {
	head, err := o.head.Get()
	if err != nil {
		return nil, err
	}
	if head.Open > 0 {
		return &o.open[head.Open-1], nil
	}
	n := len(o.open)
	o.open, o.keys, o.hashes = slices.Grow(o.open, 1)[:n+1], append(o.keys, group), append(o.hashes, hash)
	if err := o.load(&o.open[n]); err != nil {
		return nil, err
	}
	head.Open = int64(n + 1)
	return &o.open[n], o.head.Set(head)
}

// load reads the current group into g.
func (o *aggregateOp[K, G, V, Acc, R]) load(g *openGroup[Acc]) (err error) {
	g.exact = o.retract != nil
	switch g.head, err = o.head.Get(); {
	case err != nil:
		return err
	case g.head.Run != o.k.run:
		rows, err := o.rows.Len()
		g.head.Run, g.head.Rows, g.exact = o.k.run, int64(rows), g.exact && rows == 0
		o.folder.init(&g.total)
		return cmp.Or(err, o.total.Clear(), o.dropTree(&g.head))
	case g.exact:
		total, err := o.total.Get()
		return cmp.Or(err, o.folder.decode(&g.total, total))
	}
	return nil
}

func (o *aggregateOp[K, G, V, Acc, R]) dropTree(h *groupHead) error {
	h.Tree, h.Stale = foldtree.Root{}, 0
	return cmp.Or(o.partials.Clear(), o.stale.Clear())
}

// flush emits the result of each group that has changed. The stage calls it before every barrier.
func (o *aggregateOp[K, G, V, Acc, R]) flush() error {
	next := 0
	err := o.k.VisitKeys(erased.SliceOf(o.keys), o.hashes, func(group unsafe.Pointer) error {
		next++
		return o.finish(*(*G)(group), &o.open[next-1])
	})
	o.open, o.keys, o.hashes = o.open[:0], o.keys[:0], o.hashes[:0]
	if err != nil {
		return o.k.Fail(err)
	}
	return nil
}

func (o *aggregateOp[K, G, V, Acc, R]) repeatRow(p unsafe.Pointer) error {
	group := *(*G)(p)
	g := new(openGroup[Acc])
	if err := o.load(g); err != nil {
		return err
	}
	return o.finish(group, g)
}

// finish emits the result of the current group and stores g.
func (o *aggregateOp[K, G, V, Acc, R]) finish(group G, g *openGroup[Acc]) error {
	if g.head.Rows == 0 {
		emit(o.k, row[G, R]{Key: group, Deleted: true})
		return cmp.Or(o.head.Clear(), o.total.Clear(), o.dropTree(&g.head))
	}
	if !g.exact {
		if err := o.fold(g); err != nil {
			return err
		}
	}
	total := &g.total
	if o.detach {
		total = alias.Copy(total)
	}
	result, ok := o.agg.Result(total)
	emit(o.k, row[G, R]{group, result, !ok})
	if o.retract == nil {
		g.total = *new(Acc) // The accumulator may be large.
		return o.head.Set(g.head)
	}
	o.buffer = o.folder.encode(o.buffer[:0], &g.total)
	return cmp.Or(o.total.Set(o.buffer), o.head.Set(g.head))
}

// fold updates the tree of the current group, and takes the total from it.
func (o *aggregateOp[K, G, V, Acc, R]) fold(g *openGroup[Acc]) error {
	var changed [][]byte
	for key := range o.stale.All() {
		if len(changed) == maxStaleKeys {
			if _, _, err := o.tree.Update(&g.head.Tree, changed); err != nil {
				return err
			}
			changed = changed[:0]
		}
		encoded, err := o.folder.keys.Append(nil, key)
		if err != nil {
			return err
		}
		changed = append(changed, encoded)
	}
	total, _, err := o.tree.Update(&g.head.Tree, changed)
	if err := cmp.Or(o.stale.Err(), err); err != nil {
		return err
	}
	g.head.Stale = 0
	return cmp.Or(o.stale.Clear(), o.folder.decode(&g.total, total))
}
