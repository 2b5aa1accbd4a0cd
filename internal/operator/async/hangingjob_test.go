//go:build long

package async_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// paced returns the numbers from 0 on, at a rate per second.
func paced(j *stream.Job, rate float64) int64s {
	source := datagen.Source(-1, itself, datagen.Rate(rate))
	return stream.FromWith(j, "numbers", source, []stream.Option{stream.Parallelism(1)})
}

// One customer's server hangs permanently, and gets ten records in the time of one call. They may wait for 1 s, which
// keeps their number far below the limit.
func TestHangingKeyStaysBelowTheLimit(t *testing.T) {
	run := func(t *testing.T, parallelism int, opts ...stream.Option) (r *running, delivered, dead int) {
		s, out, deadLetters := downFor(hangs, 0, 2, 4, 6, 8), collect.New[int64](), collect.New[failure]()
		opts = append(opts, stream.AsyncRetryLater(time.Second, 200), stream.AsyncTimeout(400*ms), toFailed)
		r = start(t, local.Options{Parallelism: parallelism}, func(j *stream.Job) {
			byCustomer := stream.KeyBy(paced(j, 50), func(v int64) string { return []string{"hangs", "answers"}[v%2] })
			results := stream.KeyedAsyncMap(byCustomer, "lookup", s.call, opts...)
			stream.To(results, "out", out)
			stream.To(stream.SideOutput(results, failed), "dead", deadLetters)
		})
		elapse(t, 30*time.Second)
		return r, out.Len(), deadLetters.Len()
	}
	for _, parallelism := range []int{1, 16} {
		virtual(t, fmt.Sprint(parallelism), func(t *testing.T) {
			if _, delivered, dead := run(t, parallelism, failExpired); delivered < 740 || dead < 700 {
				t.Errorf("of 750 records of each customer, %d were delivered and %d have failed", delivered, dead)
			}
		})
	}
	virtual(t, "by default", func(t *testing.T) {
		r, _, _ := run(t, 1)
		r.wantWarning(`stream.AsyncFailExpired lets expired records fail without a call"`)
		r.wantWarning("keys=1 oldestKey=hangs")
	})
}

// A run has time for about a quarter of the retries that are due.
func TestHangingKeysKeepTheirTurnsThroughStops(t *testing.T) {
	const keys = 100
	dir := t.TempDir()
	virtual(t, "five runs", func(t *testing.T) {
		var calls [keys]atomic.Int64
		hang := func(ctx context.Context, key int64) (int64, error) {
			calls[key].Add(1)
			return hangs(ctx, key)
		}
		for range 5 {
			job := startRun(t, dir, func(j *stream.Job) {
				first := stream.Filter(paced(j, 1000), func(v int64) bool { return v < keys })
				retried := stream.KeyedAsyncMap(stream.KeyBy(first, itself), "lookup", hang, forAnHour, oneSecond,
					stream.AsyncRetry{Delay: time.Second, MaxDelay: time.Second})
				stream.To(retried, "out", connector.Discard[int64]())
			}, runner.WithParallelism(1))
			elapse(t, 4500*ms)
			expect.NoError(t, job.Stop(t.Context()))
		}
		for key := range calls {
			if n := calls[key].Load(); n < 2 || n > 3 {
				t.Errorf("key %d has had %d calls, want its first and one or two retries", key, n)
			}
		}
	})
}

func TestScheduledRunCallsForEachRecordAfterAFinalTimeout(t *testing.T) {
	t.Parallel()
	in, dead := t.TempDir(), collect.New[failure]()
	path := filepath.Join(in, "numbers")
	expect.NoError(t, os.WriteFile(path, []byte("1\n11\n21\n"), 0o600))
	expect.NoError(t, os.Chtimes(path, time.Unix(1e9, 0), time.Unix(1e9, 0)))
	job := startRun(t, t.TempDir(), func(j *stream.Job) {
		read := stream.From(j, "in", file.Source(in, file.JSONLines[int64](), file.Watch(time.Second)))
		results := stream.KeyedAsyncMap(byLastDigit(read), "lookup", hangs, forAnHour, toFailed,
			stream.AsyncTimeout(200*ms), stream.AsyncRetry{Attempts: 1})
		stream.To(results, "out", connector.Discard[int64]())
		stream.To(stream.SideOutput(results, failed), "dead", dead)
	}, runner.WithParallelism(1), runner.WithOption("execution.until-caught-up", "true"))
	expect.NoError(t, job.Wait())
	equal(t, "failures", []int{dead.Len()}, 3)
}

func TestLogNamesTheKeyThatHasWaitedLongest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := downFor(fails, 3, 5, 7)
		r := start(t, local.Options{Parallelism: 1}, func(j *stream.Job) {
			customer := func(v int64) string { return fmt.Sprint("customer-", lastDigit(v)) }
			results := stream.KeyedAsyncMap(stream.KeyBy(paced(j, 10), customer), "lookup", s.call, forAnHour, failExpired)
			stream.To(results, "out", connector.Discard[int64]())
		})
		elapse(t, time.Minute)
		r.wantWarning("keys=3 oldestKey=customer-3 waited=2")
		r.wantWarning("stream.AsyncFailExpired has no effect")
		r.mu.Lock()
		defer r.mu.Unlock()
		equal(t, "warnings", []int{strings.Count(r.log.String(), `"records wait for a retry"`)}, 2)
	})
}

// healthRule returns the rule of the health sentence.
func healthRule(t *testing.T, registry *prometheus.Registry) string {
	families, err := registry.Gather()
	expect.NoError(t, err)
	for _, f := range families {
		for _, label := range f.GetMetric()[0].GetLabel() {
			if label.GetName() == "rule" {
				return label.GetValue()
			}
		}
	}
	return ""
}

// One key has nine in ten records. Its subtask is busy in each case.
func TestSlowCallsAreNotDiagnosedAsAHotKey(t *testing.T) {
	for name, c := range map[string]struct {
		call function
		// chained is the time for a record in the next operator.
		chained time.Duration
		want    string
	}{
		"quick calls":     {takes(20 * ms), 0, "hot-key"},
		"a slow operator": {takes(0), 200 * ms, "hot-key"},
		"slow calls":      {takes(700 * ms), 0, "slow-calls"},
		"a hanging call":  {hangs, 0, "slow-calls"},
	} {
		virtual(t, name, func(t *testing.T) {
			var degraded atomic.Bool
			call := func(ctx context.Context, v int64) (int64, error) {
				if degraded.Load() && lastDigit(v) > 0 {
					return c.call(ctx, v)
				}
				return v, nil
			}
			registry := prometheus.NewRegistry()
			start(t, local.Options{Parallelism: 4, Registerer: registry}, func(j *stream.Job) {
				mostlyZero := func(v int64) int64 { return map[bool]int64{true: v}[lastDigit(v) == 0] }
				skewed := stream.KeyBy(paced(j, 100), mostlyZero)
				results := stream.KeyedAsyncMap(skewed, "lookup", call, longTimeout, stream.AsyncLimit(5))
				stream.To(stream.Map(results, func(v int64) int64 {
					if degraded.Load() && lastDigit(v) > 0 {
						backoff.Sleep(t.Context(), c.chained)
					}
					return v
				}), "out", connector.Discard[int64]())
			})
			elapse(t, 10*time.Second)
			degraded.Store(true)
			elapse(t, 15*time.Second)
			equal(t, "rule", []string{healthRule(t, registry)}, c.want)
		})
	}
}
