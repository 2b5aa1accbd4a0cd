package stage

import (
	"fmt"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// Emitter collects an operator's records into batches and passes them to its receivers.
type Emitter struct {
	_    Padding
	rows Rows
	// At the length due, rows is passed on if it has limit records or if they are large.
	due, limit int
	to         []*Receiver
	out        *atomic.Int64
	err        error

	size ResultSize

	// passed is the batch of Pass.
	passed Rows
	origin expansion

	branches branches

	// Emit borrows the memory of rows from spare, and Flush returns it in lender. Otherwise each emitter would keep the memory
	// of its largest batch, which is 41 MB in all for bench/shop at -p 16 -scale 20. Out and EmitAt do not borrow, because
	// every job compiles their code again.
	spare  *sync.Pool
	lender *Rows
}

// NewEmitter returns an emitter without receivers. Its batch grows on demand.
func NewEmitter(records *erased.Type) *Emitter {
	spare := batchShape{records: records.Reflect, ofEmitter: true}.pool()
	return &Emitter{
		rows: Rows{Layout: &Layout{Records: records}}, limit: BatchLimit(records), size: NewResultSize(records), spare: spare,
	}
}

// Records returns the type of the records.
func (e *Emitter) Records() *erased.Type { return e.rows.Layout.Records }

// Connect adds a receiver.
func (e *Emitter) Connect(r *Receiver) error {
	if r.records != nil && r.records != e.Records().Reflect {
		return fmt.Errorf("output of %v cannot be connected to an input of %v", e.Records(), r.records)
	}
	e.to = append(e.to, r)
	e.planCopies(false)
	return nil
}

// CountInto makes the emitter count what it emits.
func (e *Emitter) CountInto(n *atomic.Int64) { e.out = n }

// Connected reports whether the emitter has a receiver. e may be nil.
func (e *Emitter) Connected() bool { return e != nil && len(e.to) > 0 }

// Emit appends a copy of *v, and passes the batch on if it is full or large. A receiver's error is kept for
// Flush and Err.
func (e *Emitter) Emit(v erased.Ref, time int64) {
	if e.rows.Vals.Cap == 0 {
		e.borrow()
	}
	e.Records().Append(&e.rows.Vals, v)
	e.rows.Times = append(e.rows.Times, time)
	if len(e.rows.Times) >= e.due {
		e.passIfFull()
	}
}

func (e *Emitter) borrow() {
	e.lender, _ = e.spare.Get().(*Rows)
	if e.lender == nil {
		e.lender = new(Rows)
	}
	e.rows.Vals = e.lender.Vals
	e.rows.Times = e.lender.Times
}

// giveBack undoes borrow. The batch must be empty.
func (e *Emitter) giveBack() {
	e.lender.Vals = e.rows.Vals
	e.lender.Times = e.rows.Times
	e.spare.Put(e.lender)
	e.lender = nil
	e.rows.Vals = erased.Slice{}
	e.rows.Times = nil
}

// Out is an Emitter of records of the type T.
type Out[T any] Emitter

// OutOf returns e with its type. It panics unless the records have the type T.
func OutOf[T any](e *Emitter) *Out[T] {
	e.Records().Require((*T)(nil))
	return (*Out[T])(e)
}

// Emit is that method of Emitter.
func (o *Out[T]) Emit(v T, time int64) {
	vals := (*[]T)(unsafe.Pointer(&o.rows.Vals))
	*vals = append(*vals, v)
	o.rows.Times = append(o.rows.Times, time)
	if len(*vals) >= o.due {
		(*Emitter)(o).passIfFull()
	}
}

// EmitAt returns a function that is Emit with the event time *time. It copies each record only once.
func EmitAt[T any](e *Emitter, time *int64) func(T) {
	e.Records().Require((*T)(nil))
	vals := (*[]T)(unsafe.Pointer(&e.rows.Vals))
	return func(v T) {
		*vals = append(*vals, v)
		e.rows.Times = append(e.rows.Times, *time)
		if len(*vals) >= e.due {
			e.passIfFull()
		}
	}
}

// Err returns the first error of a receiver.
func (e *Emitter) Err() error { return e.err }

// Flush passes on the collected records.
func (e *Emitter) Flush() error {
	if e.rows.Vals.Len > 0 {
		e.pass()
	}
	if e.lender != nil {
		e.giveBack()
	}
	return e.err
}

// Len returns the number of collected records.
func (e *Emitter) Len() int { return e.rows.Vals.Len }

// Pass flushes the collected records and then passes on these records without copying them.
func (e *Emitter) Pass(vals erased.Slice, times []int64, origin Origin) error {
	if err := e.Flush(); err != nil || vals.Len == 0 {
		return err
	}
	e.passed = Rows{Layout: e.rows.Layout, Vals: vals, Times: times, Origin: origin}
	e.deliver(&e.passed)
	e.passed = Rows{}
	return e.err
}

func (e *Emitter) passIfFull() {
	if e.rows.Vals.Len >= e.limit || e.size.IsLarge(e.rows.Vals) {
		e.pass()
	} else {
		e.due = min(e.size.Due(), e.limit)
	}
}

func (e *Emitter) pass() {
	e.deliver(&e.rows)
	e.origin.passed += e.rows.Vals.Len
	e.rows.empty()
	e.size.Reset()
	e.due = min(e.size.Due(), e.limit)
}

func (e *Emitter) deliver(b *Rows) {
	// Emit cannot return an error, so its caller may go on emitting. The task is failing, and passes on nothing more.
	if e.err != nil {
		return
	}
	if e.out != nil {
		e.out.Add(int64(b.Vals.Len))
	}
	for i, r := range e.to {
		var err error
		if e.branches.getsCopy(i) {
			err = e.branches.deliverCopy(b, r)
		} else {
			err = r.Receive(b)
		}
		if err != nil {
			e.err = err
			return
		}
	}
}
