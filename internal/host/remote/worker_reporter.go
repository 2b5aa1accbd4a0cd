package remote

import (
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/stage"
)

// reporter implements worker.Reporter.
type reporter struct{ *subtask }

func (r reporter) Prepared(_ stage.TaskID, id int64, operator string, format *codec.Format, committables [][]byte) {
	r.reports.send(report{Prepared: &prepared{id, operator, format, committables}})
}

func (r reporter) Ack(a coord.Ack) { r.reports.send(report{Ack: &a}) }

func (r reporter) Decline(_ stage.TaskID, id int64, err error) {
	r.reports.send(report{Decline: newFailure(id, err)})
}

func (r reporter) Ended(stage.TaskID) { r.reports.send(report{Ended: true}) }

func (r reporter) Fail(err error) { r.fail(err) }

func (r reporter) ToEnumerator(_ string, m stage.ReaderMessage) {
	event, err := encodeEvent(r.head, m.Event)
	if err != nil {
		r.fail(err)
		return
	}
	r.reports.send(report{Reader: &readerMessage{Request: m.Request, Host: m.Host, Event: event}})
}
