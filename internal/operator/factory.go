package operator

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// Factory creates the subtasks of an operator with state, and answers the questions that a
// host asks before it restores a snapshot.
type Factory struct {
	// Reads is nil if the operator has no state for live reads.
	Reads *liveread.Target
	// Forgets has the function of stream.ForgetWhen for each input whose requests Keyed handles, or nil. If
	// PassesRequests is true, the requests then go to the main output.
	Forgets        [2]func(erased.Ref) bool
	PassesRequests bool

	id string
	// declared is the registry in which the states were declared when the job was built.
	declared *state.Registry
	states   States
	// keys is nil if the operator has only operator state.
	keys  *KeyType
	out   *erased.Type
	sides map[string]*erased.Type
	// noMoreSides is the argument of CloseSides, or empty.
	noMoreSides string
	newOperator func() Stateful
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

// NewFactory returns the factory of an operator whose main output has records of the type out. keys is nil
// unless the operator embeds Keyed. newOperator is called once now, and once per subtask and attempt. The
// factory is usable even if there is an error, which names the operator.
func NewFactory(id string, keys *KeyType, out *erased.Type, newOperator func() Stateful) (*Factory, error) {
	f := &Factory{id: id, keys: keys, out: out, sides: map[string]*erased.Type{}, newOperator: newOperator}
	f.declared = state.NewRegistry(id)
	probe := f.newStateful()
	probe.unkeyed().Registry = f.declared
	var err error
	if f.states, err = probe.DeclareStates(f.declared); err != nil {
		err = fmt.Errorf("operator %q: %w", id, err)
	}
	if keys != nil {
		f.Reads = keys.newTarget(f.states.fields)
	}
	return f, errors.Join(f.declared.Err(), err)
}

func (f *Factory) newStateful() Stateful {
	o := f.newOperator()
	u := o.unkeyed()
	u.self = o
	u.factory = f
	u.Main = stage.NewEmitter(f.out)
	u.Sides = make(map[string]*stage.Emitter, len(f.sides))
	for tag, records := range f.sides {
		u.Sides[tag] = stage.NewEmitter(records)
	}
	return o
}

// DeclareSide adds a side output while the job is built. Declaring a tag again with the same
// record type has no effect.
func (f *Factory) DeclareSide(tag string, records *erased.Type) error {
	switch declared, ok := f.sides[tag]; {
	case tag == "":
		return errors.New("a tag needs a name")
	case !ok && f.noMoreSides != "":
		return fmt.Errorf("nothing is emitted to tag %q: %s", tag, f.noMoreSides)
	case ok && declared.Reflect != records.Reflect:
		return fmt.Errorf("tag %q is used with two types", tag)
	}
	f.sides[tag] = records
	return nil
}

// CloseSides makes DeclareSide refuse further tags, for a reason. A built-in operator calls it, because it
// emits only to the tags of its options.
func (f *Factory) CloseSides(reason string) { f.noMoreSides = reason }

// Registry returns the declarations of a user function, or nil for a built-in operator.
func (f *Factory) Registry() *cell.Registry { return f.states.registry }

// ReadTarget implements liveread.Factory.
func (f *Factory) ReadTarget() *liveread.Target { return f.Reads }

// NewOperator implements stage.Factory.
func (f *Factory) NewOperator() stage.Operator { return f.newStateful() }

// CheckRestore implements stage.RestoreChecker.
func (f *Factory) CheckRestore(op *snapshot.Operator) error {
	if err := errors.Join(f.checkLists(op), f.checkKeyed(op)); err != nil {
		return err
	}
	return change.Refusal(f.RestoreNotes(op))
}

func (f *Factory) checkKeyed(op *snapshot.Operator) error {
	if f.keys == nil { // No keyed state is declared, so the check refuses any that is stored.
		return f.states.check(op.ID, op.States)
	}
	return f.keys.check(f.states, op.ID, op.KeyFormat, op.States)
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
