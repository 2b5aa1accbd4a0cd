package local

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// clocked is a strategy in which each record moves the watermark to its time.
func clocked(at func(i int) int64) watermark.Strategy[int] {
	return watermark.Custom(watermark.Punctuated(func(_ int, at time.Time) (time.Time, bool) { return at, true }), nil).
		WithTimestamps(func(i int, _ int64) int64 { return at(i) })
}

func millis(i int) int64 { return int64(i) }

// numbers is a source of the numbers below n.
func numbers(n int64) *datagen.Sequence[int] {
	return datagen.Source(n, func(i int64) int { return int(i) })
}

// more assigns a split to a source's subtask without signaling that no more splits follow.
func more(t *testing.T, s *Stepped, source string, part datagen.Split) {
	t.Helper()
	b, err := datagen.FromSlice([]int{}).SplitCodec().Append(nil, part)
	if err != nil {
		t.Fatal(err)
	}
	s.wiring.task(stage.TaskID{Stage: source}).PostEvent(stage.SourceEvent{Splits: [][]byte{b}})
}

// pass lets the job run until it is idle, for several alignment intervals.
func pass(t *testing.T, s *Stepped) {
	t.Helper()
	for range 3 {
		if err := s.Settle(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) //nolint:forbidigo // the virtual clock moves
	}
}

// A fast source waits for a slow source. The records read from it, which a join would keep in
// state, stay within the maximum drift plus one batch. This holds even if the whole input could be
// read within one watermark interval. Checkpoints still complete.
func TestAlignmentBoundsAFastSource(t *testing.T) {
	t.Parallel()
	periodic := watermark.Monotonous(func(i int) time.Time { return time.UnixMilli(int64(i)) })
	for name, strategy := range map[string]watermark.Strategy[int]{"by record": clocked(millis), "periodic": periodic} {
		t.Run(name, func(t *testing.T) { testAlignmentBounds(t, strategy) })
	}
}

func testAlignmentBounds(t *testing.T, strategy watermark.Strategy[int]) {
	const n, drift, batch = 50_000, 2000, 1024
	for _, aligned := range []bool{true, false} {
		t.Run(fmt.Sprint("aligned ", aligned), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				strategy := strategy
				if aligned {
					strategy = strategy.Align("both", drift*time.Millisecond).AlignInterval(time.Second)
				}
				fast, slow := collect.New[int](), collect.New[int]()
				s := stepped(t, SteppedOptions{Attempt: 1, Blobs: mem.New(), Rounds: 1000}, func(j *stream.Job) {
					stream.To(stream.From(j, "fast", numbers(n), strategy), "fast-out", fast)
					stream.To(stream.From(j, "slow", numbers(n), strategy), "slow-out", slow)
				})
				wantFast := func(what string, slowest int) {
					t.Helper()
					pass(t, s)
					got := len(fast.Values())
					least := slowest + drift + 1
					most := slowest + drift + 2*batch
					if !aligned || least > n {
						least, most = n, n
					}
					if got < least || got > most {
						t.Errorf("%s: %d records of the fast source, want %d to %d", what, got, least, most)
					}
				}
				s.Assign("fast", 0, split(t, n))
				wantFast("the slow source has brought nothing", -drift)
				more(t, s, "slow", datagen.Split{To: 5, Step: 1})
				wantFast("it has brought five", 4)
				if _, err := s.Snapshot(1); err != nil {
					t.Fatal(err)
				}
				more(t, s, "slow", datagen.Split{Number: 1, From: 10_000, Next: 10_000, To: 10_001, Step: 1})
				wantFast("it has got on", 10_000)
				s.Assign("slow", 0)
				wantFast("it has ended", n)
				if got := len(slow.Values()); got != 6 {
					t.Errorf("%d records of the slow source, want 6", got)
				}
			})
		})
	}
}

// slowOpenSink takes a minute to open, and then notes how many records another sink has received.
type slowOpenSink struct {
	*collect.Sink[int]
	other *collect.Sink[int]
	noted *int
}

func (s slowOpenSink) NewWriter(ctx connector.SinkContext) (connector.Writer[int, collect.Committable], error) {
	time.Sleep(time.Minute) //nolint:forbidigo // the virtual clock moves when the other source is idle
	*s.noted = len(s.other.Values())
	return s.Sink.NewWriter(ctx)
}

// Alignment also waits for a source while its chained operators open, which happens before the
// source opens.
func TestAlignmentWaitsForASourceThatOpens(t *testing.T) {
	t.Parallel()
	const n = 20_000
	synctest.Test(t, func(t *testing.T) {
		strategy := watermark.Monotonous(func(i int) time.Time { return time.UnixMilli(int64(i)) }).Align("both", time.Second)
		fast, before := collect.New[int](), -1
		j := stream.NewJob("tardy")
		stream.To(stream.From(j, "fast", numbers(n), strategy), "fast-out", fast)
		stream.To(stream.From(j, "slow", numbers(n), strategy), "slow-out", slowOpenSink{collect.New[int](), fast, &before})
		g, err := j.Build()
		if err != nil {
			t.Fatal(err)
		}
		job, err := New(g, Options{Parallelism: 1, Restart: checkpoint.None{}})
		if err != nil {
			t.Fatal(err)
		}
		if err := job.Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := len(fast.Values()); before < 1 || before > 1024 || got != n {
			t.Errorf("%d records of the other source before the sink was open, %d in the end, want 1 to 1024 and %d", before, got, n)
		}
	})
}

// If a subtask has two splits, the split that is ahead is paused.
func TestAlignmentPausesSplits(t *testing.T) {
	t.Parallel()
	const n, drift, batch = 20_000, 1000, 1024
	at := func(i int) int64 {
		if i < n {
			return 10 * int64(i) // the first split is ten times as fast
		}
		return int64(i - n)
	}
	ahead := func(t *testing.T, strategy watermark.Strategy[int]) (most int64) {
		synctest.Test(t, func(t *testing.T) {
			out := collect.New[int]()
			s := stepped(t, SteppedOptions{Attempt: 1, Blobs: mem.New(), Rounds: 1000}, func(j *stream.Job) {
				stream.To(stream.From(j, "in", numbers(2*n), strategy), "out", out)
			})
			more(t, s, "in", datagen.Split{To: n, Step: 1})
			more(t, s, "in", datagen.Split{Number: 1, From: n, Next: n, To: 2 * n, Step: 1})
			s.Assign("in", 0)
			for before := -1; before != len(out.Values()); {
				before = len(out.Values())
				pass(t, s)
			}
			if got := len(out.Values()); got != 2*n {
				t.Errorf("%d records, want %d", got, 2*n)
			}
			fast, slow := int64(0), int64(0)
			for _, i := range out.Values() {
				if i < n {
					fast = at(i)
				} else if slow = at(i); slow == n-1 {
					break // this split has ended, so the other may continue
				}
				most = max(most, fast-slow)
			}
		})
		return most
	}
	periodic := watermark.Monotonous(func(i int) time.Time { return time.UnixMilli(at(i)) })
	for _, strategy := range []watermark.Strategy[int]{clocked(at), periodic} {
		if got := ahead(t, strategy.Align("in", drift*time.Millisecond).AlignInterval(time.Millisecond)); got > drift+3*10*batch {
			t.Errorf("the fast split was %d ms ahead", got)
		}
	}
	if got := ahead(t, clocked(at)); got < 8*n {
		t.Errorf("without alignment it was %d ms ahead, want nearly all", got)
	}
}

// unpausableSource is a source whose readers cannot pause splits.
type unpausableSource struct{ *datagen.Sequence[int] }

type unpausableReader struct {
	connector.Reader[int, datagen.Split]
}

func (s unpausableSource) NewReader(ctx connector.ReaderContext) (connector.Reader[int, datagen.Split], error) {
	r, err := s.Sequence.NewReader(ctx)
	return unpausableReader{r}, err
}

func (unpausableReader) PauseSplits([]string, []string) error { return errors.ErrUnsupported }

func TestBadAlignmentOfSplitsThatCannotBePaused(t *testing.T) {
	t.Parallel()
	const n = 5000
	run := func(t *testing.T, strategy watermark.Strategy[int]) (err error) {
		synctest.Test(t, func(t *testing.T) {
			s := stepped(t, SteppedOptions{Attempt: 1, Blobs: mem.New(), Rounds: 1000}, func(j *stream.Job) {
				stream.To(stream.From(j, "in", unpausableSource{numbers(2 * n)}, strategy), "out", connector.Discard[int]())
			})
			more(t, s, "in", datagen.Split{To: n, Step: 1})
			more(t, s, "in", datagen.Split{Number: 1, From: n, Next: n, To: 2 * n, Step: 1})
			s.Assign("in", 0)
			for range 5 {
				if err = s.Settle(); err != nil {
					return
				}
				time.Sleep(time.Second) //nolint:forbidigo // the virtual clock moves
			}
		})
		return err
	}
	strategy := clocked(millis).Align("in", time.Second)
	err := run(t, strategy)
	if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), `operator "in", subtask 0: watermark alignment "in"`) || !strings.Contains(err.Error(), "AlignUnalignedSplits") {
		t.Errorf("got %v", err)
	}
	if err := run(t, strategy.AlignUnalignedSplits()); err != nil {
		t.Error(err)
	}
}

// pauseRecorder is a source whose reader records which of its splits are paused.
type pauseRecorder struct {
	*datagen.Sequence[int]
	reader *pauseRecorderReader
}

type pauseRecorderReader struct {
	connector.Reader[int, datagen.Split]
	paused map[string]bool
	added  []int // how many were paused when splits were added
}

func (w pauseRecorder) NewReader(ctx connector.ReaderContext) (connector.Reader[int, datagen.Split], error) {
	r, err := w.Sequence.NewReader(ctx)
	w.reader.Reader = r
	return w.reader, err
}

func (r *pauseRecorderReader) PauseSplits(pause, resume []string) error {
	for _, id := range pause {
		r.paused[id] = true
	}
	for _, id := range resume {
		delete(r.paused, id)
	}
	return r.Reader.PauseSplits(pause, resume)
}

func (r *pauseRecorderReader) AddSplits(splits []datagen.Split) error {
	r.added = append(r.added, len(r.paused))
	return r.Reader.AddSplits(splits)
}

// A reader may be unable to keep a split paused when another split is added, so the engine asks it
// again.
func TestAlignmentWithANewSplit(t *testing.T) {
	t.Parallel()
	const n = 5000
	synctest.Test(t, func(t *testing.T) {
		r := &pauseRecorderReader{paused: map[string]bool{}}
		s := stepped(t, SteppedOptions{Attempt: 1, Blobs: mem.New(), Rounds: 1000}, func(j *stream.Job) {
			strategy := clocked(millis).Align("both", time.Second)
			stream.To(stream.From(j, "in", pauseRecorder{numbers(3 * n), r}, strategy), "out", connector.Discard[int]())
			stream.To(stream.From(j, "slow", numbers(n), strategy), "slow-out", connector.Discard[int]())
		})
		more(t, s, "slow", datagen.Split{To: 5, Step: 1})
		more(t, s, "in", datagen.Split{To: n, Step: 1})
		for i := range int64(2) {
			more(t, s, "in", datagen.Split{Number: i + 1, From: (i + 1) * n, Next: (i + 1) * n, To: (i + 2) * n, Step: 1})
			pass(t, s)
			if got := slices.Sorted(maps.Keys(r.paused)); !slices.Equal(got, []string{"0", "1"}) {
				t.Errorf("paused are %q of %d splits, want the first two, which are ahead", got, i+2)
			}
		}
		if !slices.Equal(r.added, []int{0, 0, 0}) {
			t.Errorf("paused splits at each addition of splits: %v", r.added)
		}
	})
}
