//go:build long

package reports

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func TestFailureNamesItsRecord(t *testing.T) {
	for name, operator := range failingOperators {
		t.Run(name, func(t *testing.T) {
			err := runQuietly(t, func(j *stream.Job) { discard(operator(readNumbers(j, 5000), rejectPoison, stream.ID("op")), "out") })
			requireHeadline(t, err, `operator "op"`, "bad number", poisonTime, "bad-records.op.dir")
			if e, ok := errors.AsType[*stage.RecordError](err); !ok || !strings.HasPrefix(e.Content, "3217") {
				t.Errorf("the error has no rendering of the record: %#v", e)
			}
		})
	}
}

func TestMessageOmitsTheContent(t *testing.T) {
	err := runQuietly(t, func(j *stream.Job) {
		discard(stream.TryMap(stream.FromSlice(j, "in", []string{strings.Repeat("secret", 1000)}), func(string) (int64, error) { return 0, errBad }), "out")
	})
	e, ok := errors.AsType[*stage.RecordError](err)
	if !ok || strings.Contains(err.Error(), "secret") || !strings.Contains(e.Content, "secret") || len(e.Content) > 1100 {
		t.Errorf("got the error %v and %#v", err, e)
	}
}

func TestTimestampFunctionNamesItsRecord(t *testing.T) {
	err := runQuietly(t, func(j *stream.Job) {
		discard(stream.FromSlice(j, "in", upTo(5000), watermark.Monotonous(func(n int64) time.Time { return timeOfNumber(numberCheck(rejectPoison).must(n)) })), "out")
	})
	requireHeadline(t, err, `operator "in"`, "panic: bad number", "in split", "bad-records.in.dir")
	if e, ok := errors.AsType[*stage.RecordError](err); !ok || e.Content != "3217" {
		t.Errorf("the error has no rendering of the record: %#v", e)
	}
}

// withoutTime is a strategy that gives no time to the records that fail the check.
func withoutTime(c numberCheck) watermark.Strategy[int64] {
	return watermark.Monotonous(func(n int64) time.Time {
		if c(n) != nil {
			return time.Time{}
		}
		return timeOfNumber(n)
	})
}

func TestMissingTimeNamesItsRecord(t *testing.T) {
	err := runQuietly(t, func(j *stream.Job) {
		discard(stream.Aggregate(byNumber(stream.FromSlice(j, "in", upTo(5000), withoutTime(rejectPoison))), "op", oneSecond, agg.Sum(same), windowResult), "out")
	}, runner.WithOption("bad-records.log-content", "true"))
	requireHeadline(t, err, `operator "op"`, "key 3217", "in split", "bad-records.op.dir")
	if !errors.Is(err, window.ErrNoTimestamp) {
		t.Errorf("got %v, want ErrNoTimestamp", err)
	}
}

func TestResultFunctionNamesItsTimer(t *testing.T) {
	err := runQuietly(t, func(j *stream.Job) {
		discard(stream.Aggregate(byNumber(readNumbers(j, 5000)), "op", oneSecond, agg.Sum(same),
			func(_ int64, _ window.Span, n int64) int64 { return numberCheck(rejectPoison).must(n) }), "out")

	})
	requireHeadline(t, err, `operator "op", key [hidden]`, "the timer for", poisonTime)
}
