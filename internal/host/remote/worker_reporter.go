package remote

import (
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/stage"
)

// reporter implements worker.Reporter.
type reporter struct{ *subtask }

func (r reporter) Prepared(_ stage.TaskID, id int64, operator string, format *codec.Format, committables [][]byte) {
	r.report(report{Prepared: &prepared{id, operator, format, committables}})
}

func (r reporter) Opening(o coord.Opening) { r.report(report{Opening: &o}) }

func (r reporter) Restored() <-chan struct{} { return r.host.restored }

func (r reporter) Ack(a coord.Ack) { r.report(report{Ack: &a}) }

func (r reporter) Decline(_ stage.TaskID, id int64, err error) {
	r.report(report{Decline: newFailure(id, err)})
}

func (r reporter) Ended(stage.TaskID) {
	// A short job ends before its first regular report, but the master must see whether a join has found a pair.
	if b := r.host.built.Load(); b != nil && r.runsJoin() {
		r.host.reports.send(report{Progress: r.host.progress(b).withMemory(b.pool.Usage())})
	}
	r.report(report{Ended: true})
}

func (r reporter) runsJoin() bool {
	head := r.metrics[r.stage.ID] // An operator with two inputs heads its stage.
	return head.Search.Load() != nil || head.CounterValue(stage.PairsCounter) > 0
}

func (r reporter) Fail(err error) { r.host.fail(err) }

func (r reporter) ToEnumerator(_ string, m stage.ReaderMessage) {
	event, err := encodeEvent(r.stage.Head(), m.Event)
	if err != nil {
		r.host.fail(err)
		return
	}
	r.report(report{Reader: &readerMessage{Request: m.Request, Host: m.Host, Event: event}})
}
