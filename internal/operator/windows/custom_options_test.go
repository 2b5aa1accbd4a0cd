//go:build long

package windows_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func customSetup(r *rand.Rand, accept func(windowtest.Setup) bool) windowtest.Setup {
	for {
		if s := windowtest.RandomCustomSetup(r, windowtest.GapOf); !s.Processing && accept(s) {
			return s
		}
	}
}

func TestEmptyCustomWindowsEqualTheirModel(t *testing.T) {
	type timedRecord struct {
		rec
		at int64
	}
	for seed := range *seeds / 2 {
		r := rand.New(rand.NewPCG(uint64(seed), 6))
		s := customSetup(r, func(s windowtest.Setup) bool { return s.Lateness == 0 })
		d, m := 1+r.Int64N(30), windowtest.NewModel(s)
		opts := append(s.Options(), stream.EmitEmptyWindows(time.Duration(d)*ms))
		h := newRig(t, windowtest.Operators[seed%len(windowtest.Operators)].Op, s.Assigner, opts...)
		lastByEnd := map[string]map[int64]timedRecord{"k": {}, "l": {}}
		randomLife(r, h, m, func(v rec, at int64) {
			end := s.WindowsOf(v, at)[0].End
			if end-1 > m.Watermark && at >= lastByEnd[v.Key][end].at {
				lastByEnd[v.Key][end] = timedRecord{v, at}
			}
		}, func(int64) {})
		var want []string
		for key, last := range lastByEnd {
			ends := append(slices.Sorted(maps.Keys(last)), window.NoTimer)
			for i, end := range ends[:len(last)] {
				for from := end; from < end+d; {
					w := s.WindowsOf(last[end].rec, from)[0]
					if w.End < ends[i+1] {
						want = append(want, windowtest.Result(key, w, nil))
					}
					from = w.End
				}
			}
		}
		got := slices.DeleteFunc(h.Take(), func(result string) bool { return !strings.HasSuffix(result, "[]") })
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d, %+v, for %d ms:\ngot  %v\nwant %v", seed, s, d, got, want)
		}
		h.expectTimers(stream.EventTime, 0)
		h.Close()
	}
}

func TestLateRecordOfACustomWindowRetractsAnEmptyResult(t *testing.T) {
	for _, op := range labeled {
		h := newRig(t, op, ownPeriods, stream.AllowedLateness(5*ms), stream.EmitEmptyWindows(ms), minus)
		h.pushIn(10, 1, 1)
		h.watermark(20)
		h.pushIn(10, 2, 15)
		h.watermark(99)
		h.expectTimed("on time [1]@9", "on time []@19", "-on time []@19", "late [2]@19", "on time []@29")
		h.expectNoState("last records")
	}
}

func TestEmptyCustomWindowsCanBeAddedAndRemoved(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		h := newRig(t, op, ownPeriods)
		h.pushIn(10, 1, 1)
		h = h.successor(op, ownPeriods, stream.EmitEmptyWindows(time.Second))
		h.pushIn(10, 2, 25)
		h.watermark(39)
		h.Expect("k[0,10)[1]", "k[20,30)[2]", "k[30,40)[]")
		h = h.successor(op, ownPeriods)
		h.End()
		h.Expect()
	})
}

func TestEmptyCustomWindowsInProcessingTime(t *testing.T) {
	w := window.By(windowtest.PeriodOf(windowtest.GapOf), window.ProcessingTime())
	h := newRig(t, windowtest.Apply, w, stream.EmitEmptyWindows(20*ms))
	h.pushIn(10, 1, 500)
	h.AdvanceClock(time.Minute)
	h.Expect("k[0,10)[1]", "k[10,20)[]", "k[20,30)[]")
	h.expectTimers(stream.ProcessingTime, 0)
}

func TestEmptyCustomWindowsAreBounded(t *testing.T) {
	h := newRig(t, windowtest.AggregateFixed, ownPeriods, stream.EmitEmptyWindows(time.Hour))
	h.pushIn(1, 1, 1)
	expectError(t, h.Try(h.End), "more than 100000 results", "use a shorter time")
}

func TestFailureForAnEmptyCustomWindowNamesItsTime(t *testing.T) {
	once := window.By(func(rec, time.Time) (start, end time.Time) { return time.UnixMilli(0), time.UnixMilli(10) })
	h := newRig(t, windowtest.AggregateFixed, once, stream.EmitEmptyWindows(ms))
	h.push(1, 1)
	expectError(t, h.Try(h.End), "key k", "for the time 1970-01-01T00:00:00.01")
}

func TestFailureForAnEmptyCustomWindowDivertsTheStoredRecord(t *testing.T) {
	once := window.By(func(rec, time.Time) (start, end time.Time) { return time.UnixMilli(0), time.UnixMilli(10) })
	failures := stream.NewTag[stream.Failure[rec]]("failures")
	out := collect.New[string]()
	jobtest.Run(t, local.Options{Parallelism: 1}, func(j *stream.Job) {
		in := jobtest.Script(j, "in", recordAt(2, 5), recordAt(1, 1))
		results := windowtest.AggregateFixed(in, "windows", once, stream.EmitEmptyWindows(time.Second), stream.FailuresTo(failures))
		bad := stream.Map(stream.SideOutput(results, failures), func(f stream.Failure[rec]) string { return fmt.Sprint("bad ", f.Record.ID) })
		stream.To(stream.Union(results, bad), "out", out)
	})
	if got, want := slices.Sorted(slices.Values(out.Values())), []string{"bad 2", "k[0,10)[1 2]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The request has no gap, so the function would panic for it.
func TestForgottenKeyHasNoCustomWindows(t *testing.T) {
	forget := stream.ForgetWhen(func(v rec) bool { return v.Gap == 0 })
	eachOperator(t, func(t *testing.T, op operator) {
		s := newSubtask(t, op, ownPeriods, forget, minus, stream.AllowedLateness(time.Second), stream.EmitEmptyWindows(time.Second))
		s.send([]rec{{ID: 1, Gap: 10}, {ID: 2, Gap: 20}}, []int64{5, 5})
		s.advance(12)
		s.send([]rec{{ID: 3}}, []int64{13})
		s.expectNoState()
		s.advance(5000)
		if want := []string{"[0,10)[1]"}; !slices.Equal(s.out, want) {
			t.Errorf("got %q, want %q", s.out, want)
		}
	})
}

// A record replaces the earlier one with its time and id, which is often in another window. The results that are not
// retracted must be those of the remaining records.
func TestLatestRecordsOfCustomWindowsEqualTheirModel(t *testing.T) {
	type slot struct {
		key    string
		at, id int64
	}
	type member struct {
		window window.Span
		id     int64
	}
	parity := func(v rec) int64 { return v.ID % 2 }
	deletes := func(v rec) bool { return v.ID%7 == 0 }
	firesAtEnd := func(s windowtest.Setup) bool { return s.Trigger == nil || strings.HasPrefix(s.Trigger.Kind(), "e") }
	for seed := range *seeds {
		r := rand.New(rand.NewPCG(uint64(seed), 7))
		s := customSetup(r, firesAtEnd)
		m := windowtest.NewModel(s)
		opts := append(s.Options(), stream.LatestBy(parity), stream.DeleteWhen(deletes), minus)
		h := newRig(t, windowtest.Operators[seed%2].Op, s.Assigner, opts...)
		members, contents := map[slot]member{}, map[keyedSpan][]int64{}
		isOpen := func(w window.Span) bool { return w.End-1+s.Lateness > m.Watermark }
		randomLife(r, h, m, func(v rec, at int64) {
			w, place := s.WindowsOf(v, at)[0], slot{v.Key, at, parity(v)}
			if !isOpen(w) {
				return
			}
			if old, ok := members[place]; ok && isOpen(old.window) {
				k := keyedSpan{v.Key, old.window}
				contents[k] = slices.DeleteFunc(contents[k], func(id int64) bool { return id == old.id })
			}
			members[place] = member{w, v.ID}
			k := keyedSpan{v.Key, w}
			contents[k] = slices.DeleteFunc(append(contents[k], v.ID), func(id int64) bool { return deletes(rec{ID: id}) })
		}, func(int64) {})
		var got, want []string
		for _, result := range h.Take() {
			retracted, isRetraction := strings.CutPrefix(result, "-")
			switch i := slices.Index(got, retracted); {
			case !isRetraction:
				got = append(got, result)
			case i < 0:
				t.Fatalf("seed %d: %s retracts nothing", seed, result)
			default:
				got = slices.Delete(got, i, i+1)
			}
		}
		for k, ids := range contents {
			want = append(want, windowtest.SortedResult(k.key, k.Span, ids))
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d, %+v:\ngot  %v\nwant %v", seed, s, got, want)
		}
		h.Close()
	}
}

func TestLatestRecordsExpireWithTheirCustomWindows(t *testing.T) {
	s := newSubtask(t, windowtest.AggregateFixed, ownPeriods, latestByKey)
	s.send([]rec{{ID: 1, Gap: 20}, {ID: 2, Gap: 4}, {ID: 3, Gap: 10}}, []int64{1, 5, 5})
	s.advance(19)
	if want := []string{"[4,8)[]", "[0,10)[3]", "[0,20)[1]"}; !slices.Equal(s.out, want) {
		t.Errorf("got %q, want %q", s.out, want)
	}
	s.expectNoState()
}

func TestRepeatedResultsOfCustomWindowsAreRefused(t *testing.T) {
	build := func(opts ...stream.Option) error {
		return pipelineError(func(in stream.Stream[rec]) stream.Stream[string] {
			return sumOfCounts(ownPeriods, opts...)(in, "sum", ownPeriods)
		})
	}
	late := stream.AllowedLateness(ms)
	expectError(t, build(late), `pass stream.LatestBy to "sum"`)
	check(t, build())
	check(t, build(late, stream.Trigger(window.Purging(window.EventTimeTrigger()))))
}
