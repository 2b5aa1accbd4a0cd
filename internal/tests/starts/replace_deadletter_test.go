//go:build long

package starts

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

func TestOneDeadLetterKeepsTheTimeForARebuild(t *testing.T) {
	const undecodable = -1
	synctest.Test(t, func(t *testing.T) {
		f, dead := newMinuteJob(t, nil, undecodable, 10, 70, 150), collect.NewExactlyOnce[string]()
		build := func(j *stream.Job) {
			in := f.in.Stream(j, "in", watermark.Bounded(disorder, func(minute int) time.Time {
				if minute == undecodable {
					return time.Time{}
				}
				return at(minute)
			}).MaxAhead(century))
			stream.To(passOn(stream.Filter(in, func(minute int) bool { return minute == undecodable })), "dead", dead)
			stream.To(hourly()(stream.Filter(in, func(minute int) bool { return minute != undecodable })), "out", f.out)
		}
		run := func(until int, opts ...runner.Option) {
			t.Helper()
			h := startWithRequestedCheckpoints(t, build, f.dir, &f.log, opts...)
			backoff.Sleep(t.Context(), time.Second)
			expect.NoError(t, h.Stop(t.Context()))
			_, err := h.PublishedUntil()
			expect.Error(t, err, "With --publish-from "+minuteText(until)+`, sink "dead" repeats results`)
		}
		run(120)
		run(120, runner.WithParallelism(16))
		f.in.Push(190)
		run(180, runner.WithFresh(), publishFrom(120))
		wantResults(t, f.out.Values(), "00:00=1", "01:00=1", "02:00=1")
		wantResults(t, dead.Values(), minuteText(undecodable), minuteText(undecodable))
	})
}
