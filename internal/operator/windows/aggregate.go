package windows

import (
	"reflect"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/windows/general"
	"github.com/weirstream/weir/internal/state/acccodec"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// aggregator is an agg.Aggregator and the function emit of stream.Aggregate, without their types.
type aggregator struct {
	// given is the agg.Aggregator, or nil.
	given accschema.Aggregator
	// acc is the type that the operator stores. It is []byte if coder is not nil.
	acc, result reflect.Type
	out         *erased.Type
	// coder is nil unless the accumulator has pointers. init, add and merge then take the encoded accumulator,
	// and skipped and emit take its value.
	coder *acccodec.Coder
	// values is nil unless the tables of tumbling windows can keep such an accumulator as a Go value.
	values *valueForm
	// migrations are options of state.Migrate.
	migrations []state.Option
	// detach is true if a result could point into the accumulator.
	detach bool

	init       func(acc erased.Ref)
	add, merge func(acc, v erased.Ref) error
	// skipped is nil unless the aggregator can ignore values.
	skipped func(acc erased.Ref) int64
	// emit emits the result of an accumulator, if it has one.
	emit func(to *stage.Emitter, key erased.Ref, w window.Span, acc erased.Ref, at int64)
	// migrate is cell.AccumulatorConversion.
	migrate func(stored codec.Format, same bool) (int, entry.Conversion, error)

	// These are the record loops of the two operators.
	paneLoop    func(o *paneOp, rows *stage.Rows) error
	tableLoop   func(o *paneOp, t *windowTable, rows *stage.Rows) error
	generalLoop func(in *input, rows *stage.Rows) error
	// preAggregate returns an edge whose writers send partial aggregates.
	preAggregate func(*stage.HashEdge) *stage.AggregatingEdge
}

// Aggregate implements stream.Aggregate, for which construct is nil, and stream.ProcessWindow, for which emit is.
//
//go:noinline
func Aggregate[K comparable, In, Acc, Mid, Out any](c *declare.Call, w windowkind.Assigner, a agg.Aggregator[In, Acc, Mid],
	emit func(K, window.Span, Mid) Out, construct constructor) declare.Stream {
	s := newSpec(c, w)
	s.construct = construct
	g := &aggregator{acc: reflect.TypeOf((*Acc)(nil)).Elem(), result: reflect.TypeOf((*Mid)(nil)).Elem(), out: erased.Of[Out](), migrations: c.TakeMigrations()}
	c.Require(emit != nil || construct != nil, "emit")
	c.Require(a != nil, "the aggregator")
	if a != nil {
		declare.CheckAdd(c, a)
	}
	c.Check(cell.Collect(g.migrations).CheckMigrations(g.acc))
	setFunctions(g, w, a, emit)
	c.Check(g.encodeIfNeeded(anycodec.TypeOf[Acc]()))
	if g.coder != nil {
		g.preAggregate = func(e *stage.HashEdge) *stage.AggregatingEdge { return stage.NewFlatAggregatingEdge[K](e, w, g.add) }
	}
	return s.addAggregate(g, anycodec.TypeOf[In]())
}

// setFunctions sets the fields of g that depend on the aggregator.
//
//go:noinline
func setFunctions[K comparable, In, Acc, Mid, Out any](g *aggregator, w windowkind.Assigner, a agg.Aggregator[In, Acc, Mid], emit func(K, window.Span, Mid) Out) {
	g.given = a
	g.init = func(acc erased.Ref) { a.Init(erased.As[Acc](acc)) }
	g.add = func(acc, v erased.Ref) error { return a.Add(erased.As[Acc](acc), *erased.As[In](v)) }
	g.merge = func(acc, other erased.Ref) error { return a.Merge(erased.As[Acc](acc), erased.As[Acc](other)) }
	if skips, ok := a.(interface{ Skipped(*Acc) int64 }); ok {
		g.skipped = func(acc erased.Ref) int64 { return skips.Skipped(erased.As[Acc](acc)) }
	}
	g.emit = func(to *stage.Emitter, key erased.Ref, w window.Span, p erased.Ref, at int64) {
		acc := erased.As[Acc](p)
		if g.detach {
			acc = alias.Copy(acc)
		}
		if r, ok := a.Result(acc); ok {
			(*stage.Out[Out])(to).Emit(emit(*erased.As[K](key), w, r), at)
		}
	}
	g.migrate = func(stored codec.Format, same bool) (int, entry.Conversion, error) {
		fresh := func(acc erased.Ref) { a.Init(erased.As[Acc](acc)) }
		return cell.AccumulatorConversion(anycodec.TypeOf[Acc](), stored, same, fresh, cell.Collect(g.migrations))
	}
	g.paneLoop = func(o *paneOp, rows *stage.Rows) error { return addToPanes(o, a, rows) }
	g.tableLoop = func(o *paneOp, t *windowTable, rows *stage.Rows) error { return addToTable(o, t, a, rows) }
	g.generalLoop = func(in *input, rows *stage.Rows) error {
		o, vals := in.op, stage.Vals[In](rows)
		engine, times, custom := o.engine, rows.Times[:len(vals)], in.windows
		for i := range vals {
			o.Tick(i)
			o.Seek(i)
			if acc := engine.Shortcut(times[i]); !general.Fits(acc, custom, i) {
				if err := in.add(rows, i); err != nil {
					return err
				}
			} else if err := a.Add((*Acc)(acc), vals[i]); err != nil {
				return err
			}
		}
		return nil
	}
	g.preAggregate = func(e *stage.HashEdge) *stage.AggregatingEdge { return stage.NewAggregatingEdge[K](e, w, a) }
}

// encodeIfNeeded makes an accumulator with pointers a flat one. The typed record loops gain nothing for it, because
// each record is followed by an encoding.
func (a *aggregator) encodeIfNeeded(typ *anycodec.Type) (err error) {
	a.coder, err = acccodec.New(typ, a.init)
	a.values = a.newValueForm(typ.Type)
	if a.coder == nil && err == nil {
		return nil
	}
	a.acc = reflect.TypeFor[[]byte]() // After an error, the operator need not report the type again.
	a.init = acccodec.Reset
	a.add = a.coder.Adding(a.add)
	a.merge = a.coder.Merging(a.merge)
	a.paneLoop = (*paneOp).addAll
	a.tableLoop = (*paneOp).addToValues
	a.generalLoop = nil
	return err
}

// schema returns the description of flat accumulators; see pane.Config.
func (a *aggregator) schema() string {
	if a.coder != nil {
		return a.coder.Schema(a.given).Text()
	}
	return accschema.Text(a.given)
}

// addAggregate chooses the operator of an aggregate and adds it to the job. records is the type of its input.
func (s *spec) addAggregate(a *aggregator, records *anycodec.Type) declare.Stream {
	c := s.call
	a.detach = a.coder == nil && alias.Possible(a.acc, a.result)
	if checked, ok := a.given.(interface{ Err() error }); ok {
		c.Check(checked.Err())
	}
	if a.given != nil {
		s.Kind = a.given.Kind()
		s.Accumulator = a.acc
		s.Convert = a.convert
		s.Incremental = true
		s.Schema = a.schema()
		c.Aggregator = s.Kind
		c.Describe("aggregate", s.Kind)
	}
	s.takeLatest()
	s.keepLastRecords(declare.Storable{Type: records})
	if c.Valid() && c.Windows.Deletes {
		c.Windows.LosesResults = !a.hasEmptyResult()
	}
	order, ok := a.given.(interface{ Commutative() bool })
	commutative := ok && order.Commutative()
	if c.Windows != nil { // Invalid windows have no description.
		c.Windows.Commutative = commutative
	}
	if c.Valid() && s.EmptyFor > 0 && s.construct == nil && !a.hasEmptyResult() {
		c.Failf("EmitEmptyWindows: the aggregator %s has no result for an empty window; "+
			"use stream.ProcessWindow, whose function is called for such a window too", s.Kind)
	}
	if !c.Valid() || s.Trigger != nil || s.Windows.Spec().Kind != windowkind.Periodic || !s.Windows.Spec().EventTime() {
		return s.add(a.out, func() operator.Stateful {
			return &generalOp{base: base{spec: s, agg: a}, bind: bindAccumulators}
		})
	}
	if commutative && s.latest == nil {
		edge := a.preAggregate(c.In[0].Edge)
		for i := range c.Inputs {
			c.Inputs[i].Body = edge
		}
	}
	return s.add(a.out, func() operator.Stateful { return &paneOp{base: base{spec: s, agg: a}} })
}

// convert returns the conversion of stored accumulators; see pane.Config.
func (a *aggregator) convert(stored codec.Format, kind string) (int, entry.Conversion, error) {
	if accschema.IsFlat(stored) && a.acc == reflect.TypeFor[[]byte]() && a.coder == nil {
		conv, err := accschema.MigrateOrConvert(a.given, kind, stored.Schema, func() (entry.Conversion, error) {
			_, conv, err := a.migrate(stored, false)
			return conv, err
		})
		return 0, conv, err
	}
	size, conv, err := a.migrate(stored, kind == a.given.Kind())
	conv.Notes = append(conv.Notes, accschema.WrappedNotes(a.given, stored)...)
	return size, conv, err
}

// newAccumulator returns an empty accumulator of the stored type.
func (a *aggregator) newAccumulator() erased.Ref {
	acc := erased.New(a.acc)
	a.init(acc)
	return acc
}

// hasEmptyResult reports whether an empty accumulator has a result. It uses reflection, because every job would compile
// a further function in setFunctions.
func (a *aggregator) hasEmptyResult() bool {
	given := reflect.ValueOf(a.given)
	result := given.MethodByName("Result")
	acc := []reflect.Value{reflect.New(result.Type().In(0).Elem())}
	given.MethodByName("Init").Call(acc)
	return result.Call(acc)[1].Bool()
}
