//go:build long

package windows_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

func TestUnchangedWindowsEmitNothingEarlyAndHaveNoTimer(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		w := window.Tumbling(10 * ms)
		h := newRig(t, op, w, everySecond)
		h.push(1, 1)
		h.AdvanceClock(time.Second)
		h.Expect("k[0,10)[1]")
		h = h.successor(op, w, everySecond, stream.SkipUnchanged())
		h.AdvanceClock(time.Hour)
		h.Expect()
		h.push(2, 2)
		h.AdvanceClock(time.Second)
		h.Expect("k[0,10)[1 2]")
		h.expectTimers(stream.ProcessingTime, 0)
		h.watermark(9)
		h.Expect("k[0,10)[1 2]")
	})
}

func TestPurgedGlobalWindowRestsWithoutState(t *testing.T) {
	trigger := stream.Trigger(window.Purging(window.EarlyEventTime(5 * ms)))
	h := newRig(t, labeled[0], window.Global(), trigger, stream.SkipUnchanged())
	h.push(1, 1)
	h.watermark(5)
	h.Expect("early [1]")
	h.expectNoState("windows")
}

// expectNoState needs an operator with a context.
func (r rig) expectNoState(name string) {
	r.t.Helper()
	r.expectTimers(stream.EventTime, 0)
	if keys := streamtest.Keys[string](r.Harness, name); len(keys) > 0 {
		r.t.Errorf("the keys %q have the state %q", keys, name)
	}
}

func TestEmptyWindowsCanBeAddedAndRemoved(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		w := window.Tumbling(10 * ms)
		h := newRig(t, op, w)
		h.push(1, 1)
		h = h.successor(op, w, stream.EmitEmptyWindows(time.Second))
		h.push(2, 45)
		h.watermark(29)
		h.expectTimed("k[0,10)[1]@9", "k[10,20)[]@19", "k[20,30)[]@29")
		h = h.successor(op, w)
		h.End()
		h.Expect("k[40,50)[2]")
	})
}

func TestEmptyDaysFollowTheCalendarAndLeaveNoState(t *testing.T) {
	zone, err := time.LoadLocation("Europe/Paris")
	if err != nil {
		t.Fatal(err)
	}
	day := func(n int) int64 { return time.Date(2024, 10, n, 0, 0, 0, 0, zone).UnixMilli() } // The 27th has 25 hours.
	h := newRig(t, labeled[0], window.Days(zone), stream.EmitEmptyWindows(48*time.Hour))
	h.push(1, day(26))
	h.watermark(day(100_000))
	h.expectTimed(fmt.Sprint("on time [1]@", day(27)-1), fmt.Sprint("on time []@", day(28)-1),
		fmt.Sprint("on time []@", day(29)-1))
	h.expectNoState("empty windows")
}

func TestEmptyWindowsInProcessingTime(t *testing.T) {
	for _, opts := range [][]stream.Option{nil, {stream.Trigger(window.EarlyProcessingTime(time.Hour))}} {
		w := window.Tumbling(time.Second, window.ProcessingTime())
		h := newRig(t, labeled[1], w, append(opts, stream.EmitEmptyWindows(2*time.Second))...)
		h.push(1, 1)
		h.AdvanceClock(time.Minute)
		h.Expect("on time [1]", "on time []", "on time []")
		h.expectTimers(stream.ProcessingTime, 0)
	}
}

// randomLife sends 60 records of two keys, with disorder, gaps and restores, to a harness and a model. It calls advance
// before the model's watermark rises.
func randomLife(r *rand.Rand, h rig, m *windowtest.Model, add func(rec, int64), advance func(to int64)) {
	watermark := func(to int64) {
		h.watermark(to)
		advance(to)
		m.Advance(to)
	}
	now := int64(100)
	watermark(now)
	for id := range int64(60) {
		v, at := rec{Key: []string{"k", "l"}[r.IntN(2)], ID: id, Gap: 1 + r.Int64N(9)}, now-20+r.Int64N(40)
		h.PushAt(time.UnixMilli(at), v)
		m.Add(v, at)
		add(v, at)
		if r.IntN(2) == 0 {
			now += 1 + r.Int64N(1+r.Int64N(50))
			watermark(now)
			h.AdvanceClock(4 * ms)
		}
		if r.IntN(30) == 0 {
			backend := []stream.StateBackend{stream.Heap, stream.LSM}[r.IntN(2)]
			h.Restore(h.Snapshot(), streamtest.Parallelism(1+r.IntN(3)), streamtest.Backend(backend))
		}
	}
	watermark(now + 200)
}

func eventTimeSetup(r *rand.Rand, accept func(windowtest.Setup) bool) windowtest.Setup {
	for {
		if s := windowtest.RandomSetup(r); windowkind.Assigner(s.Assigner).Spec().EventTime() && accept(s) {
			return s
		}
	}
}

func TestEmptyWindowsEqualTheirModel(t *testing.T) {
	for seed := range *seeds / 2 {
		r := rand.New(rand.NewPCG(uint64(seed), 4))
		s := eventTimeSetup(r, func(s windowtest.Setup) bool { return !s.Merging })
		d, slide, m := 1+r.Int64N(30), s.Assigner.Slide(), windowtest.NewModel(s)
		opts := append(s.Options(), stream.EmitEmptyWindows(time.Duration(d)*ms))
		h := newRig(t, windowtest.Operators[seed%3].Op, s.Assigner, opts...)
		filled := map[string][]int64{}
		var want []string
		randomLife(r, h, m, func(v rec, at int64) {
			for _, w := range s.WindowsOf(v, at) {
				if w.End-1+s.Lateness > m.Watermark {
					filled[v.Key] = append(filled[v.Key], w.End)
				}
			}
		}, func(to int64) {
			for key, ends := range filled {
				for end := m.Watermark + 2; end <= to+1; end++ {
					follows := func(e int64) bool { return e < end && (end-e)%slide == 0 && end-slide-e < d }
					if !slices.Contains(ends, end) && slices.ContainsFunc(ends, follows) {
						want = append(want, windowtest.Result(key, windowkind.Assigner(s.Assigner).Ending(end), nil))
					}
				}
			}
		})
		got := h.Take()
		if s.Trigger != nil { // The model does not follow the wall clock here.
			got = slices.DeleteFunc(got, func(result string) bool { return !strings.HasSuffix(result, "[]") })
			m.Out = nil
		}
		for _, o := range m.Out {
			want = append(want, windowtest.SortedResult(o.Key, o.Span, o.IDs))
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d, %+v, for %d ms:\ngot  %v\nwant %v", seed, s, d, got, want)
		}
		h.expectTimers(stream.EventTime, 0)
		h.Close()
	}
}

// The backfill lowers the watermark. No window that has fired may fire again without a record.
func TestANewSourceRepeatsNoEmptyWindow(t *testing.T) {
	for _, plain := range []operator{windowtest.AggregateFixed, windowtest.Apply} {
		op := func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
			return plain(in, id, w, append(opts, stream.EmitEmptyWindows(30*ms), minus)...)
		}
		for lateness, want := range map[time.Duration]string{
			0:           "k[0,10)[3] k[40,50)[] k[50,60)[]",
			time.Second: "-k[0,10)[1] k[0,10)[1 3] k[40,50)[] k[50,60)[]",
		} {
			w, out, gate := window.Tumbling(10*ms), collect.New[string](), jobtest.NewGate()
			old := script{recordAt(1, 5), recordAt(2, 25), jobtest.WM[rec](40), jobtest.Hold[rec](gate)}
			path := saveAtGate(t, gate, scriptedJob(op, w, lateness, collect.New[string](), "old", old...))
			jobtest.Run(t, local.Options{Parallelism: 1, RestorePath: path, AllowNonRestoredState: true},
				scriptedJob(op, w, lateness, out, "new", recordAt(3, 6)))
			if got := strings.Join(out.Values(), " "); got != want {
				t.Errorf("lateness %v: got %s, want %s", lateness, got, want)
			}
		}
	}
}

func TestEmptyWindowsInBatchMode(t *testing.T) {
	for _, opt := range []stream.Option{stream.AllowedLateness(0), everySecond} {
		out := collect.New[string]()
		jobtest.Run(t, local.Options{RuntimeMode: stream.Batch}, func(j *stream.Job) {
			in := jobtest.Script(j, "in", recordAt(2, 95), recordAt(1, 5))
			stream.To(labeled[0](in, "windows", window.Tumbling(10*ms), stream.EmitEmptyWindows(ms), opt), "out", out)
		})
		want := []string{"on time [1]", "on time []", "on time [2]", "on time []"}
		if got := out.Values(); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
