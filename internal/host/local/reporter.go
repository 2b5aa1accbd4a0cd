package local

import (
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
)

// reporter implements worker.Reporter for the subtasks of one run of a region. It passes
// their reports to the coordinator and the master by direct calls.
type reporter struct {
	attempt *attempt
	run     *regionRun
}

func (r reporter) Prepared(t stage.TaskID, id int64, operator string, format *codec.Format, committables [][]byte) {
	r.attempt.coordinator.Prepared(t, id, operator, format, committables)
}

func (r reporter) Opening(o coord.Opening) { r.attempt.coordinator.Opening(o) }

func (r reporter) Restored() <-chan struct{} { return r.attempt.coordinator.Restored() }

func (r reporter) Ack(a coord.Ack) { r.attempt.coordinator.Ack(a) }

func (r reporter) Decline(t stage.TaskID, id int64, err error) {
	r.attempt.coordinator.Decline(t, id, err)
}

func (r reporter) Ended(t stage.TaskID) { r.attempt.coordinator.Ended(t) }

func (r reporter) Fail(err error) {
	if worker.FailsAttempt(err) {
		r.attempt.fail(err)
		return
	}
	r.run.fail(err)
}

func (r reporter) ToEnumerator(source string, m stage.ReaderMessage) {
	a, ok := r.attempt, true
	if !m.Request {
		m.Event, ok = a.wireCheck.event(a.stages[source].Head(), m.Event)
	}
	if ok {
		a.master.ToEnumerator(source, m)
	}
}
