//go:build long

package patterns_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// BenchmarkBurst has one match at the end of a burst of one key. The time per record must not grow with the burst.
func BenchmarkBurst(b *testing.B) {
	always := func(_ event, earlier pattern.Captures[event]) bool { return earlier.Last("a").ID >= 0 }
	for _, c := range []struct {
		name    string
		pattern pattern.Pattern[event]
		round   []int
	}{
		{"plain", guessed, []int{0}},
		{"StepWithin", guessed.StepWithin(time.Hour), []int{0}},
		{"Where", guessed.Where(always), []int{0}},
		{"sequence", flaps.FollowedBy("b", isB), []int{2, 3}},
	} {
		for _, n := range []int{2_000, 20_000} {
			events := make([]event, n+1)
			for i := range events {
				events[i] = event{ID: i, Kind: c.round[i%len(c.round)]}
			}
			events[n].Kind = 1
			b.Run(fmt.Sprint(c.name, "/", n), func(b *testing.B) {
				for range b.N {
					jobtest.Run(b, local.Options{}, func(job *stream.Job) {
						in := stream.From(job, "in", datagen.FromSlice(events), watermark.Monotonous(func(e event) time.Time { return at(int64(e.ID)) }))
						matches := patterntest.Matched(in, c.pattern.Within(2*time.Hour).SkipPastLast())
						stream.Print(stream.Filter(matches, func(string) bool { return false }), "out")
					})
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/record")
			})
		}
	}
}

// BenchmarkMatch has a record per millisecond and a minute of disorder, so about 60,000 records wait.
func BenchmarkMatch(b *testing.B) {
	p := pattern.Begin("a", isA).Times(3).Consecutive().Next("b", isB).Within(5 * time.Minute)
	for _, keys := range []int{1, 100_000} {
		b.Run(fmt.Sprint(keys, " keys"), func(b *testing.B) {
			r, events := rand.New(rand.NewPCG(1, 1)), make([]event, b.N)
			for i := range events {
				events[i] = event{Key: r.IntN(keys), ID: i, Kind: r.IntN(4), Value: i - r.IntN(60_000)}
			}
			b.ReportAllocs()
			b.ResetTimer()
			jobtest.Run(b, local.Options{}, func(job *stream.Job) {
				job.WatermarkInterval(time.Millisecond)
				in := stream.From(job, "in", datagen.FromSlice(events), watermark.Bounded(time.Minute, func(e event) time.Time { return at(int64(e.Value)) }))
				stream.Print(stream.Filter(patterntest.Matched(in, p), func(string) bool { return false }), "out")
			})
		})
	}
}
