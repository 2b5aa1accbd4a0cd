package windows_test

import (
	"errors"
	"fmt"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

var lateTag = stream.NewTag[rec]("late")

func TestW09TouchingSessionsMerge(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		for _, c := range []struct {
			first, second int64
			want          []string
		}{
			{0, 10, []string{"k[0,20)[0 10]"}}, {10, 0, []string{"k[0,20)[0 10]"}},
			{0, 11, []string{"k[0,10)[0]", "k[11,21)[11]"}}, {11, 0, []string{"k[0,10)[0]", "k[11,21)[11]"}},
		} {
			h := newRig(t, op, window.Session(10*ms))
			h.push(c.first, c.first)
			h.push(c.second, c.second)
			h.End()
			h.Expect(c.want...)
		}
	})
}

func TestW10RecordBridgesSessions(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		for _, order := range [][]int64{{0, 8, 4}, {0, 4, 8}, {4, 0, 8}, {4, 8, 0}, {8, 0, 4}, {8, 4, 0}} {
			h := newRig(t, op, window.Session(5*ms))
			for _, at := range order {
				h.push(at, at)
			}
			h.expectTimers(stream.EventTime, 1)
			h.watermark(12)
			h.Expect()
			h.watermark(13)
			h.expectTimed("k[0,13)[0 4 8]@12")
			h.expectTimers(stream.EventTime, 0)
		}
	})
}

func TestW11LateRecordJoinsNoLaterSession(t *testing.T) {
	h := newRig(t, windowtest.AggregateFixed, window.Session(5*ms), stream.LateTo(lateTag))
	late := streamtest.Side(h.Harness, lateTag)
	h.push(1, 10)
	h.watermark(20)
	h.push(2, 3)
	h.push(3, 21)
	h.End()
	h.Expect("k[10,15)[1]", "k[21,26)[3]")
	late.Expect(rec{Key: "k", ID: 2})
	if h.Late() != 1 {
		t.Errorf("%d late records, want 1", h.Late())
	}
}

func TestW14LateRecordsAndSessions(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		h := newRig(t, op, window.Session(10*ms))
		h.push(1, 0)
		h.push(2, 12)
		h.watermark(30)
		h.push(3, 5)
		h.push(4, 31)
		h.push(5, 21) // Its own window has expired, but it touches a live session.
		h.End()
		h.Expect("k[0,10)[1]", "k[12,22)[2]", "k[21,41)[4 5]")
		if h.Late() != 1 {
			t.Errorf("%d late records, want 1", h.Late())
		}
	})
}

func TestW15AllowedLateness(t *testing.T) {
	for _, w := range []window.Assigner{window.Tumbling(10 * ms), window.Cumulative(10*ms, 10*ms)} {
		eachOperator(t, func(t *testing.T, op operator) {
			h := newRig(t, op, w, stream.AllowedLateness(5*ms))
			h.push(1, 1)
			h.watermark(9)
			h.push(2, 3)
			h.push(3, 4)
			h.watermark(13)
			h.push(4, 5)
			h.watermark(14)
			h.expectTimers(stream.EventTime, 0)
			h.push(5, 6)
			h.End()
			h.Expect("k[0,10)[1]", "k[0,10)[1 2]", "k[0,10)[1 2 3]", "k[0,10)[1 2 3 4]")
		})
	}
}

func TestW17PeriodicTriggerFiresOnceAtTheEnd(t *testing.T) {
	want := []string{"k[0,10)[1]", "k[0,10)[1 2]", "k[0,10)[1 2 3]"}
	h := newRig(t, windowtest.AggregateFixed, window.Tumbling(10*ms), stream.Trigger(window.EarlyEventTime(4*ms)))
	for i, step := range [][2]int64{{1, 4}, {5, 8}, {9, 9}} {
		h.push(int64(i+1), step[0])
		h.watermark(step[1])
		h.Expect(want[i])
	}
	h.expectTimers(stream.EventTime, 0)
	h.End()
	h.Expect()

	h = newRig(t, windowtest.AggregateFixed, window.Tumbling(10*ms, window.ProcessingTime()), stream.Trigger(window.EarlyProcessingTime(4*ms)))
	for i, d := range []time.Duration{4 * ms, 4 * ms, 2 * ms} {
		h.Push(rec{Key: "k", ID: int64(i + 1)})
		h.AdvanceClock(d)
		h.Expect(want[i])
	}
	h.expectTimers(stream.ProcessingTime, 0)
}

// pushIDs sends records without an event time.
func (r rig) pushIDs(from, to int64) {
	r.t.Helper()
	for id := from; id <= to; id++ {
		r.Push(rec{Key: "k", ID: id})
	}
}

func TestW19IncompleteCountWindow(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		h := newRig(t, op, window.Count(3))
		h.pushIDs(1, 3)
		h.pushIDs(4, 5)
		h.End()
		h.expectTimed("k[1 2 3]")

		h = newRig(t, op, window.Count(3, window.EmitPartialAtEnd()))
		h.pushIDs(1, 5)
		h.End()
		h.Rescale(2)
		h.expectTimed("k[1 2 3]", "k[4 5]")
	})
}

func TestW20SlidingCountWhileFilling(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		h := newRig(t, op, window.SlidingCount(4, 2))
		h.pushIDs(1, 7)
		h.End()
		h.Expect("k[1 2]", "k[1 2 3 4]", "k[3 4 5 6]")
	})
}

func TestW21LastTwoRecordsSurviveARestore(t *testing.T) {
	h := newRig(t, windowtest.Apply, window.SlidingCount(2, 1))
	h.pushIDs(1, 4)
	h.Expect("k[1]", "k[1 2]", "k[2 3]", "k[3 4]")
	h.Rescale(2)
	h.pushIDs(5, 5)
	h.Expect("k[4 5]")
}

func TestW23HugeJumpInEventTime(t *testing.T) {
	const far = 1_600_000_000_000
	for _, opts := range [][]stream.Option{nil, {stream.Trigger(window.EarlyEventTime(ms))}} {
		h := newRig(t, windowtest.Apply, window.Tumbling(time.Second), opts...)
		h.push(1, 1)
		h.push(2, far)
		h.End()
		h.Expect("k[0,1000)[1]", "k[1600000000000,1600000001000)[2]")
	}
	h := newRig(t, windowtest.Apply, window.Global(), stream.Trigger(window.EarlyEventTime(ms)))
	h.push(1, 1)
	h.watermark(far)
	h.End()
	h.expectTimed("k[1]@1", "k[1]@1600000000001")
}

func TestW24CalendarDays(t *testing.T) {
	zone, err := time.LoadLocation("America/New_York")
	if err != nil {
		t.Fatal(err)
	}
	at := func(month time.Month, day, hour int) int64 {
		return time.Date(2026, month, day, hour, 0, 0, 0, time.UTC).UnixMilli()
	}
	span := func(start, end, id int64) string {
		return windowtest.Result("k", window.Span{Start: start, End: end}, []int64{id})
	}
	h := newRig(t, windowtest.AggregateFixed, window.Days(zone))
	h.push(1, at(3, 9, 4)-1)
	h.push(2, at(3, 9, 4)+30*60_000)
	h.push(3, at(11, 1, 6))
	h.Rescale(2)
	h.End()
	h.Expect(span(at(3, 8, 5), at(3, 9, 4), 1), span(at(3, 9, 4), at(3, 10, 4), 2), span(at(11, 1, 4), at(11, 2, 5), 3))

	h = newRig(t, windowtest.AggregateFixed, window.Days(zone, window.Offset(17*time.Hour)))
	h.push(1, at(3, 8, 21)-1)
	h.push(2, at(3, 8, 21))
	h.Rescale(2)
	h.End()
	h.Expect(span(at(3, 7, 22), at(3, 8, 21), 1), span(at(3, 8, 21), at(3, 9, 21), 2))

	h = newRig(t, windowtest.Apply, window.Months(zone), stream.AllowedLateness(time.Hour))
	h.watermark(at(4, 1, 4))
	h.push(1, at(3, 15, 0))
	h.Expect(span(at(3, 1, 5), at(4, 1, 4), 1))
}

func TestW26OneResultPerWindow(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		h := newRig(t, op, window.Tumbling(20*time.Minute))
		for id, at := range []int64{0, 600_000, 1_199_999} {
			h.push(int64(id), at)
		}
		h.watermark(1_199_998)
		h.Expect()
		h.watermark(1_199_999)
		h.expectTimed("k[0,1200000)[0 1 2]@1199999")
	})
}

func TestW27RecordWithoutTimestamp(t *testing.T) {
	early := []stream.Option{stream.Trigger(window.EarlyEventTime(ms))}
	for _, c := range []struct {
		w    window.Assigner
		opts []stream.Option
	}{
		{window.Session(ms), nil}, {window.Days(time.UTC), nil}, {window.Cumulative(2*ms, ms), nil}, {window.Tumbling(ms), nil},
		{window.Tumbling(ms), early}, {window.Global(), early},
	} {
		eachOperator(t, func(t *testing.T, op operator) {
			h := newRig(t, op, c.w, c.opts...)
			h.push(0, 0)
			err := h.Try(func() { h.pushIDs(1, 1) })
			expectError(t, err, "zero time.Time")
			if !errors.Is(err, window.ErrNoTimestamp) {
				t.Errorf("%v: error %v, want ErrNoTimestamp", c.w, err)
			}
			expectError(t, err, `operator "windows"`, "watermark.Bounded")
		})
	}
}

func TestC22LateRecordStaysLate(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		h := newRig(t, op, window.Session(5*ms))
		h.push(1, 1)
		h.watermark(9)
		h.Rescale(3)
		h.push(2, 3)
		h.End()
		h.Expect("k[1,6)[1]")
	})
}

func windowJoin(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
	return stream.WindowJoin(windowtest.Connect(in, id), id, w, func(a, b rec) string { return fmt.Sprint(a.ID, "+", b.ID) }, opts...)
}

func TestJ05NoResultBeforeTheWindowEnds(t *testing.T) {
	for _, c := range []struct {
		op   operator
		want []string
	}{{windowtest.CoGroup, []string{"k[0,10)[0 1 3 4]@9", "m[10,20)[2]@19"}}, {windowJoin, []string{"0+1@9", "0+3@9", "4+1@9", "4+3@9"}}} {
		second := stream.NewTag[rec]("second")
		h := newRig(t, c.op, window.Tumbling(10*ms), stream.LateFirstTo(lateTag), stream.LateSecondTo(second))
		lateFirst, lateSecond := streamtest.Side(h.Harness, lateTag), streamtest.Side(h.Harness, second)
		h.push(0, 1)
		h.PushAt(time.UnixMilli(12), rec{Key: "m", ID: 2})
		h.push(1, 5)
		h.push(3, 2)
		h.push(4, 0)
		h.watermark(8)
		h.Expect()
		h.watermark(19)
		h.expectTimed(c.want...)
		h.push(6, 9)
		h.push(7, 9)
		lateFirst.Expect(rec{Key: "k", ID: 6})
		lateSecond.Expect(rec{Key: "k", ID: 7})
	}
}

func TestWindowsWithoutKey(t *testing.T) {
	aggregateAll := func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
		return stream.AggregateAll(in, id, w, windowtest.IDSet{}, func(w window.Span, ids []int64) string { return windowtest.Result("", w, ids) }, opts...)
	}
	applyAll := func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
		return stream.ApplyAll(in, id, w, func(w window.Span, records []rec, emit func(string)) error {
			emit(windowtest.Result("", w, windowtest.IDsOf(records)))
			return nil
		}, opts...)
	}
	for _, op := range []operator{aggregateAll, applyAll} {
		for _, w := range []window.Assigner{window.Tumbling(10 * ms), window.Session(5 * ms)} {
			h := newRigWith(t, []streamtest.Option{streamtest.Parallelism(2)}, op, w)
			h.PushAt(time.UnixMilli(0), rec{Key: "a", ID: 1}, rec{Key: "b", ID: 2})
			h.Restore(h.Snapshot(), streamtest.Parallelism(3), streamtest.Backend(stream.LSM))
			h.PushAt(time.UnixMilli(5), rec{Key: "c", ID: 3})
			h.Restore(h.Snapshot(), streamtest.Backend(stream.Heap))
			h.End()
			h.expectTimed("[0,10)[1 2 3]@9")
		}
		expectError(t, buildError(op, window.Tumbling(ms), stream.Parallelism(2)), "windows without a key have one subtask")
	}
}

func TestApplyKeepsTheOrderOfRecords(t *testing.T) {
	inOrder := func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
		return stream.Apply(stream.KeyBy(in, windowtest.KeyOf), id, w, func(key string, w window.Span, records []rec, emit func(string)) error {
			if records[0].ID == 99 {
				return errors.New("refused")
			}
			emit(windowtest.Result(key, w, windowtest.IDsOf(records)))
			return nil
		}, opts...)
	}
	h := newRig(t, inOrder, window.Session(5*ms))
	for _, at := range []int64{10, 9, 8, 0, 18, 4, 14} {
		h.push(at, at)
	}
	h.watermark(30)
	h.Expect("k[0,23)[0 10 9 8 4 18 14]")
	h.push(99, 40)
	expectError(t, h.Try(h.End), `operator "windows"`, "key k", "refused")
}
