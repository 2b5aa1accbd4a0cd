//go:build long

package eventtime

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func onEachBackend(t *testing.T, pipeline func(events) texts, test func(*testing.T, *ttlHarness)) {
	for name, b := range backends {
		t.Run(name, func(t *testing.T) { test(t, startTTLHarness(t, pipeline, streamtest.Backend(b))) })
	}
}

func TestOnlyTheWatermarkRemoves(t *testing.T) {
	onEachBackend(t, probing(), func(t *testing.T, h *ttlHarness) {
		h.Push(event{"a", 1000, 7, write}, event{"a", 1100, 0, read}, event{"a", 1099, 0, read})
		h.Expect(viewOfOnly(7).text("a", 1000), stateView{}.text("a", 1100), viewOfOnly(7).text("a", 1099))
		h.AdvanceClock(time.Hour)
		for _, wm := range []int64{1099, 1100} {
			h.Watermark(time.UnixMilli(wm))
			if _, stored := streamtest.Value[int64](h, "value", "a"); stored != (wm < 1100) {
				t.Errorf("at the watermark %d, the value is stored: %v", wm, stored)
			}
		}
	})
}

func TestTheFinalWatermarkRemovesNothing(t *testing.T) {
	onEachBackend(t, probing(), func(t *testing.T, h *ttlHarness) {
		h.Push(event{"a", 1000, 7, write}, event{"b", 1000, 8, write}, event{"b", 1000, watermark.End, setTimer}, event{"c", 1000, 9000, setTimer})
		h.Watermark(time.UnixMilli(1050))
		h.Take()
		h.End()
		h.Expect(stateView{}.text("c", 9000), viewOfOnly(8).text("b", watermark.End))
		if _, stored := streamtest.Value[int64](h, "value", "a"); !stored {
			t.Error("the value is no longer stored")
		}
	})
}

func TestProcessingTimersUseTheWatermark(t *testing.T) {
	h := startTTLHarness(t, probing())
	fire := func(key string) (at int64) {
		at = h.Now().UnixMilli() + 1
		h.Push(event{key, 1000, at, setClockTimer})
		h.Take()
		h.AdvanceClock(time.Millisecond)
		return at
	}
	fire("early") // Without a watermark, the write has the time of the latest record.
	h.Push(event{"a", 1000, 7, write})
	h.Watermark(time.UnixMilli(1050))
	h.Expect(stateView{}.text("early", h.Now().UnixMilli()), viewOfOnly(7).text("a", 1000))
	h.Expect(viewOfOnly(7).text("a", fire("a")))
	h.Push(event{"early", 1099, 0, read}, event{"early", 1100, 0, read}, event{"a", 1150, 0, read})
	h.Expect(viewOfOnly(1).text("early", 1099), stateView{}.text("early", 1100), stateView{}.text("a", 1150))
}

// ttlCounter counts the calls of each key in each of its states.
type ttlCounter struct{ counts []state.Value[int64] }

func newTTLCounter(clocks ...[]state.Option) func(*state.Registry) *ttlCounter {
	return func(r *state.Registry) *ttlCounter {
		c := &ttlCounter{}
		for i, opts := range clocks {
			c.counts = append(c.counts, state.ValueIn[int64](r, fmt.Sprint("count ", i), opts...))
		}
		return c
	}
}

func (f *ttlCounter) count(c *textCtx) (err error) {
	text := c.Key()
	for _, count := range f.counts {
		n, getErr := count.Get()
		err = errors.Join(err, getErr, count.Set(n+1))
		text += fmt.Sprint(" ", n+1)
	}
	c.Emit(text)
	return err
}

func (f *ttlCounter) Process(c *textCtx, _ event) error                        { return f.count(c) }
func (f *ttlCounter) ProcessWindow(c *textCtx, _ window.Firing, _ int64) error { return f.count(c) }
func (f *ttlCounter) ProcessBroadcast(c *textCtx, _ event) error {
	return c.EachKey(func(string) error { return f.count(c) })
}

var (
	inEventTime = []state.Option{state.TTL(lifetime, state.InEventTime)}
	onWallClock = []state.Option{state.TTL(lifetime)}
)

func counting(clocks ...[]state.Option) func(events) texts {
	return func(in events) texts {
		return stream.Process(stream.KeyBy(in, event.key), "op", newTTLCounter(clocks...))
	}
}

func eventAt(millis int64) event { return event{Key: "a", At: millis, N: 1} }

func TestOneOperatorHasBothClocks(t *testing.T) {
	onEachBackend(t, counting(inEventTime, onWallClock), func(_ *testing.T, h *ttlHarness) {
		h.Push(eventAt(1000))
		h.AdvanceClock(lifetime)
		h.Push(eventAt(1099), eventAt(1199))
		h.Expect("a 1 1", "a 2 1", "a 1 2")
	})
}

func TestWindowFunctionsHaveTheTimeOfTheWindow(t *testing.T) {
	windows := func(w window.Assigner) func(events) texts {
		return func(in events) texts {
			return stream.ProcessWindow(stream.KeyBy(in, event.key), "op", w, agg.Count[event](), newTTLCounter(inEventTime))
		}
	}
	for name, c := range map[string]struct {
		windows window.Assigner
		want    []string
	}{
		"tumbling": {window.Tumbling(10 * time.Millisecond), []string{"a 1", "a 2", "a 1"}},
		"sliding":  {window.Sliding(20*time.Millisecond, 10*time.Millisecond), []string{"a 1", "a 2", "a 3", "a 4", "a 1", "a 2"}},
		"session":  {window.Session(10 * time.Millisecond), []string{"a 1", "a 2", "a 1"}},
		"count":    {window.Count(1), []string{"a 1", "a 2", "a 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			h := startTTLHarness(t, windows(c.windows))
			h.Push(eventAt(1000), eventAt(1090), eventAt(1200))
			h.Watermark(time.UnixMilli(5000))
			h.Expect(c.want...)
		})
	}
}

func TestBroadcastRecordsUseTheWatermark(t *testing.T) {
	h := streamtest.KeyedBroadcastProcess(t, event.key, newTTLCounter(inEventTime))
	h.PushAt(time.UnixMilli(1000), eventAt(0))
	h.PushSecondAt(time.UnixMilli(9000), eventAt(0))
	h.PushSecond(eventAt(0))
	h.PushAt(time.UnixMilli(1100), eventAt(0))
	h.Expect("a 1", "a 2", "a 3", "a 1")
}

func TestARecordWithoutATimeIsBad(t *testing.T) {
	h := streamtest.New(t, counting(inEventTime))
	err := h.Try(func() { h.Push(eventAt(0)) })
	expect.ErrorIs(t, err, window.ErrNoTimestamp)
	expect.Error(t, err, "the time to live is in event time")

	bad := stream.NewTag[stream.Failure[event]]("bad")
	h = streamtest.New(t, func(in events) texts {
		out := stream.Process(stream.KeyBy(in, event.key), "op", newTTLCounter(inEventTime), stream.FailuresTo(bad))
		return stream.Union(out, stream.Map(stream.SideOutput(out, bad), func(stream.Failure[event]) string { return "bad" }))
	})
	h.Push(eventAt(0))
	h.PushAt(time.UnixMilli(1000), eventAt(0))
	h.Expect("bad", "a 1")
}

// runningOperators returns the operators with the option stream.TimeToLive. Each emits the number of records that it knows.
func runningOperators(opts ...state.TTLOption) map[string]func(events) texts {
	ttl := stream.TimeToLive(lifetime, opts...)
	text := func(key string, n int64) string { return fmt.Sprint(key, " ", n) }
	return map[string]func(events) texts{
		"Reduce": func(in events) texts {
			add := func(a, b event) event { return event{Key: a.Key, N: a.N + b.N} }
			return stream.Map(stream.Reduce(stream.KeyBy(in, event.key), "op", add, ttl), func(e event) string { return text(e.Key, e.N) })
		},
		"RunningAggregate": func(in events) texts {
			return stream.RunningAggregate(stream.KeyBy(in, event.key), "op", agg.Count[event](), text, ttl)
		},
		"RunningTop": func(in events) texts {
			length := func(key string, top []event) string { return text(key, int64(len(top))) }
			return stream.RunningTop(stream.KeyBy(in, event.key), "op", 10, event.number, length, ttl)
		},
	}
}

func TestRunningOperators(t *testing.T) {
	for name, pipeline := range runningOperators(state.InEventTime) {
		t.Run(name, func(t *testing.T) {
			onEachBackend(t, pipeline, func(_ *testing.T, h *ttlHarness) {
				h.Push(eventAt(1000), eventAt(1099), eventAt(1010)) // The last record does not set the time back.
				h.AdvanceClock(time.Hour)
				h.Rescale(2)
				h.Push(eventAt(1198), eventAt(1298))
				h.Watermark(time.UnixMilli(5000))
				h.Push(eventAt(1299)) // A record that is very late still has a result.
				h.Push(eventAt(5001))
				h.Expect("a 1", "a 2", "a 3", "a 4", "a 1", "a 1", "a 1")
			})
		})
	}
}

func TestBatchModeGivesTheLastResults(t *testing.T) {
	for name, pipeline := range runningOperators(state.InEventTime) {
		t.Run(name, func(t *testing.T) {
			got := streamtest.Run(t, func(j *stream.Job) texts {
				j.RuntimeMode(stream.Batch)
				all := []event{{Key: "b", At: 10, N: 1}, eventAt(1000), eventAt(1100), eventAt(1150)}
				return pipeline(stream.FromSlice(j, "in", all, watermark.Bounded(0, event.time)))
			})
			expectSame(t, got, []string{"a 2", "b 1"})
		})
	}
}

func TestEnablingCountsFromTheLatestRecord(t *testing.T) {
	onEachBackend(t, counting(nil), func(t *testing.T, h *ttlHarness) {
		h.Push(eventAt(10), event{Key: "b", At: 1000})
		next := startTTLHarness(t, counting(inEventTime), streamtest.From(h.Snapshot()))
		next.Push(eventAt(1099), event{Key: "b", At: 1100})
		next.Expect("a 2", "b 1")
	})
}

func TestChangingTheClock(t *testing.T) {
	h := startTTLHarness(t, counting(onWallClock))
	now := h.Now().UnixMilli()
	h.Push(eventAt(10), event{Key: "b", At: 10})
	h = startTTLHarness(t, counting(inEventTime), streamtest.From(h.Snapshot()))
	h.Push(eventAt(now+lifetimeMillis-1), event{Key: "b", At: now + lifetimeMillis})
	h.Expect("a 2", "b 1")

	back := startTTLHarness(t, counting(onWallClock))
	err := back.Try(func() { back.Restore(h.Snapshot()) })
	expect.Error(t, err, "its time to live was in event time", "without the time to live")
	h = startTTLHarness(t, counting(nil), streamtest.From(h.Snapshot()))
	h = startTTLHarness(t, counting(onWallClock), streamtest.From(h.Snapshot()))
	h.Push(eventAt(10))
	h.Expect("a 3")
}
