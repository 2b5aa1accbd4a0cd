package operator

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// Factory creates the subtasks of an operator with state, and answers the questions that a
// host asks before it restores a snapshot.
type Factory struct {
	// AcceptSide returns an error for a tag to which the operator never emits. If
	// AcceptSide is nil, every tag is accepted.
	AcceptSide func(tag string) error
	// Reads is nil if the operator has no state for live reads.
	Reads *liveread.Target

	states      States
	sides       Sides
	checkStates func(op *snapshot.Operator) error
	newOperator func(Sides) stage.Operator
	// evolution is nil for a function of the user.
	evolution *Evolution
}

// A host treats stored state as unclaimed if the factory lacks one of these interfaces.
var _ interface {
	stage.Factory
	stage.RestoreChecker
	stage.RestoreNoter
	stage.StateDeclarer
	liveread.Factory
} = (*Factory)(nil)

// KeyedOperator is an operator that embeds Keyed[K].
type KeyedOperator[K comparable] interface {
	stage.Operator
	stage.Interruptible
	stage.PanicContext
	stage.Readable
	keyed() *Keyed[K]
}

// NewKeyedFactory returns the factory of a keyed operator. newOperator is called once per
// subtask and attempt, with the side outputs that the job has declared.
func NewKeyedFactory[K comparable](states States, newOperator func(Sides) KeyedOperator[K]) *Factory {
	return &Factory{
		states: states, sides: Sides{}, Reads: liveread.NewTarget[K](states.fields),
		checkStates: func(op *snapshot.Operator) error { return checkKeyed[K](states, op.ID, op.KeyFormat, op.States) },
		newOperator: func(s Sides) stage.Operator { return newOperator(s) },
	}
}

// NewUnkeyedFactory is NewKeyedFactory for an operator that has only operator state.
func NewUnkeyedFactory(states States, newOperator func(Sides) stage.Operator) *Factory {
	return &Factory{
		states: states, sides: Sides{}, newOperator: newOperator,
		// No keyed state is declared, so the check refuses any that is stored.
		checkStates: func(op *snapshot.Operator) error { return states.check(op.ID, op.States) },
	}
}

// DeclareSide adds a side output while the job is built. Declaring a tag again with the same
// record type has no effect.
func (f *Factory) DeclareSide(tag string, newSide func() Side) error {
	if f.AcceptSide != nil {
		if err := f.AcceptSide(tag); err != nil {
			return err
		}
	}
	if tag == "" {
		return errors.New("a tag needs a name")
	}
	if declared, ok := f.sides[tag]; ok && reflect.TypeOf(declared()) != reflect.TypeOf(newSide()) {
		return fmt.Errorf("tag %q is used with two types", tag)
	}
	f.sides[tag] = newSide
	return nil
}

// Registry returns the declarations of a user function, or nil for a built-in operator.
func (f *Factory) Registry() *state.Registry { return f.states.registry }

// ReadTarget implements liveread.Factory.
func (f *Factory) ReadTarget() *liveread.Target { return f.Reads }

// NewOperator implements stage.Factory.
func (f *Factory) NewOperator() stage.Operator { return f.newOperator(f.sides) }

// CheckRestore implements stage.RestoreChecker.
func (f *Factory) CheckRestore(op *snapshot.Operator) error {
	if err := errors.Join(f.checkLists(op), f.checkStates(op)); err != nil {
		return err
	}
	return change.Refusal(f.RestoreNotes(op))
}

// checkLists checks the operator state. It returns only the first error, because all
// subtasks store the same lists.
func (f *Factory) checkLists(op *snapshot.Operator) error {
	if f.states.registry == nil {
		return nil
	}
	for _, s := range op.Subtasks {
		if err := f.states.registry.CheckLists(s.Lists); err != nil {
			return err
		}
	}
	return nil
}

// DeclaresState implements stage.StateDeclarer.
func (f *Factory) DeclaresState(name string) bool { return f.states.declares(name) }
