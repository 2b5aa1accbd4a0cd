package stage

import (
	"fmt"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// CustomEdge sends each record to the subtask that a function of the user selects.
type CustomEdge struct {
	SpreadEdge
	Partition func(v erased.Ref, subtasks int) int
	// Site is the call site of stream.PartitionBy.
	Site string
}

// NewWriter implements EdgeFactory.
func (e CustomEdge) NewWriter(_ graph.Partition, targets []Channel, _, _ int) (Writer, error) {
	return &customWriter{
		channels: targets, edge: e, open: make([]*Rows, len(targets)), limits: make([]int, len(targets)), free: newFreeList(e.Layout(), targets),
	}, nil
}

type customWriter struct {
	channels
	// producer is the operator that emits the records.
	producer *Context
	edge     CustomEdge
	// open holds the open batch of each target, or nil. It is pushed at the target's limit.
	open   []*Rows
	limits []int
	free   *freeList
	// selected holds the target of each record of the current batch, or noTarget.
	selected []int
}

// noTarget stands for the target of a record that is set aside.
const noTarget = -1

func (w *customWriter) Receiver() *Receiver {
	return &Receiver{Receive: w.receive, connected: func(edge Connection) { w.producer = edge.From }}
}

func (w *customWriter) receive(b *Rows) error {
	if err := w.selectTargets(b); err != nil {
		return err
	}
	for i, t := range w.selected {
		if t == noTarget {
			continue
		}
		o := w.open[t]
		if o == nil {
			w.limits[t] = min(w.free.capacity, w.channels[t].BatchLimit())
			o = w.free.begin(w.limits[t])
			w.open[t] = o
		} else if o.Len() == o.Vals.Cap {
			o = w.free.reserve(o, 1)
			w.open[t] = o
		}
		o.add(b, i, 1)
		if o.Len() >= w.limits[t] {
			w.push(t)
		}
	}
	return nil
}

// selectTargets fills w.selected. The producer sets aside the records on which the function fails. The
// consumer could not find them again, because the function need not be deterministic.
func (w *customWriter) selectTargets(b *Rows) error {
	c := w.producer
	w.selected = w.selected[:0]
	for {
		err := CallUser(func() error { return w.partition(b) }, !c.Failures.SetAside)
		if err == nil {
			return nil
		}
		r := b.describe(len(w.selected))
		r.Err = fmt.Errorf("%s: the function of PartitionBy: %w", w.edge.Site, err)
		if c.CausedByRecord(err) {
			r.Err = c.divertTo(SetAsideTag, r)
		}
		if r.Err != nil {
			return fmt.Errorf("output of operator %q: %w", c.Operator, c.Describe(r, true))
		}
		w.selected = append(w.selected, noTarget) // partition resumes after this record.
	}
}

// partition appends to w.selected until the function fails.
func (w *customWriter) partition(b *Rows) error {
	n := len(w.channels)
	for i := len(w.selected); i < b.Len(); i++ {
		t := w.edge.Partition(b.Val(i), n)
		if t < 0 || t >= n {
			return fmt.Errorf("it returned %d; return an index from 0 to %d, which is one less than its argument subtasks", t, n-1)
		}
		w.selected = append(w.selected, t)
	}
	return nil
}

func (w *customWriter) push(t int) {
	w.free.push(w.channels[t], w.open[t])
	w.open[t] = nil
}

func (w *customWriter) Flush() {
	for t, o := range w.open {
		if o != nil {
			w.push(t)
		}
	}
}

func (w *customWriter) Control(e Element) {
	w.Flush()
	w.control(e)
}
