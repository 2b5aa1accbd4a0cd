//go:build long

package streamtest_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var expired = stream.NewTag[string]("expired")

// holder holds the records of both inputs until ten seconds after their event time. It emits how
// many it holds, and emits them to a side output when they expire.
type holder struct {
	held   state.List[string]
	timers state.Timers
}

func newHolder(r *state.Registry) *holder {
	return &holder{state.ListIn[string](r, "held"), state.EventTimers(r)}
}

func (f *holder) ProcessFirst(ctx *stream.Ctx[string, string], v string) error {
	now, _ := ctx.Time()
	if err := errors.Join(f.held.Add(v), f.timers.Set(now.Add(10*time.Second))); err != nil {
		return err
	}
	held, err := f.held.Get()
	ctx.Emit(fmt.Sprint(ctx.Key(), len(held)))
	return err
}

func (f *holder) ProcessSecond(ctx *stream.Ctx[string, string], v string) error {
	return f.ProcessFirst(ctx, v)
}

func (f *holder) OnTimer(ctx *stream.Ctx[string, string], _ time.Time) error {
	held, err := f.held.Get()
	for _, v := range held {
		stream.EmitTo(ctx, expired, v)
	}
	return errors.Join(err, f.held.Clear())
}

func initial(s string) string { return s[:1] }

func holding(t testing.TB, opts ...streamtest.Option) (*streamtest.ConnectedHarness[string, string, string], *streamtest.Output[string]) {
	h := streamtest.CoProcess(t, initial, initial, newHolder, opts...)
	return h, streamtest.Side(h.Harness, expired)
}

func onBothBackends(t *testing.T, test func(*testing.T, streamtest.SharedOption)) {
	for _, b := range []stream.StateBackend{stream.Heap, stream.LSM} {
		t.Run(string(b), func(t *testing.T) { test(t, streamtest.Backend(b)) })
	}
}

func TestAWatermarkPerInput(t *testing.T) {
	onBothBackends(t, func(t *testing.T, backend streamtest.SharedOption) {
		h, side := holding(t, backend, streamtest.Parallelism(2))
		h.PushAt(at(1), "a-first")
		h.PushSecondAt(at(1), "a-second")
		h.PushSecondAt(at(20), "b-second")
		h.PushAt(at(40), "c-first")
		h.Expect("a1", "a2", "b1", "c1")
		h.Rescale(3)
		if got := streamtest.List[string](h, "held", "a"); !slices.Equal(got, []string{"a-first", "a-second"}) {
			t.Errorf("a holds %v", got)
		}
		if got := streamtest.Timers(h, stream.EventTime, "b"); len(got) != 1 || !got[0].Equal(at(30)) {
			t.Errorf("the timers of b are %v", got)
		}
		h.WatermarkFirst(at(60))
		side.Expect()
		h.WatermarkSecond(at(11))
		side.Expect("a-first", "a-second")
		if got := slices.Sorted(slices.Values(streamtest.Keys[string](h, "held"))); !slices.Equal(got, []string{"b", "c"}) {
			t.Errorf("the keys are %v", got)
		}
		h.Watermark(at(30))
		side.Expect("b-second")
		h.WatermarkSecond(at(50)) // Watermark has left the first input at 60
		side.Expect("c-first")
	})
}

func TestEndingOneInput(t *testing.T) {
	onBothBackends(t, func(t *testing.T, backend streamtest.SharedOption) {
		h, side := holding(t, backend)
		h.PushAt(at(1), "a")
		h.WatermarkSecond(at(11))
		side.Expect()
		h.EndFirst()
		side.Expect("a")
		h.PushSecondAt(at(20), "b")
		h.PushSecondAt(at(30), "c")
		h.Rescale(2)
		side.Expect()
		h.Watermark(at(30))
		side.Expect("b")
		h.End()
		side.Expect("c")
	})
}

func TestWrongStepsOnOneInput(t *testing.T) {
	type harness = *streamtest.ConnectedHarness[string, string, string]
	for says, steps := range map[string]func(harness){
		"Push after End":                  func(h harness) { h.EndSecond(); h.Rescale(2).PushSecond("a") },
		"WatermarkFirst after End":        func(h harness) { h.EndFirst(); h.WatermarkFirst(at(1)) },
		"EndSecond was called twice":      func(h harness) { h.End(); h.EndSecond() },
		"End was called twice":            func(h harness) { h.EndFirst(); h.EndSecond(); h.End() },
		"is before the current watermark": func(h harness) { h.WatermarkSecond(at(2)); h.WatermarkSecond(at(1)) },
		`Backend("disk")`:                 func(h harness) { h.Restore(h.Snapshot(), streamtest.Backend("disk")) },
	} {
		mustContain(t, failing(t, func(t testing.TB) {
			h, _ := holding(t)
			steps(h)
		}), says)
	}
}

func TestRestoreChangesTheBackend(t *testing.T) {
	h, side := holding(t)
	for i, b := range []stream.StateBackend{stream.LSM, stream.Heap, stream.LSM, stream.LSM} {
		h.PushAt(at(1), "a")
		h.Expect(fmt.Sprint("a", i+1))
		h.Restore(h.Snapshot(), streamtest.Backend(b), streamtest.Parallelism(1+i%2))
	}
	h.End()
	side.Expect("a", "a", "a", "a")
}

func TestASnapshotFitsAHarnessWithOneInput(t *testing.T) {
	two, _ := holding(t)
	two.PushSecondAt(at(1), "a")
	one := streamtest.New(t, func(in stream.Stream[string]) stream.Stream[string] {
		return stream.CoProcess(stream.Connect(stream.KeyBy(in, initial), stream.KeyBy(in, initial)), "process", newHolder)
	}, streamtest.From(two.Snapshot()))
	one.PushAt(at(1), "a")
	one.Expect("a2", "a3")
	two, _ = holding(t, streamtest.From(one.Snapshot()))
	two.PushSecondAt(at(1), "a")
	two.Expect("a4")
}

// dirRecorder remembers the temporary directories of a test.
type dirRecorder struct {
	testing.TB
	dirs []string
}

func (r *dirRecorder) TempDir() string {
	r.dirs = append(r.dirs, r.TB.TempDir())
	return r.dirs[len(r.dirs)-1]
}

// The state of a single key is in the database between records: a snapshot holds table files.
func TestLSMKeepsEvenOneKeyOnDisk(t *testing.T) {
	r := &dirRecorder{TB: t}
	h, _ := holding(r, streamtest.Backend(stream.LSM))
	h.PushAt(at(1), "a", "a")
	h.Expect("a1", "a2")
	h.Snapshot()
	if files, err := filepath.Glob(filepath.Join(r.dirs[0], "*", "*", "*.sst")); len(files) == 0 {
		t.Errorf("the database has no table files (%v)", err)
	}
	h.Close()
	if files, err := filepath.Glob(filepath.Join(r.dirs[0], "*")); len(files) > 0 || err != nil {
		t.Errorf("Close leaves %v (%v)", files, err)
	}
}

func TestSurvivesOnLSM(t *testing.T) {
	r := &dirRecorder{TB: t}
	words := slices.Repeat([]string{"a", "b", "c"}, 10)
	got := streamtest.Survives(r, func(j *stream.Job) stream.Stream[string] {
		return stream.Process(stream.KeyBy(stream.FromSlice(j, "words", words), initial), "count", newNumberer)
	}, streamtest.Backend(stream.LSM), streamtest.AtRecord(11).Then(2), streamtest.AfterCheckpoint(2).Then(3))
	if len(got) != len(words) || !slices.Contains(got, "c10") || len(r.dirs) != 4 {
		t.Errorf("got %v with %d directories", got, len(r.dirs))
	}
}

// numberer numbers the records of each key.
type numberer struct{ n state.Value[int64] }

func newNumberer(r *state.Registry) *numberer { return &numberer{state.ValueIn[int64](r, "n")} }

func (f *numberer) Process(ctx *stream.Ctx[string, string], v string) error {
	n, err := f.n.Get()
	ctx.Emit(fmt.Sprint(v, n+1))
	return errors.Join(err, f.n.Set(n+1))
}

func TestLateRecordsAndCountersWithTwoInputs(t *testing.T) {
	onBothBackends(t, func(t *testing.T, backend streamtest.SharedOption) {
		h := streamtest.NewConnected(t, func(first, second stream.Stream[string]) stream.Stream[string] {
			return perTenSeconds(stream.Union(first, second))
		}, backend, streamtest.Parallelism(2))
		h.WatermarkFirst(at(10))
		h.PushAt(at(1), "a") // not late, because the second input holds back event time
		h.WatermarkSecond(at(10))
		h.PushSecondAt(at(2), "a")
		h.Expect(fmt.Sprint("a", at(0).Unix(), ":1"))
		if late, other := h.Late(), h.Counter("recordsInNoWindow"); late != 1 || other != 0 {
			t.Errorf("%d records are late, and %d are in no window", late, other)
		}
	})
}

func TestLSMSnapshotsPassThroughSeveralHarnesses(t *testing.T) {
	opts := []streamtest.Option{streamtest.Backend(stream.LSM)}
	for round := range 4 {
		h, _ := holding(t, opts...)
		for _, key := range []string{"a", "b", "c"} {
			h.PushAt(at(1), key)
			h.Expect(fmt.Sprint(key, round+1))
			opts = append(opts[:1], streamtest.From(h.Snapshot()))
		}
	}
}
