//go:build long && unix

package windows_test

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// BenchmarkCustomAgainstDays runs jobs in turn that count two million records of 10,000 keys for each of 20 days. It
// reports the CPU time with window.By as a multiple of that with window.Days.
func BenchmarkCustomAgainstDays(b *testing.B) {
	const records, keys, days, secondsPerDay = 2_000_000, 10_000, 20, 24 * 60 * 60
	zone, err := time.LoadLocation("Europe/Paris")
	check(b, err)
	byArithmetic := window.By(func(_ rec, at time.Time) (start, end time.Time) {
		midnight := at.Unix() / secondsPerDay * secondsPerDay
		return time.Unix(midnight, 0), time.Unix(midnight+secondsPerDay, 0)
	})
	byDate := window.By(func(_ rec, at time.Time) (start, end time.Time) {
		year, month, day := at.In(zone).Date()
		return time.Date(year, month, day, 0, 0, 0, 0, zone), time.Date(year, month, day+1, 0, 0, 0, 0, zone)
	})
	names := make([]string, keys)
	for i := range names {
		names[i] = fmt.Sprint("customer-", i)
	}
	r, in := rand.New(rand.NewPCG(1, 2)), make([]rec, records)
	first := time.Date(2026, time.March, 20, 0, 0, 0, 0, time.UTC).UnixMilli()
	for i := range in {
		in[i] = rec{Key: names[r.IntN(keys)], ID: first + int64(i)*days*secondsPerDay*1000/records}
	}
	cpuOf := func(w window.Assigner) float64 {
		before := cpuTime(b)
		jobtest.Run(b, local.Options{Parallelism: 1}, func(j *stream.Job) {
			timed := stream.FromSlice(j, "in", in, watermark.Monotonous(func(v rec) time.Time { return time.UnixMilli(v.ID) }))
			counts := stream.Aggregate(stream.KeyBy(timed, windowtest.KeyOf), "windows", w, agg.Count[rec](),
				func(key string, _ window.Span, _ int64) string { return key })
			stream.To(counts, "out", connector.Discard[string]())
		})
		return float64(cpuTime(b) - before)
	}
	var ofDays, ofArithmetic, ofDate float64
	for range b.N {
		ofDays += cpuOf(window.Days(zone))
		ofArithmetic += cpuOf(byArithmetic)
		ofDate += cpuOf(byDate)
	}
	b.ReportMetric(ofDays/records/float64(b.N), "days-ns/record")
	b.ReportMetric(ofArithmetic/ofDays, "arithmetic/days")
	b.ReportMetric(ofDate/ofDays, "time.Date/days")
}

// cpuTime returns the CPU time of the process in nanoseconds.
func cpuTime(b *testing.B) int64 {
	var u syscall.Rusage
	check(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return u.Utime.Nano() + u.Stime.Nano()
}
