package table

import (
	"cmp"
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/tableinputs"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// This file holds what the keyed operators of tables share.

// begin starts the declaration of an operator.
func begin(id, kind string, opts []stream.Option, inputs ...declare.Input) *declare.Call {
	for _, in := range inputs {
		if in.Job() == nil {
			panic("table: a zero Table or Keyed is used: tables come from table.From, table.Latest and their transformations")
		}
	}
	c := declare.Begin(id, kind, options().Unwrap(opts), inputs...)
	if c.HasFailuresTo() && kind != enrichKind {
		c.Job.Failf(c.Site, "FailuresTo does not apply to a table, which has no side outputs; use the key bad-records.ID.dir")
	}
	return c
}

func options() declare.Options {
	_, o := declare.Open(new(stream.Job))
	return o
}

// require reports a function that is nil.
func require(c *declare.Call, given bool) {
	if !given {
		c.Job.Failf(c.Site, "a function of the %s is nil", c.Kind)
	}
}

// connectorOptions returns the options of a call that apply to its source or sink.
func connectorOptions(c *declare.Call) []stream.Option {
	opts := []stream.Option{stream.Parallelism(c.Parallelism), stream.Named(c.Name)}
	if limit := c.Failures.MaxPerHour; limit != 0 {
		opts = append(opts, stream.MaxBadRecordsPerHour(limit))
	}
	return opts
}

func rowOptions[V any](c *declare.Call) []state.Option { return c.RowOptions(reflect.TypeFor[V]()) }

func inputOf[K comparable, T any](s stream.Keyed[K, T]) declare.Input {
	return declare.Untyped(declare.Keyed[K, T](s))
}

// logic is the part of a keyed operator that depends on the types of its rows.
type logic interface {
	// bind declares the states in k.Registry, and sets the receivers and the hooks of k.
	bind(k *keyed)
}

// addKeyed adds a keyed operator whose main output has the type out. sides are its other outputs.
func addKeyed(c *declare.Call, out *erased.Type, newLogic func() logic, sides ...declare.Side) declare.Stream {
	c.Check(c.In[0].Edge.Err())
	c.Keyed(out, func() operator.Stateful { return &keyed{logic: newLogic(), node: c.Node} })
	f := c.Factory
	for _, s := range sides {
		c.Check(f.DeclareSide(s.Tag, s.Records))
	}
	f.CloseSides("the operators of tables have no side outputs")
	f.SetEvolution(operator.Evolution{
		Migration: operator.MigrateRecords,
		Complete:  "the table is complete only for the rows that change after the restore; start with --fresh to compute all rows",
	})
	if !c.Served {
		f.Reads = nil
	}
	return c.Add()
}

// keyed is a keyed operator of a table.
type keyed struct {
	operator.Keyed
	logic logic
	node  *graph.Node
	// run identifies this instance of the operator in state that a restore makes invalid. It is not 0.
	run int64
	// repeat is true until the operator has applied stage.Restore.RepeatRows.
	repeat bool

	// The logic sets the following fields if it needs them.

	// repeatRow emits the row of the current key. The operator then has graph.StoredRows.
	repeatRow func(key unsafe.Pointer) error
	// open runs after the state is restored. The other hooks run before those methods of keyed.
	open, flush, prepareSnapshot, endInput func() error
	snapshot                               func()
	// startsAtEnd makes the stage begin with the final watermark, so that a table holds back no event time
	// whatever the watermarks of its input are.
	startsAtEnd bool
}

// DeclareStates also declares the list with which a restore detects other inputs.
func (k *keyed) DeclareStates(r *state.Registry) (operator.States, error) {
	k.run = rand.Int64() | 1
	k.logic.bind(k)
	ids := state.OperatorListIn[string](r, tableinputs.Name)
	if k.Context != nil {
		for _, in := range k.node.TableInputs() {
			ids.Add(in.ID)
		}
	} else if k.repeatRow != nil {
		k.node.Rows = graph.StoredRows
	}
	return operator.RegistryStates(r), nil
}

func runHook(hook func() error) error {
	if hook == nil {
		return nil
	}
	return hook()
}

func (k *keyed) Open(c *stage.Context) error {
	k.repeat = c.Restore != nil && c.Restore.RepeatRows
	if err := k.Keyed.Open(c); err != nil {
		return err
	}
	return runHook(k.open)
}

// Overdue implements stage.Interruptible.
func (k *keyed) Overdue() (int64, bool) {
	if k.startsAtEnd {
		return math.MaxInt64, true
	}
	return k.Keyed.Overdue()
}

func (k *keyed) Flush() error {
	if err := runHook(k.flush); err != nil {
		return err
	}
	if k.repeat && k.repeatRow != nil {
		k.repeat = false
		if err := k.EachKey(k.repeatRow); err != nil {
			return k.Fail(err)
		}
	}
	return k.Keyed.Flush()
}

var errUnaligned = errors.New("a table cannot be restored correctly from a checkpoint in at-least-once mode; use the mode EXACTLY_ONCE, which is the default")

func (k *keyed) PrepareSnapshot(b *stage.Barrier) error {
	if b.AtLeastOnce {
		return k.Fail(connector.Fatal(errUnaligned))
	}
	return runHook(k.prepareSnapshot)
}

func (k *keyed) Snapshot(b *stage.Barrier) (stage.Part, error) {
	if k.snapshot != nil {
		k.snapshot()
	}
	lists, err := k.Registry.SnapshotLists()
	if err != nil {
		return stage.Part{}, k.Fail(err)
	}
	part, err := k.Keyed.Snapshot(b)
	part.Lists = lists
	return part, err
}

func (k *keyed) EndInput() error { return cmp.Or(runHook(k.endInput), k.Keyed.EndInput()) }

// emit emits a record, which must have the type of the main output.
func emit[T any](k *keyed, v T) { (*stage.Out[T])(k.Main).Emit(v, connector.NoTimestamp) }

// loop returns the record loop of one input.
//
//go:noinline
func loop[K comparable, In any](k *keyed, handle func(key K, hash uint32, in *In) error) func(*stage.Rows) error {
	return func(rows *stage.Rows) error {
		if err := k.BeginBatch(rows, rows.Times); err != nil {
			return err
		}
		vals, keys := stage.Vals[In](rows), stage.Keys[K](rows)
		for i := range vals {
			k.Tick(i)
			k.Seek(i)
			if err := handle(keys[i], rows.Hashes[i], &vals[i]); err != nil {
				return k.FailKey(err)
			}
		}
		k.EndBatch()
		k.Context.Current.Index = stage.NoRecord
		return k.Main.Err()
	}
}
