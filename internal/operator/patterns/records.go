package patterns

import (
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/pattern"
)

// records is the part of the operator that depends on the type of its records.
type records interface {
	// is and where evaluate a condition of a matcher.Step for the current record.
	is(condition any) bool
	where(condition any, earlier matcher.Chain) bool
	// compare calls the Compare of a matcher.Program.
	compare(function any, a, b erased.Ref) int
	// read returns the pattern.Match of a chain, which is valid until the next call. It returns nil if any
	// state has failed.
	read(c matcher.Chain) erased.Ref
	// matched emits the result of a complete match.
	matched(c matcher.Chain)
}

// recordContext is the part of a matchOp that generic code uses. No field or method of it may lead to matchState: a
// job compiles the methods of every instantiated type that its generic code can reach, about a thousand functions.
type recordContext struct {
	operator.Keyed
	// failure is that of the operator's matchState.
	failure *firstError
	steps   []matcher.Step
	// A record that is not in the queue waits for the watermark in waiting. It moves to captured if a step captures it.
	waiting *timeline.Records
	// readRecord reads a captured record into the zero value *v, or reports a failure.
	readRecord func(id matcher.RecordID, v erased.Ref)
	// current is the record that is being matched.
	current erased.Ref
	// resultTime is the earliest time of the current results.
	resultTime int64
}

// typedRecords implements records.
type typedRecords[T any] struct {
	op *recordContext
	// record is the variable into which Record reads. It is zero between the calls.
	record T
	// emit emits the result of the user's function for match.
	emit  func(at int64)
	match pattern.Match[T]
}

// Record reads a captured record. pattern.Captures calls it.
func (r *typedRecords[T]) Record(id matcher.RecordID) T {
	r.op.readRecord(id, erased.RefTo(&r.record))
	v := r.record
	r.record = *new(T)
	return v
}

func (r *typedRecords[T]) is(condition any) bool {
	return condition.(func(T) bool)(*erased.As[T](r.op.current))
}

func (r *typedRecords[T]) where(condition any, earlier matcher.Chain) bool {
	return condition.(func(T, pattern.Captures[T]) bool)(*erased.As[T](r.op.current), pattern.Captures[T](earlier))
}

func (r *typedRecords[T]) compare(function any, a, b erased.Ref) int {
	return function.(func(a, b T) int)(*erased.As[T](a), *erased.As[T](b))
}

func (r *typedRecords[T]) read(c matcher.Chain) erased.Ref {
	var records []pattern.Record[T]
	for id, capture := range c.Backward() {
		if records == nil {
			records = make([]pattern.Record[T], capture.Position+1)
		}
		records[capture.Position] = pattern.Record[T]{
			Step: r.op.steps[capture.Step].Name, Time: time.UnixMilli(id.Time).UTC(), Value: r.Record(id),
		}
	}
	r.match.Records = records
	if r.op.failure.err != nil {
		return erased.Ref{}
	}
	return erased.RefTo(&r.match)
}

func (r *typedRecords[T]) matched(c matcher.Chain) {
	o := r.op
	if !r.read(c).IsNil() {
		at := max(o.resultTime, r.match.Records[len(r.match.Records)-1].Time.UnixMilli())
		o.failure.check(o.Context.TryStored(stage.Stored{Value: &r.match, EventTime: at}, func() error {
			r.emit(at)
			return nil
		}))
	}
}
