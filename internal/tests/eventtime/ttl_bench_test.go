//go:build long && unix

package eventtime

import (
	"errors"
	"log/slog"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// ttlTally reads and writes a value and a map entry for each record, and emits nothing.
type ttlTally struct {
	count   state.Value[int64]
	entries state.Map[int64, int64]
}

func (f *ttlTally) Process(_ *stream.Ctx[int64, string], n int64) error {
	count, err := f.count.Get()
	entry, _, getErr := f.entries.Get(count % 4)
	return errors.Join(err, getErr, f.count.Set(count+1), f.entries.Put(count%4, entry+n))
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	expect.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkClocks runs the same job on each clock in turn, and reports the ratio of their CPU times. Nothing expires, so
// both jobs have the same state.
func BenchmarkClocks(b *testing.B) {
	const keys = 100_000
	numbers := make([]int64, 20*keys)
	for i := range numbers {
		numbers[i] = int64(i)
	}
	for name, operator := range map[string]func(stream.Keyed[int64, int64], []state.TTLOption) texts{
		"process": func(in stream.Keyed[int64, int64], clock []state.TTLOption) texts {
			ttl := state.TTL(time.Hour, clock...)
			return stream.Process(in, "op", func(r *state.Registry) *ttlTally {
				return &ttlTally{state.ValueIn[int64](r, "count", ttl), state.MapIn[int64, int64](r, "entries", ttl)}
			})
		},
		"reduce": func(in stream.Keyed[int64, int64], clock []state.TTLOption) texts {
			sums := stream.Reduce(in, "op", func(a, b int64) int64 { return a + b }, stream.TimeToLive(time.Hour, clock...))
			return stream.FlatMap(sums, func(int64, func(string)) {})
		},
	} {
		run := func(b *testing.B, clock ...state.TTLOption) time.Duration {
			before := cpuTime(b)
			h, err := runner.Start(b.Context(), "job", func(j *stream.Job) {
				in := stream.FromSlice(j, "in", numbers, watermark.Bounded(time.Second, time.UnixMilli))
				stream.To(operator(stream.KeyBy(in, func(n int64) int64 { return n % keys }), clock), "out", collect.New[string]())
			}, runner.WithParallelism(1), runner.WithLogger(slog.New(slog.DiscardHandler)))
			expect.NoError(b, err)
			expect.NoError(b, h.Wait())
			return cpuTime(b) - before
		}
		b.Run(name, func(b *testing.B) {
			var wallClock, eventTime time.Duration
			for b.Loop() {
				wallClock += run(b)
				eventTime += run(b, state.InEventTime)
			}
			b.ReportMetric(float64(eventTime)/float64(wallClock), "event/wall")
		})
	}
}
