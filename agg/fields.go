package agg

import (
	"errors"
	"reflect"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/retract"
)

// Field is an aggregate of records of type In and the field of the struct R that receives its
// result. Into and IntoPointer create it.
type Field[In, R any] struct {
	part *fieldPart
	add  func(acc erased.Ref, in In) error
	// forRows returns the same field for table.GroupBy; see rows.go.
	forRows func() Field[In, R]
}

// Into assigns the result of a to a field of R, for Fields. field must return the address of that
// field, which may be in a nested struct or array, but not behind a pointer. It is called once. If a
// has no result, the field is zero.
func Into[R, In, Acc, Out any](field func(*R) *Out, a Aggregator[In, Acc, Out]) Field[In, R] {
	return newField(field, a, func(dst *Out, result Out) { *dst = result })
}

// IntoPointer is Into for a field that is nil if a has no result, as for the average of no values.
func IntoPointer[R, In, Acc, Out any](field func(*R) **Out, a Aggregator[In, Acc, Out]) Field[In, R] {
	return newField(field, a, func(dst **Out, result Out) { *dst = &result })
}

func newField[R, In, Acc, Out, F any](field func(*R) *F, a Aggregator[In, Acc, Out], assign func(*F, Out)) Field[In, R] {
	if field == nil || a == nil {
		return Field[In, R]{part: &fieldPart{err: errors.New("its function or its aggregator is nil")}}
	}
	n, err := nestedOf(a)
	p := newFieldPart(reflect.TypeFor[R](), reflect.TypeFor[F](), n, errors.Join(Err(a), err),
		func(r erased.Ref) erased.Ref { return erased.RefTo(field(erased.As[R](r))) })
	p.init = func(acc erased.Ref) {
		var zero Acc
		*erased.As[Acc](acc) = zero
		a.Init(erased.As[Acc](acc))
	}
	p.merge = func(acc, other erased.Ref) error { return a.Merge(erased.As[Acc](acc), erased.As[Acc](other)) }
	detach := alias.Possible(reflect.TypeFor[Acc](), reflect.TypeFor[Out]())
	p.result = func(acc, dst erased.Ref) bool {
		from := erased.As[Acc](acc)
		if detach { // The copy is shallow: the bytes of a flat accumulator belong to the caller.
			own := *from
			from = &own
		}
		result, ok := a.Result(from)
		if ok {
			assign(erased.As[F](dst), result)
		}
		return ok
	}
	if s, ok := a.(interface{ Skipped(*Acc) int64 }); ok {
		p.skipped = func(acc erased.Ref) int64 { return s.Skipped(erased.As[Acc](acc)) }
	}
	if r := retract.Of(a); r != nil {
		p.retractable = &retract.Aggregate{Terms: r.Terms, Result: func(values []retract.Value, dst erased.Ref) bool {
			var result Out
			ok := r.Result(values, erased.Borrow(erased.RefTo(&result)))
			if ok {
				assign(erased.As[F](dst), result)
			}
			return ok
		}}
	}
	add := func(acc erased.Ref, in In) error { return a.Add(erased.As[Acc](acc), in) }
	if p.coder != nil {
		p.encode()
		add = func(acc erased.Ref, in In) error {
			return p.coder.Update(erased.As[[]byte](acc), func(value erased.Ref) error { return a.Add(erased.As[Acc](value), in) })
		}
	}
	return Field[In, R]{
		part: p, add: add,
		forRows: func() Field[In, R] { return newField(field, forRows(a), assign) },
	}
}

// Fields computes several aggregates of one input, and returns them as the fields of a struct:
//
//	agg.Fields(
//		agg.Into(func(s *Stats) *int64 { return &s.Bids }, agg.Count[Bid]()),
//		agg.Into(func(s *Stats) *float64 { return &s.Mean }, agg.Avg(Bid.Amount)),
//	)
//
// Other fields are zero. There is a result if at least one aggregate has a result. A field that is
// assigned twice is an error. The number of skipped values is the sum over the aggregates. If
// one aggregate returns an error for a record, others may already have added that record.
//
// A restore matches the aggregates by the names of their fields. A new aggregate starts empty, and a
// removed one is dropped, both with a warning. If the two have the same aggregator, the restore is
// refused unless it has --allow-non-restored-state: give a renamed field the tag avro:"New,alias=Old".
// A field that has another aggregator is refused.
func Fields[In, R any](fields ...Field[In, R]) Aggregator[In, []byte, R] {
	a := &fieldsAggregator[In, R]{}
	parts := make([]*fieldPart, len(fields))
	for i, f := range fields {
		parts[i] = f.part
	}
	a.set = newFieldSet(reflect.TypeFor[R](), parts)
	for _, m := range a.set.members {
		a.adds = append(a.adds, fields[m.argument].add)
		a.forRows = append(a.forRows, fields[m.argument].forRows)
	}
	return a
}

type fieldsAggregator[In, R any] struct {
	set *fieldSet
	// adds and forRows are in the order of set.members.
	adds    []func(acc erased.Ref, in In) error
	forRows []func() Field[In, R]
}

func (a *fieldsAggregator[In, R]) Err() error                     { return a.set.err }
func (a *fieldsAggregator[In, R]) Kind() string                   { return a.set.kind }
func (*fieldsAggregator[In, R]) Init(acc *[]byte)                 { *acc = (*acc)[:0] }
func (a *fieldsAggregator[In, R]) Merge(acc, other *[]byte) error { return a.set.merge(acc, *other) }
func (a *fieldsAggregator[In, R]) Skipped(acc *[]byte) int64      { return a.set.skipped(*acc) }

func (a *fieldsAggregator[In, R]) Add(acc *[]byte, in In) error {
	s := a.set
	f := s.frame()
	defer s.release(f)
	if err := s.openOrInit(acc, f.accs); err != nil {
		return err
	}
	for i, add := range a.adds {
		if err := add(f.accs[i], in); err != nil {
			return s.addFailed(acc, f.accs, i, err)
		}
	}
	*acc = s.store(*acc, f.accs)
	return nil
}

func (a *fieldsAggregator[In, R]) Result(acc *[]byte) (out R, ok bool) {
	f := a.set.frame()
	defer a.set.release(f)
	r := erased.As[R](f.result)
	*r = out
	ok = a.set.fill(*acc, f)
	out, *r = *r, out
	return out, ok
}
