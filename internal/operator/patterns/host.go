package patterns

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator/patterns/matcher"
)

// The methods of this file and those of matchState implement matcher.Host.

func (o *matchOp) Records() any { return o.captured }

func (o *matchOp) KeepRecord(id matcher.RecordID, uses int32) {
	o.check(o.captured.keep(id))
	if o.rejected { // A side output has received the record.
		o.check(o.captured.Flush())
	}
	o.check(o.uses.Put(id, uses))
}

func (o *matchOp) ReleaseRecord(id matcher.RecordID) {
	if !o.removeUse(id) {
		o.check(o.captured.Remove(id))
	}
}

func (o *matchOp) Clear() {
	o.check(o.captured.Clear())
	o.check(o.uses.Clear())
	o.check(o.captures.Clear())
	o.check(o.runs.Clear())
}

func (o *matchOp) Is(step int) bool {
	return o.holds(func() bool { return o.captured.is(o.steps[step].Is) })
}

func (o *matchOp) Until(condition any) bool {
	return o.holds(func() bool { return o.captured.is(condition) })
}

func (o *matchOp) Where(step int, earlier matcher.Chain) bool {
	for _, where := range o.steps[step].Where {
		if !o.test(where, earlier) {
			return false
		}
	}
	return true
}

func (o *matchOp) UntilWhere(condition any, earlier matcher.Chain) bool {
	return o.test(condition, earlier)
}

func (o *matchOp) test(condition any, earlier matcher.Chain) bool {
	return o.err == nil && o.holds(func() bool { return o.captured.where(condition, earlier) })
}

// holds evaluates a condition for the current record, and diverts the record if the condition fails.
func (o *matchOp) holds(condition func() bool) (result bool) {
	if !o.Context.Diverts() {
		return condition()
	}
	if !o.rejected {
		o.rejected = true
		o.check(o.Context.Try(func() error {
			result, o.rejected = condition(), false
			return nil
		}))
	}
	return result
}

func (o *matchOp) Matched(c matcher.Chain)  { o.captured.matched(c) }
func (o *matchOp) TimedOut(c matcher.Chain) { o.emitSide(o.timedOut, c) }

func (o *matchOp) emitSide(side *stage.Emitter, c matcher.Chain) {
	if !side.Connected() {
		return
	}
	if m := o.captured.read(c); !m.IsNil() {
		side.Emit(m, o.resultTime)
	}
}
