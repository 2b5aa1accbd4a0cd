package stage

import (
	"fmt"

	"github.com/weirstream/weir/internal/engine/graph"
)

// CustomEdge sends each record to the subtask that a function of the user selects.
type CustomEdge[T any] struct {
	Partition func(v T, subtasks int) int
	// Site is the call site of stream.PartitionBy.
	Site string
}

// NewWriter implements EdgeFactory.
func (e CustomEdge[T]) NewWriter(_ graph.Partition, targets []Channel, _, _ int) (Writer, error) {
	return &customWriter[T]{
		channels: targets, edge: e, open: make([]*Rows[T], len(targets)), limits: make([]int, len(targets)),
		free:     &freeList[Rows[T]]{pointers: hasPointers[T](), max: freeLimit(targets)},
		capacity: targets[0].BatchCapacity(BatchLimit[T]()),
	}, nil
}

type customWriter[T any] struct {
	channels
	// producer is the operator that emits the records.
	producer *Context
	edge     CustomEdge[T]
	// open holds the open batch of each target, or nil. It is pushed at the target's limit.
	open     []*Rows[T]
	limits   []int
	free     *freeList[Rows[T]]
	capacity int
	// selected holds the target of each record of the current batch, or -1 if it is set aside.
	selected []int
}

func (w *customWriter[T]) Receiver() any { return w }

func (w *customWriter[T]) setConnection(edge Connection) { w.producer = edge.From }

// Receive implements Receiver.
func (w *customWriter[T]) Receive(b *Rows[T]) error {
	if err := w.selectTargets(b); err != nil {
		return err
	}
	for i, t := range w.selected {
		if t < 0 {
			continue
		}
		o := w.open[t]
		if o == nil {
			if o = w.free.take(); o == nil {
				o = &Rows[T]{freeList: w.free, Vals: make([]T, 0, w.capacity), Times: make([]int64, 0, w.capacity)}
			}
			w.open[t], w.limits[t] = o, min(w.capacity, w.channels[t].BatchLimit())
		}
		o.Vals, o.Times = append(o.Vals, b.Vals[i]), append(o.Times, b.Times[i])
		if len(o.Vals) >= w.limits[t] {
			w.push(t)
		}
	}
	return nil
}

// selectTargets fills w.selected. The producer sets aside the records on which the function fails. The
// consumer could not find them again, because the function need not be deterministic.
func (w *customWriter[T]) selectTargets(b *Rows[T]) error {
	c := w.producer
	for w.selected = w.selected[:0]; ; w.selected = append(w.selected, -1) {
		err := CallUser(func() error { return w.partition(b.Vals[len(w.selected):]) }, !c.Failures.SetAside)
		if err == nil {
			return nil
		}
		r := b.describe(len(w.selected))
		if r.Err = fmt.Errorf("%s: the function of PartitionBy: %w", w.edge.Site, err); c.CausedByRecord(err) {
			r.Err = c.divertTo(SetAsideTag, r)
		}
		if r.Err != nil {
			return fmt.Errorf("output of operator %q: %w", c.Operator, c.Describe(r, true))
		}
	}
}

// partition appends to w.selected until the function fails.
func (w *customWriter[T]) partition(vals []T) error {
	n := len(w.channels)
	for i := range vals {
		t := w.edge.Partition(vals[i], n)
		if t < 0 || t >= n {
			return fmt.Errorf("it returned %d; return an index from 0 to %d, which is one less than its argument subtasks", t, n-1)
		}
		w.selected = append(w.selected, t)
	}
	return nil
}

func (w *customWriter[T]) push(t int) {
	w.channels[t].Push(Element{Kind: Data, Batch: w.open[t]})
	w.open[t] = nil
}

func (w *customWriter[T]) Flush() {
	for t, o := range w.open {
		if o != nil {
			w.push(t)
		}
	}
}

func (w *customWriter[T]) Control(e Element) {
	w.Flush()
	w.control(e)
}
