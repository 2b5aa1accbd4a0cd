//go:build long

package command

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// privateCodec has a format that the weir command does not know.
type privateCodec struct{}

func (privateCodec) Append(dst []byte, v string) ([]byte, error) { return append(dst, v...), nil }
func (privateCodec) Decode(src []byte) (string, error)           { return string(src), nil }
func (privateCodec) Format() codec.Format                        { return codec.Format{ID: "private", Version: 1} }

// buildWaitingJob gives the key k records at 5 s, 25 s and 32 s, and stops at the watermark 20 s. The second input of
// a join has no record, or one at 21 s.
func buildWaitingJob(j *stream.Job, gate *jobtest.Gate) {
	all := jobtest.Script(j, "in", jobtest.R("a", 5000), jobtest.R("v", 21_000), jobtest.R("a", 25_000),
		jobtest.WM[string](20_000), jobtest.R("a", 32_000), jobtest.Hold[string](gate))
	only := func(value string) stream.Keyed[string, string] {
		// With one subtask, the records stay in order.
		kept := stream.Filter(all, func(s string) bool { return s == value }, stream.Parallelism(1))
		return stream.KeyBy(kept, func(string) string { return "k" })
	}
	in := only("a")
	alone, paired := stream.Connect(in, only("none")), stream.Connect(in, only("v"))
	end := func(id string, s stream.Stream[string]) { stream.To(s, id+"-out", connector.Discard[string]()) }

	count := func(id string, w window.Assigner, opts ...stream.Option) {
		result := func(key string, _ window.Span, _ int64) string { return key }
		end(id, stream.Aggregate(in, id, w, agg.Count[string](), result, opts...))
	}
	const century = 100 * 365 * 24 * time.Hour // A window on the wall clock must not end during the test.
	count("tumbling", window.Tumbling(10*time.Second))
	count("late", window.Tumbling(10*time.Second), stream.AllowedLateness(time.Minute))
	count("sliding", window.Sliding(25*time.Second, 10*time.Second))
	count("gaps", window.Sliding(3*time.Second, 10*time.Second))
	count("cumulative", window.Cumulative(time.Minute, 10*time.Second))
	count("days", window.Days(time.UTC))
	count("sessions", window.SessionBy(func(string) time.Duration { return 8 * time.Second }))
	count("clock", window.Tumbling(century, window.ProcessingTime()))
	count("counted", window.SlidingCount(4, 2))
	count("early", window.Tumbling(10*time.Second), stream.Trigger(window.EarlyEventTime(time.Second)))
	count("global", window.Global(), stream.Trigger(window.CountTrigger(5)))

	first := func(a, _ string) string { return a }
	end("window-join", stream.WindowJoin(paired, "window-join", window.Tumbling(time.Minute), first))
	end("interval", stream.IntervalJoin(alone, "interval", 0, time.Minute, first))
	private := stream.RecordCodec[string](privateCodec{})
	end("private", stream.IntervalJoin(alone, "private", 0, time.Minute, first, private))
	end("no-version", stream.TemporalJoin(alone, "no-version", time.Hour, first))
	end("old-version", stream.TemporalJoin(paired, "old-version", 4*time.Second, first))
	deletes := stream.DeleteWhen(func(string) bool { return true })
	end("deleted", stream.TemporalJoin(paired, "deleted", time.Hour, first, deletes))
	end("no-value", stream.LatestJoin(alone, "no-value", time.Hour, first, stream.WaitForValue(time.Hour)))
	end("value", stream.LatestJoin(paired, "value", time.Hour, first, stream.WaitForValue(time.Hour)))
	end("dedupe", stream.Dedupe(in, "dedupe", 20*time.Second, stream.DedupeInEventTime()))

	is := func(value string) func(string) bool { return func(s string) bool { return s == value } }
	unlimited := pattern.Begin("a", is("a")).FollowedBy("b", is("b"))
	keyOf := func(key string, _ pattern.Match[string]) string { return key }
	end("match", stream.Match(in, "match", unlimited, keyOf))
	end("limited", stream.Match(in, "limited", unlimited.StepWithin(time.Hour), keyOf))
	repeated := pattern.BeginSequence(pattern.Begin("a", is("a"))).Between(1, 2).FollowedBy("b", is("b"))
	end("sequence", stream.Match(in, "sequence", repeated, keyOf))
	end("not-next", stream.Match(in, "not-next", pattern.Begin("a", is("a")).NotNext("b", is("b")), keyOf))
}

func TestInspectExplainsAKeyOfARealJob(t *testing.T) {
	// The times of arrival differ between runs.
	wallClock := regexp.MustCompile(`20\d\d-\S+:\d\d(\.\d+)?Z on the wall clock`)
	for _, backend := range []local.Backend{local.Heap, local.LSM} {
		got := sentences(t, suspendedWith(t, backend, buildWaitingJob), "k")
		if !strings.Contains(got, "fires at 2069-12-07T00:00:00Z on the wall clock") {
			t.Errorf("the window on the wall clock is missing:\n%s", got)
		}
		golden(t, "inspect-key-job.txt", wallClock.ReplaceAllString(got, "TIME on the wall clock"))
	}
}

func TestInspectListsTheStatesAndTimersOfAFunction(t *testing.T) {
	const want = `holds a value in "count", a value in "last", 2 elements in "users", 2 elements in "seen" and ` +
		"1 event timer; the next event timer fires at the watermark 2026-03-01T00:00:01Z " +
		"(the snapshot has no watermark)\n"
	weir(t, "", "inspect", savedPages(t, 3, nil), "--key", "/page/1").want(t, exitDone, want)
}
