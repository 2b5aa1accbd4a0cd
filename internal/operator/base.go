package operator

import (
	"fmt"
	"math"

	"github.com/weirstream/weir/internal/engine/stage"
)

// Base implements stage.Operator with methods that do nothing, and stage.PanicContext.
// An operator embeds Base and overrides the methods that it needs.
type Base struct {
	_ stage.Padding
	// Context is set by Open.
	Context *stage.Context
	// running stays set after a panic or an error, so that the message can name the operator.
	running userCode
}

// userCode is the kind of user code that an operator is running.
type userCode uint8

const (
	noUserCode userCode = iota
	unkeyedCode
	keyedCode // runs for the current key
)

// EnterUserCode records that the operator is about to call user code. The stage attributes
// a panic to the operator until LeaveUserCode is called.
func (b *Base) EnterUserCode() { b.running = unkeyedCode }

// LeaveUserCode records that the user code has returned.
func (b *Base) LeaveUserCode() { b.running = noUserCode }

// RunUserCode calls f as user code and wraps its error with Fail.
func (b *Base) RunUserCode(f func() error) error {
	b.EnterUserCode()
	err := f()
	b.LeaveUserCode()
	if err != nil {
		return b.Fail(err)
	}
	return nil
}

// CountIn adds n to the metric of input records.
func (b *Base) CountIn(n int) { b.Context.Metrics.RecordsIn.Add(int64(n)) }

// Fail wraps an error with the operator's id, the subtask and the current record.
func (b *Base) Fail(err error) error {
	return fmt.Errorf("operator %q, subtask %d: %w", b.Context.Operator, b.Context.Subtask, b.Context.WithRecord(err))
}

// Running implements stage.PanicContext.
func (b *Base) Running() (running, forKey bool) {
	return b.running != noUserCode, b.running == keyedCode
}

// Key implements stage.PanicContext.
func (b *Base) Key() string { return "" }

// Input implements stage.Operator.
func (b *Base) Input() any { return nil }

// Connect implements stage.Operator.
func (b *Base) Connect(string, any) error { return nil }

// Open sets b.Context.
func (b *Base) Open(c *stage.Context) error { b.Context = c; return nil }

// Advance implements stage.Operator.
func (b *Base) Advance(int64, int) (bool, error) { return false, nil }

// ProcessingTime implements stage.Operator.
func (b *Base) ProcessingTime(int64, int) (bool, error) { return false, nil }

// NextProcessingTime implements stage.Operator.
func (b *Base) NextProcessingTime() (int64, bool) { return 0, false }

// Flush implements stage.Operator.
func (b *Base) Flush() error { return nil }

// PrepareSnapshot implements stage.Operator.
func (b *Base) PrepareSnapshot(*stage.Barrier) error { return nil }

// Snapshot implements stage.Operator.
func (b *Base) Snapshot(*stage.Barrier) (stage.Part, error) { return stage.Part{}, nil }

// CheckpointComplete implements stage.Operator.
func (b *Base) CheckpointComplete(int64) error { return nil }

// CheckpointAborted implements stage.Operator.
func (b *Base) CheckpointAborted(int64) error { return nil }

// Committed implements stage.Operator.
func (b *Base) Committed(int64) error { return nil }

// EndInput implements stage.Operator.
func (b *Base) EndInput() error { return nil }

// Close implements stage.Operator.
func (b *Base) Close() error { return nil }

// Stateless is a Base with one output.
type Stateless[Out any] struct {
	Base
	Out *stage.Emitter[Out]
}

// NewStateless returns a Stateless whose output has no receivers yet.
func NewStateless[Out any]() Stateless[Out] { return Stateless[Out]{Out: stage.NewEmitter[Out]()} }

// Connect implements stage.Operator.
func (s *Stateless[Out]) Connect(_ string, receiver any) error { return s.Out.Connect(receiver) }

// Open implements stage.Operator.
func (s *Stateless[Out]) Open(c *stage.Context) error {
	s.Out.CountInto(&c.Metrics.RecordsOut)
	return s.Base.Open(c)
}

// Flush implements stage.Operator.
func (s *Stateless[Out]) Flush() error { return s.Out.Flush() }

// EachRecord is the record loop of an operator without keys. It runs call as user code with the index of
// each record of b, and names or diverts the record on which call fails. What call emits to out inherits
// the origin of the record.
func EachRecord[In, Out any](o *Base, b *stage.Rows[In], out *stage.Emitter[Out], call func(i int) error) (err error) {
	c := o.Context
	o.CountIn(len(b.Vals))
	o.EnterUserCode()
	out.BeginInput(b.Origin)
	for i := range b.Vals {
		c.Current.Index = i
		if out.NextInput(); c.Diverts() {
			err = c.Try(func() error { return call(i) })
		} else {
			err = call(i)
		}
		if err != nil {
			return o.Fail(err)
		}
	}
	o.LeaveUserCode()
	return out.EndInput()
}

// Unkeyed is a Base that tracks the watermark.
type Unkeyed struct {
	Base
	// Watermark is the operator's event time in milliseconds, math.MinInt64 before the
	// first watermark. Operators only read it.
	Watermark int64
}

// Open implements stage.Operator.
func (u *Unkeyed) Open(c *stage.Context) error {
	u.Watermark = math.MinInt64
	return u.Base.Open(c)
}

// Advance implements stage.Operator.
func (u *Unkeyed) Advance(wm int64, _ int) (bool, error) {
	u.Watermark = wm
	return false, nil
}
