//go:build long

package postgres

import (
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// The tests of this file try the remedies for windows that fire again. Each job is stopped after its first results,
// and resumes with a late record.

type windowCount struct{ Began, Clicks int64 }

const windowCounts = "CREATE TABLE counts (began bigint PRIMARY KEY, clicks bigint)"

// countClicks has records at 0 and 50, and after the gate a late one at 25.
func countClicks(j *stream.Job, gate *jobtest.Gate, w window.Assigner, opts ...stream.Option) stream.Stream[windowCount] {
	clicks := jobtest.Script(j, "clicks", jobtest.R(1, 0), jobtest.R(2, 50), jobtest.WM[int](100), jobtest.Hold[int](gate), jobtest.R(3, 25))
	return stream.AggregateAll(clicks, "count", w, agg.Count[int](),
		func(w window.Span, n int64) windowCount { return windowCount{w.Start, n} },
		append(opts, stream.AllowedLateness(time.Hour))...)
}

func TestRealSinkOfWindowsThatFireAgainBecomesAnUpsert(t *testing.T) {
	t.Parallel()
	db, gate := newDB(t, windowCounts), jobtest.NewGate()
	windows := window.Tumbling(50 * time.Millisecond)
	o := local.Options{Parallelism: 1, Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Hour}}
	jobtest.StopAtGate(t, o, gate, func(j *stream.Job) {
		stream.To(countClicks(j, gate, windows), "out", Sink[windowCount]("counts", URL(db.url)), stream.Intended())
	})
	gate.Open()
	jobtest.Run(t, o, func(j *stream.Job) {
		targets := []Target[windowCount]{UpsertInto("counts", itself[windowCount])}
		stream.To(countClicks(j, gate, windows), "out", MultiSink(targets, URL(db.url)))
	})
	db.expect("SELECT began || ':' || clicks FROM counts ORDER BY began", "0:2", "50:1")
}

// confluentinc/ksql#6637: a late click joins two sessions that are in the table already.
func TestRealMergedSessionsLeaveNoRowOfTheirParts(t *testing.T) {
	t.Parallel()
	db, gate := newDB(t, windowCounts), jobtest.NewGate()
	job := func(j *stream.Job) {
		retract := stream.Retract(func(c windowCount) windowCount { return windowCount{Began: c.Began} })
		isRetracted := DeleteWhen(func(c windowCount) bool { return c.Clicks == 0 })
		sessions := countClicks(j, gate, window.Session(30*time.Millisecond), retract)
		stream.To(sessions, "out", UpsertSink[windowCount]("counts", URL(db.url), isRetracted))
	}
	const rows = "SELECT began || ':' || clicks FROM counts ORDER BY began"
	o := local.Options{Parallelism: 1, Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Hour}}
	jobtest.StopAtGate(t, o, gate, job)
	db.expect(rows, "0:1", "50:1")
	gate.Open()
	jobtest.Run(t, o, job)
	db.expect(rows, "0:3")
}
