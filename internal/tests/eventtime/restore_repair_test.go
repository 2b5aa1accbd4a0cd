//go:build long

package eventtime

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const century = 100 * 365 * 24 * time.Hour

// logText is the log of a job.
type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) option() runner.Option {
	return runner.WithLogger(slog.New(slog.NewTextHandler(l, nil)))
}

func (l *logText) want(t testing.TB, part string, present bool) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if strings.Contains(l.text.String(), part) != present {
		t.Errorf("%q in the log: got %v, want %v:\n%s", part, !present, present, &l.text)
	}
}

// runUntil runs a job until it has read n records in all its runs and has the results, and stops it.
func (f *fixture) runUntil(h *runner.Handle, n int, results ...int64) {
	f.Helper()
	f.settle(h, n)
	f.want(results...)
	f.must(h.Stop(f.ctx))
}

// unreachable is a source whose enumerator never assigns a split.
type unreachable struct{ *kafka.TopicSource[int64] }

type silentEnumerator struct {
	connector.Enumerator[kafka.Split, kafka.Enumeration]
}

func (s unreachable) NewEnumerator(ctx connector.EnumeratorContext[kafka.Split], restored *kafka.Enumeration) (connector.Enumerator[kafka.Split, kafka.Enumeration], error) {
	e, err := s.TopicSource.NewEnumerator(ctx, restored)
	return silentEnumerator{e}, err
}

func (silentEnumerator) Start() error        { return nil }
func (silentEnumerator) AddReader(int) error { return nil }

// unkeyedObserver is observer for a stream without keys.
type unkeyedObserver struct{}

func (unkeyedObserver) Process(ctx *stream.Ctx[stream.NoKey, int64], _ int64) error {
	ctx.Emit(ctx.Watermark())
	return nil
}

// Source b never starts after the restore, so its watermark cannot reach the function.
func TestFunctionSeesTheRestoredWatermarkAtItsFirstRecord(t *testing.T) {
	for _, change := range []string{"none", "no keys", "strategy", "added topic", "position", "key"} {
		t.Run(change, func(t *testing.T) {
			f := newFixture(t, 1)
			a, b := source(f.topic("a")), source(f.topic("b"))
			strategyOfB := inOrder
			build := func(j *stream.Job) stream.Stream[int64] {
				both := stream.Union(f.from(j, "a", a, inOrder), f.from(j, "b", b, strategyOfB))
				var seen stream.Stream[int64]
				if change == "no keys" {
					seen = stream.ProcessUnkeyed(stream.Filter(both, isProbe), "observe", func(*state.Registry) unkeyedObserver { return unkeyedObserver{} })
				} else {
					seen = observed(stream.Filter(both, isProbe))
				}
				return stream.Union(seen, seconds(stream.Filter(both, func(n int64) bool { return n == 1 })))
			}
			f.put("a", 0, 1, 200)
			f.put("b", 0, 100)
			f.runUntil(f.start(1, build), 3, 1) // The window of the record 1 shows that both watermarks have arrived.

			b = unreachable{f.topic("b")}
			topic, want := "a", watermark.None
			var opts []runner.Option
			switch change {
			case "none", "no keys":
				want = 99_999
			case "strategy":
				strategyOfB = watermark.Monotonous(correctedTimeOf)
			case "added topic":
				a, topic = f.topic("a", kafka.Topics("c")), "c"
			case "position":
				a = skipping{f.topic("a")}
				f.put("a", 0, 2)
			case "key":
				opts = append(opts, runner.WithOption(snapshot.DiscardEventTimeKey, "first"))
			}
			f.put(topic, 0, probeRecord)
			f.start(16, build, opts...)
			f.want(1, want)
		})
	}
}

// Source b wakes up behind event time, so the watermarks of the sources alone would take the function back.
func TestFunctionKeepsItsWatermarkAfterASplitWasOvertaken(t *testing.T) {
	f := newFixture(t, 1)
	build := func(j *stream.Job) stream.Stream[int64] {
		both := stream.Union(f.from(j, "a", f.topic("a"), inOrder), f.from(j, "b", f.topic("b"), inOrder.Idle(2*time.Second)))
		return stream.Union(observed(stream.Filter(both, isProbe)), seconds(stream.Filter(both, func(n int64) bool { return n == 100 })))
	}
	f.put("a", 0, 100, 200)
	f.put("b", 0, 10)
	h := f.start(1, build)
	f.want(100) // Event time has overtaken b.
	f.put("b", 0, 20)
	f.runUntil(h, 4, 100)

	f.put("b", 0, probeRecord)
	f.start(2, build)
	f.want(100, 199_999)
}

// probeRecord is the only record that the function of such a test gets.
const probeRecord = 50

func isProbe(n int64) bool { return n == probeRecord }

// The savepoint is from another host and another parallelism.
func TestRestoredWatermarkOnTheTestHost(t *testing.T) {
	reached := jobtest.NewGate()
	punctual := watermark.Custom(watermark.Punctuated(func(_ int64, at time.Time) (time.Time, bool) { return at, true }), timeOf)
	build := func(j *stream.Job) stream.Stream[int64] {
		in := jobtest.Script(j, "in", jobtest.R[int64](100, 0), jobtest.Hold[int64](reached), jobtest.R[int64](probeRecord, 0))
		return observed(stream.Filter(stream.AssignEventTime(in, "time", punctual), isProbe))
	}
	path := jobtest.StopAtGate(t, local.Options{Parallelism: 1}, reached, func(j *stream.Job) { stream.To(build(j), "out", collect.New[int64]()) })
	reached.Open()
	if got := runOnTestHost(t, path, build); len(got) != 1 || got[0] != 100_000 {
		t.Errorf("the probe sees the watermark %v, want 100000", got)
	}
	punctual = punctual.FollowWallClock(time.Hour)
	if got := runOnTestHost(t, path, build); len(got) != 1 || got[0] != watermark.None {
		t.Errorf("with another strategy, the probe sees the watermark %v, want none", got)
	}
}

func TestHarnessRestoresWatermarksOnRequest(t *testing.T) {
	for want, opts := range map[int64][]streamtest.Option{watermark.None: nil, 100_000: {streamtest.RestoreWatermarks()}} {
		h := streamtest.New(t, observed, opts...)
		h.Watermark(timeOf(100))
		h.Rescale(16)
		h.Push(probeRecord)
		h.Expect(want)
		h = streamtest.New(t, observed, append(opts, streamtest.From(h.Snapshot()))...)
		h.Push(probeRecord)
		h.Expect(want)
	}
}

// The first run stores what a release without a default for MaxAhead has stored.
func TestMaxAheadRepairsAJobAfterATimestampFromTheFuture(t *testing.T) {
	future := time.Now().AddDate(10, 0, 0).Unix()
	for _, variant := range []string{"source", "assigner", "closed windows", "one of two sources"} {
		t.Run(variant, func(t *testing.T) {
			f := newFixture(t, 1)
			unlimited := inOrder.MaxAhead(century)
			strategy := unlimited
			build := func(j *stream.Job) stream.Stream[int64] {
				switch variant {
				case "assigner":
					return assigned(strategy)(f.from(j, "a", f.topic("a"), watermark.Strategy[int64]{}))
				case "closed windows":
					return stream.Aggregate(stream.KeyBy(f.from(j, "a", f.topic("a"), strategy), oneKey), "seconds", window.Tumbling(time.Second), agg.Sum(same),
						func(_ int64, _ window.Span, sum int64) int64 { return sum }, stream.KeepWindowsClosed())
				case "one of two sources":
					return seconds(stream.Union(f.from(j, "a", f.topic("a"), strategy), stream.Filter(stream.From(j, "copy", f.topic("a"), unlimited), isProbe)))
				}
				return seconds(f.from(j, "a", f.topic("a"), strategy))
			}
			f.put("a", 0, 100, future, future+1)
			f.runUntil(f.start(1, build), 3, 100, future)

			strategy = inOrder
			f.put("a", 0, 200, 300)
			var log logText
			h := f.start(16, build, log.option())
			if variant == "one of two sources" || variant == "closed windows" { // These may be ahead on purpose.
				f.runUntil(h, 5, 100, future)
				log.want(t, snapshot.DiscardEventTimeKey, true)
				return
			}
			f.runUntil(h, 5, 100, future, 200)
			log.want(t, "exceeds MaxAhead", true)

			f.put("a", 0, 200, 400) // The repaired watermark is kept, so 200 is late.
			f.runUntil(f.start(2, build), 7, 100, future, 200, 300)
		})
	}
}

// The drain closes a window that ends years after MaxAhead, although no timestamp is from the future.
func TestMaxAheadKeepsTheWindowsOfADrainClosed(t *testing.T) {
	f := newFixture(t, 1)
	build := func(j *stream.Job) stream.Stream[int64] {
		in := stream.KeyBy(f.from(j, "a", f.topic("a"), inOrder), oneKey)
		return stream.Aggregate(in, "centuries", window.Tumbling(century), agg.Sum(same),
			func(_ int64, _ window.Span, sum int64) int64 { return sum }, stream.KeepWindowsClosed())
	}
	drain := func(n int, opts ...runner.Option) string {
		h := f.start(1, build, opts...)
		f.settle(h, n)
		path, err := h.DrainWithSavepoint(f.ctx, t.TempDir())
		f.must(err)
		return path
	}
	f.put("a", 0, 100)
	path := drain(1)
	f.put("a", 0, 200)
	f.dir = t.TempDir()
	var log logText
	drain(2, runner.WithRestore(path), log.option())
	f.want(100)
	log.want(t, "exceeds MaxAhead", false)
}

func TestOnlyALongRunOfRecordsBehindTheRestoredWatermarkWarns(t *testing.T) {
	late := func(n int) []int64 { return slices.Repeat([]int64{10}, n) }
	cases := map[string]struct {
		// The job reads each part before the next is written, so a part begins a batch.
		parts [][]int64
		warns bool
	}{
		"one late record":            {parts: [][]int64{late(1)}},
		"late records after another": {parts: [][]int64{late(999), {101}, late(1000)}},
		"only late records":          {parts: [][]int64{late(1), late(999)}, warns: true},
	}
	for name, c := range cases {
		for _, variant := range []string{"source", "assigner"} {
			t.Run(name+"/"+variant, func(t *testing.T) {
				f := newFixture(t, 1)
				build := func(j *stream.Job) stream.Stream[int64] {
					if variant == "assigner" {
						return assigned(inOrder)(f.from(j, "a", f.topic("a"), watermark.Strategy[int64]{}))
					}
					return seconds(f.from(j, "a", f.topic("a"), inOrder))
				}
				f.put("a", 0, 99, 100)
				read := 2
				f.runUntil(f.start(1, build), read, 99)

				var log logText
				h := f.start(1, build, log.option())
				for _, part := range c.parts {
					f.put("a", 0, part...)
					read += len(part)
					f.settle(h, read)
				}
				f.must(h.Stop(f.ctx))
				log.want(t, "the first records after the restore are behind", c.warns)
			})
		}
	}
}

func TestKeyDiscardsEventTimeOnce(t *testing.T) {
	for _, variant := range []string{"source", "assigner"} {
		t.Run(variant, func(t *testing.T) {
			f := newFixture(t, 1)
			mistake := int64(7200)
			strategy := watermark.Monotonous(func(n int64) time.Time { return timeOf(n + mistake) })
			build := func(j *stream.Job) stream.Stream[int64] {
				if variant == "assigner" {
					return assigned(strategy)(f.from(j, "a", f.topic("a"), watermark.Strategy[int64]{}))
				}
				return seconds(f.from(j, "a", f.topic("a"), strategy))
			}
			label := func(text string) runner.Option { return runner.WithOption(snapshot.DiscardEventTimeKey, text) }
			f.put("a", 0, 1, 2)
			f.runUntil(f.start(1, build), 2, 1)

			mistake = 0
			var unaware, discarding, repeated logText
			f.put("a", 0, 10)
			f.runUntil(f.start(1, build, unaware.option()), 3, 1)
			unaware.want(t, "the watermark is still that of the snapshot", true)
			unaware.want(t, snapshot.DiscardEventTimeKey, true)

			f.put("a", 0, 20, 30)
			f.runUntil(f.start(16, build, label("first"), discarding.option()), 5, 1, 20)
			discarding.want(t, "discarding the restored event time", true)

			// Neither a run without the key nor the same label opens the window of 20 again.
			f.runUntil(f.start(2, build), 5, 1, 20)
			f.put("a", 0, 20, 40)
			f.runUntil(f.start(2, build, label("first"), repeated.option()), 7, 1, 20, 30)
			repeated.want(t, "discarding the restored event time", false)

			f.put("a", 0, 20, 35)
			f.runUntil(f.start(1, build, label("second")), 9, 1, 20, 30, 20)
		})
	}
}
