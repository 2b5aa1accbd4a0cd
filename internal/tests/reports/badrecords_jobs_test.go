//go:build long

package reports

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// Every record is a number n, with the key n and the event time n seconds.
type (
	numbers   = stream.Stream[int64]
	numberCtx = stream.Ctx[int64, int64]
)

var (
	failedNumbers = stream.NewTag[stream.Failure[int64]]("failures")
	oneSecond     = window.Tumbling(time.Second)
)

func same(n int64) int64                                 { return n }
func timeOfNumber(n int64) time.Time                     { return time.Unix(n, 0) }
func windowResult(_ int64, _ window.Span, n int64) int64 { return n }
func byNumber(s numbers) stream.Keyed[int64, int64]      { return stream.KeyBy(s, same) }

func twice(s numbers) stream.Connected[stream.Keyed[int64, int64], stream.Keyed[int64, int64]] {
	return stream.Connect(byNumber(s), byNumber(s))
}

func upTo(n int64) (all []int64) {
	for i := range n {
		all = append(all, i)
	}
	return all
}

func readNumbers(j *stream.Job, n int64) numbers {
	return stream.FromSlice(j, "in", upTo(n), watermark.Monotonous(timeOfNumber))
}

func runQuietly(t *testing.T, build func(*stream.Job), opts ...runner.Option) error {
	return runner.Run(t.Context(), "test", build, append(opts, runner.WithLogger(slog.New(slog.DiscardHandler)), runner.WithParallelism(1))...)
}

// requireHeadline checks the first line of an error.
func requireHeadline(t *testing.T, err error, parts ...string) {
	t.Helper()
	if err == nil {
		t.Fatal("the job has not failed")
	}
	headline, _, _ := strings.Cut(err.Error(), "\n")
	for _, part := range parts {
		if !strings.Contains(headline, part) {
			t.Errorf("%q is missing from the error: %s", part, headline)
		}
	}
}

// numberFunction is a process function that does the same on each input.
type numberFunction[K comparable] func(*stream.Ctx[K, int64], int64) error

func (f numberFunction[K]) Process(c *stream.Ctx[K, int64], n int64) error       { return f(c, n) }
func (f numberFunction[K]) ProcessFirst(*stream.Ctx[K, int64], int64) error      { return nil }
func (f numberFunction[K]) ProcessSecond(c *stream.Ctx[K, int64], n int64) error { return f(c, n) }
func (f numberFunction[K]) construct(*state.Registry) numberFunction[K]          { return f }

// numberCheck returns an error for a bad number.
type numberCheck func(int64) error

// must returns n, and panics if n is bad.
func (c numberCheck) must(n int64) int64 {
	if err := c(n); err != nil {
		panic(err)
	}
	return n
}

func (c numberCheck) first(a, _ int64) int64 { return c.must(a) }
func (c numberCheck) holds(n int64) bool     { return c.must(n) >= 0 }

func forward[K comparable](c numberCheck) numberFunction[K] {
	return func(ctx *stream.Ctx[K, int64], n int64) error {
		err := c(n)
		if err == nil {
			ctx.Emit(n)
		}
		return err
	}
}

func matched(_ int64, m pattern.Match[int64]) int64 { return m.Records[0].Value }

// failingOperators holds an operator with the id "op" for each kind of user function. The operator emits each
// record once, and its function fails on the records that fail the check.
var failingOperators = map[string]func(s numbers, c numberCheck, o ...stream.Option) numbers{
	"Map": func(s numbers, c numberCheck, o ...stream.Option) numbers { return stream.Map(s, c.must, o...) },
	"TryMap": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.TryMap(s, func(n int64) (int64, error) { return n, c(n) }, o...)
	},
	"Filter": func(s numbers, c numberCheck, o ...stream.Option) numbers { return stream.Filter(s, c.holds, o...) },
	"TryFilter": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.TryFilter(s, func(n int64) (bool, error) { return true, c(n) }, o...)
	},
	"FlatMap": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.FlatMap(s, func(n int64, emit func(int64)) { emit(c.must(n)) }, o...)
	},
	"TryFlatMap": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.TryFlatMap(s, func(n int64, emit func(int64)) (err error) {
			if err = c(n); err == nil {
				emit(n)
			}
			return err
		}, o...)
	},
	"KeyBy": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.Dedupe(stream.KeyBy(s, c.must), "op", time.Hour, o...)
	},
	"Process": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.Process(byNumber(s), "op", forward[int64](c).construct, o...)
	},
	"ProcessUnkeyed": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.ProcessUnkeyed(s, "op", forward[stream.NoKey](c).construct, o...)
	},
	"CoProcess": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.CoProcess(twice(s), "op", forward[int64](c).construct, o...)
	},
	"Aggregate": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.Aggregate(byNumber(s), "op", oneSecond, agg.Sum(c.must), windowResult, o...)
	},
	"SessionBy": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		sessions := window.SessionBy(func(n int64) time.Duration { c.must(n); return time.Second })
		return stream.Aggregate(byNumber(s), "op", sessions, agg.Sum(same), windowResult, o...)
	},
	"RunningAggregate": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.RunningAggregate(byNumber(s), "op", agg.Sum(c.must), func(_, n int64) int64 { return n }, o...)
	},
	"Reduce": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.Reduce(stream.KeyBy(s, func(int64) int64 { return 0 }), "op", func(_, n int64) int64 { return c.must(n) }, o...)
	},
	"IntervalJoin": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.IntervalJoin(twice(s), "op", 0, 0, c.first, o...)
	},
	"TemporalJoin": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.TemporalJoin(twice(s), "op", time.Hour, c.first, o...)
	},
	"LatestJoin": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.LatestJoin(twice(s), "op", time.Hour, c.first, append(o, stream.WaitForValue(time.Hour))...)
	},
	"WindowJoin": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.WindowJoin(twice(s), "op", oneSecond, c.first, o...)
	},
	"Match": func(s numbers, c numberCheck, o ...stream.Option) numbers {
		return stream.Match(byNumber(s), "op", pattern.Begin("any", c.holds).Within(time.Second), matched, o...)
	},
}

// poison is a record beyond the first batches, and poisonTime is its event time.
const (
	poison     = 3217
	poisonTime = "00:53:37"
)

func rejectPoison(n int64) error {
	if n == poison {
		return errBad
	}
	return nil
}

func rejectSevenths(n int64) error {
	if n%7 == 3 {
		return errBad
	}
	return nil
}
