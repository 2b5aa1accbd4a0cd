package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Base implements stage.Operator and stage.PanicContext for an operator without state. An operator embeds
// Base, sets the functions of In no later than in Open, and overrides the methods that it needs.
type Base struct {
	_ stage.Padding
	// Context is set by Open.
	Context *stage.Context
	// In holds the receivers of the first and the second input.
	In [2]stage.Receiver
	// Main is the main output, or nil for a sink. Sides holds the output of each declared tag.
	Main  *stage.Emitter
	Sides map[string]*stage.Emitter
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
func (b *Base) Input(second bool) *stage.Receiver {
	if second {
		return &b.In[1]
	}
	return &b.In[0]
}

// Connect implements stage.Operator.
func (b *Base) Connect(tag string, r *stage.Receiver) error {
	if tag == "" {
		return b.Main.Connect(r)
	}
	s, ok := b.Sides[tag]
	if !ok {
		return fmt.Errorf("no side output %q", tag)
	}
	return s.Connect(r)
}

// Open sets b.Context.
func (b *Base) Open(c *stage.Context) error {
	b.Context = c
	if b.Main != nil {
		b.Main.CountInto(&c.Metrics.RecordsOut)
	}
	return nil
}

// Advance implements stage.Operator.
func (b *Base) Advance(int64, int) (bool, error) { return false, nil }

// ProcessingTime implements stage.Operator.
func (b *Base) ProcessingTime(int64, int) (bool, error) { return false, nil }

// NextProcessingTime implements stage.Operator.
func (b *Base) NextProcessingTime() (int64, bool) { return 0, false }

// Flush implements stage.Operator.
func (b *Base) Flush() error {
	if b.Main == nil {
		return nil
	}
	if err := b.Main.Flush(); err != nil {
		return err
	}
	for _, s := range b.Sides {
		if err := s.Flush(); err != nil {
			return err
		}
	}
	return nil
}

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

// Stateless is the factory of an operator without state.
type Stateless struct {
	Out *erased.Type
	// NewLoop returns the receiver of one subtask.
	NewLoop func(*Base) func(*stage.Rows) error
}

// NewOperator implements stage.Factory.
func (s Stateless) NewOperator() stage.Operator {
	b := &Base{Main: stage.NewEmitter(s.Out)}
	b.In[0].Receive = s.NewLoop(b)
	return b
}

// EachRecord is the record loop of an operator without keys. It runs call as user code with the index of
// each record of rows, and names or diverts the record on which call fails. What call emits to Main inherits
// the origin of the record.
func (b *Base) EachRecord(rows *stage.Rows, call func(i int) error) (err error) {
	c, out := b.Context, b.Main
	b.CountIn(rows.Len())
	b.EnterUserCode()
	out.BeginInput(rows.Origin)
	for i := range rows.Len() {
		c.Current.Index = i
		out.NextInput()
		if c.Diverts() {
			err = c.Try(func() error { return call(i) })
		} else {
			err = call(i)
		}
		if err != nil {
			return b.Fail(err)
		}
	}
	b.LeaveUserCode()
	return out.EndInput()
}
