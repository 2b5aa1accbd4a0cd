package remote

import (
	"context"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/remote/frame"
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

// progressEvery is the number of metrics intervals between two reports of progress. Unlike metrics,
// those reports pass through the one master.
const progressEvery = 5

// sendMetrics sends the metrics to the host and the progress to the master, until ctx ends.
func (s *subtask) sendMetrics(ctx context.Context, b *builtSubtask) {
	for round, running := 1, true; running; round++ {
		running = backoff.Sleep(ctx, metricsInterval)
		var g gauges
		timed := map[string]progress{}
		for _, n := range s.workers.stages[s.index].Nodes {
			m := b.metrics[n.ID]
			g.addOperator(n.ID, m)
			if n.Role == graph.Source || n.EventTime == graph.UsesEventTime {
				timed[n.ID] = progress{m.RecordsIn.Load(), m.Watermark.Load(), m.Slowest.Load()}
			}
		}
		g.add(s.id.Stage, "busy_ms", b.Load.Busy.Load()/1e6)
		g.add(s.id.Stage, "idle_ms", b.Load.Idle.Load()/1e6)
		g.add(s.id.Stage, "back_pressured_ms", b.Load.BackPressured.Load()/1e6)
		s.out.Send(frame.Metrics, g)
		if running && round%progressEvery == 0 && len(timed) > 0 {
			s.reports.send(report{Progress: timed})
		}
	}
}
