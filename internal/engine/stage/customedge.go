package stage

import (
	"fmt"
	"runtime/debug"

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
	consumer
	edge CustomEdge[T]
	// open holds the open batch of each target, or nil. It is pushed at the target's limit.
	open     []*Rows[T]
	limits   []int
	free     *freeList[Rows[T]]
	capacity int
	// selected holds the target of each record of the current batch.
	selected []int
}

func (w *customWriter[T]) Receiver() any { return w }

// Receive implements Receiver.
func (w *customWriter[T]) Receive(b *Rows[T]) error {
	if err := w.selectTargets(b.Vals); err != nil {
		return w.fail(b, len(w.selected), err, false)
	}
	for i, t := range w.selected {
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

// selectTargets runs the user's function. It recovers a panic itself, because the task would
// attribute the panic to the producing operator.
func (w *customWriter[T]) selectTargets(vals []T) (err error) {
	defer recoverPartition(w.edge.Site, &err)
	n := len(w.channels)
	w.selected = w.selected[:0]
	for i := range vals {
		t := w.edge.Partition(vals[i], n)
		if t < 0 || t >= n {
			return errPartitionRange(w.edge.Site, t, n)
		}
		w.selected = append(w.selected, t)
	}
	return nil
}

func recoverPartition(site string, err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%s: the function of PartitionBy must return a subtask for every record, but it panicked: %v\n%s", site, p, debug.Stack())
	}
}

func errPartitionRange(site string, index, subtasks int) error {
	return fmt.Errorf("%s: the function of PartitionBy returned %d; return an index from 0 to %d, which is one less than its argument subtasks",
		site, index, subtasks-1)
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
