package table

import (
	"errors"
	"math/rand/v2"
	"reflect"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/tableinputs"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// This file holds what the keyed operators of tables share.

func builder() operator.Builder { return operator.BuilderOf(new(stream.Job)) }

// declaration is one call of a function of this package. node has the id and the options of the call.
type declaration struct {
	operator.Declaration
	job  *stream.Job
	node *graph.Node
}

func declare(j *stream.Job, id, kind string, opts []stream.Option, inputs ...graph.Edge) declaration {
	if j == nil {
		panic("table: a zero Table or Keyed is used: tables come from table.From, table.Latest and their transformations")
	}
	n := &graph.Node{ID: id, Kind: kind, Role: graph.Operator, Inputs: inputs}
	d := declaration{builder().Declare(j, n, opts), j, n}
	if d.HasFailuresTo() && kind != enrichKind {
		d.Failf("FailuresTo does not apply to a table, which has no side outputs; use the key bad-records.ID.dir")
	}
	return d
}

// require reports a function that is nil.
func (d declaration) require(given bool) {
	if !given {
		d.Failf("a function of the %s is nil", d.node.Kind)
	}
}

// helper returns a further node of the call.
func (d declaration) helper(suffix string, inputs ...graph.Edge) *graph.Node {
	n := d.node
	return &graph.Node{
		ID: n.ID + "-" + suffix, Kind: n.Kind + "-" + suffix, Role: graph.Operator, Inputs: inputs,
		Parallelism: n.Parallelism, Site: n.Site, Failures: n.Failures,
	}
}

// connectorOptions returns the options of the call that apply to its source or sink.
func (d declaration) connectorOptions() []stream.Option {
	opts := []stream.Option{stream.Parallelism(d.node.Parallelism), stream.Named(d.node.Name)}
	if limit := d.node.Failures.MaxPerHour; limit != 0 {
		opts = append(opts, stream.MaxBadRecordsPerHour(limit))
	}
	return opts
}

func rowOptions[V any](d declaration) []state.Option { return d.RecordOptions(reflect.TypeFor[V]()) }

func streamOf[T any](j *stream.Job, n *graph.Node) (s stream.Stream[T]) {
	builder().SetStream(&s, j, n)
	return s
}

func second(e graph.Edge) graph.Edge {
	e.Second = true
	return e
}

// keyedOperator is an operator that embeds keyed.
type keyedOperator[K comparable] interface {
	operator.KeyedOperator[K]
	// DeclareStates declares the states, when the job is built and in each subtask.
	DeclareStates(r *state.Registry)
	BindStates(declared *state.Registry, declare func(*state.Registry), sides operator.Sides)
}

// declareStates declares the states of o, and the list with which a restore detects other inputs.
func declareStates[K comparable](r *state.Registry, o keyedOperator[K], inputs []*graph.Node) {
	o.DeclareStates(r)
	ids := state.OperatorListIn[string](r, tableinputs.Name)
	for _, in := range inputs {
		ids.Add(in.ID)
	}
}

// addKeyed adds a node with a keyed operator to the job.
func addKeyed[K comparable](d declaration, n *graph.Node, newOperator func() keyedOperator[K]) *operator.Factory {
	declared := state.NewRegistry(n.ID)
	declareStates(declared, newOperator(), nil)
	if _, err := keygroup.NewHasher[K](); err != nil {
		d.Failf("operator %q: %w", n.ID, err)
	} else if err := declared.Err(); err != nil {
		d.Failf("%w", err)
	}
	f := operator.NewKeyedFactory(operator.RegistryStates(declared), func(sides operator.Sides) operator.KeyedOperator[K] {
		o := newOperator()
		o.BindStates(declared, func(r *state.Registry) { declareStates(r, o, n.TableInputs()) }, sides)
		return o
	})
	f.AcceptSide = func(tag string) error {
		if tag != directTag {
			return errors.New("the operators of tables have no side outputs")
		}
		return nil
	}
	f.SetEvolution(operator.Evolution{
		Migration: "stream.MigrateRecords",
		Complete:  "the table is complete only for the rows that change after the restore; start with --fresh to compute all rows",
	})
	if _, ok := newOperator().(repeater[K]); ok {
		n.Rows = graph.StoredRows
	}
	if !n.Served {
		f.Reads = nil
	}
	n.Keyed, n.Stateful, n.Body = true, true, f
	d.Add(n)
	return f
}

// keyed is the base of an operator with keys of type K that emits Out.
type keyed[K comparable, Out any] struct {
	operator.Keyed[K]
	operator.Outputs[Out]
	registry *state.Registry
	// run identifies this instance of the operator in state that a restore makes invalid. It is not 0.
	run int64
	// repeat is true until the operator has applied stage.Restore.RepeatRows.
	repeat bool
}

func (o *keyed[K, Out]) BindStates(declared *state.Registry, declare func(*state.Registry), sides operator.Sides) {
	o.Outputs, o.registry, o.run = operator.NewOutputs[Out](sides), declared.Bind(&o.Cursor), rand.Int64()|1
	declare(o.registry)
}

func (o *keyed[K, Out]) Open(c *stage.Context) error {
	if err := o.registry.Err(); err != nil {
		return err
	}
	o.repeat = c.Restore != nil && c.Restore.RepeatRows
	o.Main.CountInto(&c.Metrics.RecordsOut)
	return o.OpenKeyed(c, operator.KeyedConfig[K]{States: operator.RegistryStates(o.registry)})
}

// repeater is an operator with graph.StoredRows.
type repeater[K comparable] interface {
	// RepeatRow emits the row of the current key.
	RepeatRow(K) error
}

// flushRows is the Flush of a repeater.
func (o *keyed[K, Out]) flushRows(r repeater[K]) error {
	if o.repeat {
		o.repeat = false
		if err := o.EachKey(r.RepeatRow); err != nil {
			return o.Fail(err)
		}
	}
	return o.Outputs.Flush()
}

var errUnaligned = errors.New("a table cannot be restored correctly from a checkpoint in at-least-once mode; use the mode EXACTLY_ONCE, which is the default")

func (o *keyed[K, Out]) PrepareSnapshot(b *stage.Barrier) error {
	if b.AtLeastOnce {
		return o.Fail(connector.Fatal(errUnaligned))
	}
	return nil
}

func (o *keyed[K, Out]) Snapshot(b *stage.Barrier) (stage.Part, error) {
	lists, err := o.registry.SnapshotLists()
	if err != nil {
		return stage.Part{}, o.Fail(err)
	}
	part, err := o.Keyed.Snapshot(b)
	part.Lists = lists
	return part, err
}

func (o *keyed[K, Out]) emit(v Out) { o.Main.Emit(v, connector.NoTimestamp) }

// input is the record loop of one input.
type input[K comparable, In any] struct {
	op     *operator.Keyed[K]
	handle func(key K, hash uint32, in *In) error
	// done runs after each batch.
	done func() error
}

func inputOf[K comparable, In, Out any](o *keyed[K, Out], handle func(K, uint32, *In) error) input[K, In] {
	return input[K, In]{&o.Keyed, handle, o.Main.Err}
}

// ReceiveKeyed implements stage.KeyedReceiver.
func (in input[K, In]) ReceiveKeyed(b *stage.KeyedRows[K, In]) error {
	o := in.op
	if err := o.BeginBatch(b.Keys, b.Hashes, b.Times); err != nil {
		return err
	}
	for i := range b.Vals {
		o.Tick(i)
		o.Seek(i)
		if err := in.handle(b.Keys[i], b.Hashes[i], &b.Vals[i]); err != nil {
			return o.FailKey(err)
		}
	}
	o.EndBatch()
	o.Context.Current.Index = stage.NoRecord
	return in.done()
}
