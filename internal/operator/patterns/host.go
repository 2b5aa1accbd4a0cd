package patterns

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/patterns/matcher"
)

// The methods of this file and those of matchState implement matcher.Host.

func (o *matchOp) Records() any { return o.typed }

func (o *matchOp) KeepRecord(id matcher.RecordID, uses int32) {
	if o.keepsEncoding && o.encoded != nil {
		o.check(o.captured.StoreEncoded(id, o.encoded))
	} else {
		o.check(o.captured.Store(id, o.current))
	}
	o.setUses(id, uses)
}

// readCaptured implements recordContext.readRecord.
func (o *matchOp) readCaptured(id matcher.RecordID, v erased.Ref) {
	// The caller may change a mutable record, so it needs a decoded copy even of the current one.
	if o.isAccepting && id == o.accepting && o.waiting.Immutable {
		o.spec.stored.Set(v, o.current)
		return
	}
	o.require(o.captured.Lookup(id, v))
}

func (o *matchOp) ReleaseRecord(id matcher.RecordID) {
	if !o.removeUse(id) {
		o.check(o.captured.Remove(id))
	}
}

func (o *matchOp) Clear() {
	o.captured.Clear()
	o.uses.Clear()
	o.captures.Clear()
	o.check(o.runs.Clear())
}

func (o *matchOp) Is(step int) bool {
	return o.holds(func() bool { return o.typed.is(o.steps[step].Is) })
}

func (o *matchOp) Until(condition any) bool {
	return o.holds(func() bool { return o.typed.is(condition) })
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
	return o.err == nil && o.holds(func() bool { return o.typed.where(condition, earlier) })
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

func (o *matchOp) Matched(c matcher.Chain)  { o.typed.matched(c) }
func (o *matchOp) TimedOut(c matcher.Chain) { o.emitSide(o.timedOut, c) }

func (o *matchOp) emitSide(side *stage.Emitter, c matcher.Chain) {
	if !side.Connected() {
		return
	}
	if m := o.typed.read(c); !m.IsNil() {
		side.Emit(m, o.resultTime)
	}
}
