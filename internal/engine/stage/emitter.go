package stage

import (
	"fmt"
	"sync/atomic"
)

// Emitter collects an operator's records into batches and passes them to its receivers. Create it
// with NewEmitter; the zero value passes on each record at once.
type Emitter[T any] struct {
	_     Padding
	rows  Rows[T]
	limit int
	to    []Receiver[T]
	out   *atomic.Int64
	err   error

	pointers bool
	origin   expansion
}

// NewEmitter returns an emitter without receivers.
func NewEmitter[T any]() *Emitter[T] {
	n := BatchLimit[T]()
	return &Emitter[T]{limit: n, pointers: hasPointers[T](), rows: Rows[T]{Vals: make([]T, 0, n), Times: make([]int64, 0, n)}}
}

// Connect adds a receiver. It must be a Receiver[T], or a Connection to one.
func (e *Emitter[T]) Connect(receiver any) error {
	c, tapped := receiver.(Connection)
	if tapped {
		receiver = c.Receiver
	}
	r, ok := receiver.(Receiver[T])
	if !ok {
		var t T
		return fmt.Errorf("output of %T cannot be connected to %T", t, receiver)
	}
	if tapped {
		if w, ok := r.(interface{ setConnection(Connection) }); ok {
			w.setConnection(c)
		}
		r = &connection[T]{c, r}
	}
	e.to = append(e.to, r)
	return nil
}

// CountInto makes the emitter count what it emits.
func (e *Emitter[T]) CountInto(n *atomic.Int64) { e.out = n }

// Connected reports whether the emitter has a receiver.
func (e *Emitter[T]) Connected() bool { return len(e.to) > 0 }

// Emit appends a record, and passes the batch on if it is full. A receiver's error is kept for
// Flush and Err.
func (e *Emitter[T]) Emit(v T, time int64) {
	e.rows.Vals = append(e.rows.Vals, v)
	e.rows.Times = append(e.rows.Times, time)
	if len(e.rows.Vals) >= e.limit {
		e.pass()
	}
}

// EmitAt returns a function that is Emit with the event time *time. It copies each record only once.
func (e *Emitter[T]) EmitAt(time *int64) func(T) {
	return func(v T) {
		e.rows.Vals = append(e.rows.Vals, v)
		e.rows.Times = append(e.rows.Times, *time)
		if len(e.rows.Vals) >= e.limit {
			e.pass()
		}
	}
}

// Err returns the first error of a receiver.
func (e *Emitter[T]) Err() error { return e.err }

// Flush passes on the collected records.
func (e *Emitter[T]) Flush() error {
	if len(e.rows.Vals) > 0 {
		e.pass()
	}
	return e.err
}

// Pass flushes the collected records and then passes b on without copying it.
func (e *Emitter[T]) Pass(b *Rows[T]) error {
	if err := e.Flush(); err != nil || len(b.Vals) == 0 {
		return err
	}
	e.deliver(b)
	return e.err
}

func (e *Emitter[T]) pass() {
	e.deliver(&e.rows)
	e.origin.passed += len(e.rows.Vals)
	if e.pointers {
		clear(e.rows.Vals)
	}
	e.rows.Vals, e.rows.Times = e.rows.Vals[:0], e.rows.Times[:0]
}

func (e *Emitter[T]) deliver(b *Rows[T]) {
	if e.err != nil {
		return
	}
	if e.out != nil {
		e.out.Add(int64(len(b.Vals)))
	}
	for _, r := range e.to {
		if err := r.Receive(b); err != nil {
			e.err = err
			return
		}
	}
}
