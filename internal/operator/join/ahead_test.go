//go:build long

package join_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// numberPair is two streams of numbers, keyed by their values.
type numberPair = stream.Connected[stream.Keyed[int64, int64], stream.Keyed[int64, int64]]

// backlogTimes gives the number n the event time n × 100 ms.
var backlogTimes = watermark.Monotonous(func(n int64) time.Time { return time.UnixMilli(100 * n) })

// readBacklog adds a source that reads the numbers below n, or all numbers if n is negative, at a fixed rate.
func readBacklog(j *stream.Job, id string, n int64, perSecond float64, strategy ...watermark.Strategy[int64]) stream.Stream[int64] {
	return stream.From(j, id, datagen.Source(n, func(i int64) int64 { return i }, datagen.Rate(perSecond), datagen.Interleaved()), strategy...)
}

func pairNumbers(first, second stream.Stream[int64]) numberPair {
	same := func(n int64) int64 { return n }
	return stream.Connect(stream.KeyBy(stream.Rebalance(stream.Map(first, same)), same), stream.KeyBy(second, same))
}

// racingPayments returns orders and payments, of which the payments are read 20 times as fast.
func racingPayments(j *stream.Job, strategy watermark.Strategy[int64]) numberPair {
	return pairNumbers(readBacklog(j, "orders", -1, 1000, strategy), readBacklog(j, "payments", -1, 20_000, strategy))
}

func firstNumber(a, _ int64) int64 { return a }

func joinWithinAMinute(in numberPair) stream.Stream[int64] {
	return stream.IntervalJoin(in, "paid", 0, time.Minute, firstNumber)
}

// joinOutcome describes the join "paid" after 8 s.
type joinOutcome struct {
	health rest.Finding
	// ahead is the finding of the rule input-ahead, if there is one.
	ahead               rest.Finding
	stateBytes, results int64
}

func observeJoin(t *testing.T, build func(*stream.Job) stream.Stream[int64]) (out joinOutcome) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		o := local.Options{Parallelism: 2, StateBackend: local.Heap, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory, Interval: time.Hour}}
		job := jobtest.Job(t, o, func(j *stream.Job) { stream.To(build(j), "out", connector.Discard[int64]()) })
		recorder := observe.NewRecorder(time.Now)
		ctx, cancel := context.WithCancel(observe.NewContext(t.Context(), recorder))
		ended := make(chan error, 1)
		go func() { ended <- job.Run(ctx) }()
		defer func() {
			cancel()
			<-ended
		}()
		<-time.After(8 * time.Second)
		_, err := job.Checkpoint(t.Context())
		check(t, err)
		synctest.Wait()
		r := recorder.Report()
		out.health = r.Health
		for _, x := range append(r.Findings, r.Health) {
			if x.Rule == "input-ahead" {
				out.ahead = x
			}
		}
		for _, op := range r.Operators {
			if op.ID == "paid" {
				out.stateBytes = *op.StateBytes
				out.results = op.RecordsOut
			}
		}
	})
	t.Logf("%d bytes of state and %d results: %s", out.stateBytes, out.results, out.health.Summary)
	return out
}

func TestDiagnosisNamesTheInputAheadAndAlignCuresIt(t *testing.T) {
	run := func(strategy watermark.Strategy[int64]) joinOutcome {
		return observeJoin(t, func(j *stream.Job) stream.Stream[int64] { return joinWithinAMinute(racingPayments(j, strategy)) })
	}
	free := run(backlogTimes)
	if h := free.health; !strings.HasPrefix(h.Summary, "Buffering: the second input of `paid` (from `payments`) is 4 h") ||
		!strings.Contains(h.Advice, `Add .Align("paid", time.Minute)`) || h.Level != rest.LevelWarning {
		t.Errorf("without Align, the diagnosis is %+v", h)
	}
	aligned := run(backlogTimes.Align("paid", time.Minute))
	if aligned.ahead.Rule != "" || aligned.health.Level != rest.LevelOK {
		t.Errorf("with Align, the diagnosis is %+v and %+v", aligned.health, aligned.ahead)
	}
	if 20*aligned.stateBytes > free.stateBytes {
		t.Errorf("the state has %d bytes with Align and %d without, want less than a twentieth", aligned.stateBytes, free.stateBytes)
	}
	if 10*aligned.results < 9*free.results {
		t.Errorf("the join has %d results with Align and %d without, want about as many", aligned.results, free.results)
	}
}

func TestDiagnosisOfAnInputAheadInOtherJobs(t *testing.T) {
	for _, tc := range []struct {
		name  string
		build func(*stream.Job) stream.Stream[int64]
		// want is a part of the summary or the advice. It is empty if the rule must not apply.
		want string
	}{
		{"temporal join", func(j *stream.Job) stream.Stream[int64] {
			return stream.TemporalJoin(racingPayments(j, backlogTimes), "paid", time.Minute, firstNumber)
		}, "the second input of `paid` (from `payments`) is 4 h"},
		{"window join", func(j *stream.Job) stream.Stream[int64] {
			return stream.WindowJoin(racingPayments(j, backlogTimes), "paid", window.Tumbling(time.Minute), firstNumber)
		}, "the second input of `paid` (from `payments`) is 4 h"},
		{"interval longer than the lead", func(j *stream.Job) stream.Stream[int64] {
			return stream.IntervalJoin(racingPayments(j, backlogTimes), "paid", 0, 24*time.Hour, firstNumber)
		}, ""},
		{"large drift", func(j *stream.Job) stream.Stream[int64] {
			return joinWithinAMinute(racingPayments(j, backlogTimes.Align("shop", 4*time.Hour)))
		}, "with a drift of 4 h 0 min"},
		{"ended source", func(j *stream.Job) stream.Stream[int64] {
			return joinWithinAMinute(pairNumbers(readBacklog(j, "orders", -1, 1000, backlogTimes), readBacklog(j, "payments", 150_000, 30_000, backlogTimes)))
		}, "(from `payments`) is at least 3 h"},
		{"one source", func(j *stream.Job) stream.Stream[int64] {
			events := readBacklog(j, "events", -1, 20_000)
			slow := watermark.Monotonous(func(n int64) time.Time { return time.UnixMilli(n) })
			return joinWithinAMinute(pairNumbers(stream.AssignEventTime(events, "ordered", slow), stream.AssignEventTime(events, "settled", backlogTimes)))
		}, "Both inputs come from `events`"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			x := observeJoin(t, tc.build).ahead
			if text := x.Summary + x.Advice; !strings.Contains(text, tc.want) || tc.want == "" && text != "" {
				t.Errorf("got %q, want %q", text, tc.want)
			}
		})
	}
}
