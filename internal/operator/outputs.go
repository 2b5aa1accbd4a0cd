package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/engine/stage"
)

// Side is the emitter of a side output with its record type erased.
type Side interface {
	Connect(receiver any) error
	Flush() error
}

// NewSide returns the emitter of a side output of records of type T.
func NewSide[T any]() Side { return stage.NewEmitter[T]() }

// Sides maps the tags of an operator's side outputs to the constructors of their emitters.
type Sides map[string]func() Side

// Outputs holds the emitters of an operator in one subtask. Embedded in an operator, it
// provides Connect and Flush.
type Outputs[T any] struct {
	Main *stage.Emitter[T]
	// Sides holds a *stage.Emitter for each declared tag.
	Sides map[string]Side
}

// NewOutputs returns a main output and the declared side outputs, all without receivers.
func NewOutputs[T any](declared Sides) Outputs[T] {
	o := Outputs[T]{Main: stage.NewEmitter[T](), Sides: make(map[string]Side, len(declared))}
	for tag, newSide := range declared {
		o.Sides[tag] = newSide()
	}
	return o
}

// Connect implements stage.Operator.
func (o *Outputs[T]) Connect(tag string, receiver any) error {
	if tag == "" {
		return o.Main.Connect(receiver)
	}
	s, ok := o.Sides[tag]
	if !ok {
		return fmt.Errorf("no side output %q", tag)
	}
	return s.Connect(receiver)
}

// Flush implements stage.Operator.
func (o *Outputs[T]) Flush() error {
	if err := o.Main.Flush(); err != nil {
		return err
	}
	for _, s := range o.Sides {
		if err := s.Flush(); err != nil {
			return err
		}
	}
	return nil
}
