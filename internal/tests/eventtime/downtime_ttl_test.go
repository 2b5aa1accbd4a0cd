//go:build long

package eventtime

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// seenCounter counts the records of a key in three kinds of state. Its results look like "a 2 2 2".
type seenCounter struct {
	value state.Value[int]
	list  state.List[int]
	set   state.Map[int, bool]
}

func newSeenCounter(r *state.Registry) *seenCounter {
	expires := state.TTL(downtimeTTL)
	return &seenCounter{state.ValueIn[int](r, "seen", expires), state.ListIn[int](r, "list", expires), state.MapIn[int, bool](r, "set", expires)}
}

func (c *seenCounter) Process(ctx *stream.Ctx[string, string], e event) error {
	n, err := c.value.Get()
	err = errors.Join(err, c.value.Set(n+1), c.list.Add(n), c.set.Put(n, true))
	elements, listErr := c.list.Len()
	entries, mapErr := c.set.Len()
	ctx.Emit(fmt.Sprint(e.Key, " ", n+1, elements, entries))
	return errors.Join(err, listErr, mapErr)
}

func (l *downtimeJob) counting(j *stream.Job) stream.Stream[string] {
	return stream.Process(stream.KeyBy(throughFillers(l.in.Stream(j, "in", boundedEvents)), event.key), "op", newSeenCounter)
}

// earlyEvent returns a record that was written soon after the end of firstRun, an hour ago.
func earlyEvent(key string) event { return event{Key: key, At: time.Now().Add(-time.Hour).UnixMilli()} }

// firstRun lets the job process records, and then keeps it down for an hour.
func (l *downtimeJob) firstRun(records ...event) {
	l.Helper()
	l.in.Push(records...)
	l.start()
	l.stop()
	pass(time.Hour)
}

func TestBacklogFindsTheStateAndLaterRecordsDoNot(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		l.build = l.counting
		l.firstRun(eventNow("a"), eventNow("b"))
		l.in.Push(append(backlogOf(time.Minute), earlyEvent("a"))...)
		l.start()
		pass(time.Minute)
		l.wantKeys(l.savepoint(), "a")
		l.push(eventNow("b"))
		pass(downtimeTTL - time.Minute)
		l.push(eventNow("a")) // What the backlog has written has its full time to live.
		l.want("a 1 1 1", "b 1 1 1", "a 2 2 2", "b 1 1 1", "a 3 2 2")
	})
}

// The cleanup that follows the record of b must not remove the values of c.
func TestBacklogFindsOnlyWhatHadNotExpiredAtItsTime(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		l.build = l.counting
		l.firstRun(eventNow("a"), eventNow("b"), eventNow("c"), eventNow("d"))
		wrongClock := event{Key: "d", At: time.Now().Add(time.Hour).UnixMilli()}
		l.in.Push(earlyEvent("a"), eventNow("b"), eventNow(filler), earlyEvent("c"), wrongClock)
		l.start(runner.WithParallelism(1))
		l.want("a 1 1 1", "b 1 1 1", "c 1 1 1", "d 1 1 1", "a 2 2 2", "b 1 1 1", "c 2 2 2", "d 2 2 2")
	})
}

func TestLatestJoinFindsNoExpiredValue(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		prices := streamtest.NewSource[event](l.T)
		l.build = func(j *stream.Job) stream.Stream[string] {
			orders := stream.KeyBy(l.in.Stream(j, "in", boundedEvents), event.key)
			both := stream.Connect(orders, stream.KeyBy(prices.Stream(j, "prices", watermark.NoEventTime[event]()), event.key))
			return stream.LatestJoin(both, "op", downtimeTTL, func(order, _ event) string { return order.Key })
		}
		prices.Push(eventNow("a"), eventNow("b"))
		l.firstRun()
		l.in.Push(earlyEvent("a"), eventNow("b"))
		l.start()
		l.want("a")
	})
}

func TestSnapshotInTheBacklogKeepsTheState(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		l.build = l.counting
		l.firstRun(eventNow("a"))
		l.in.Push(append(backlogOf(5*time.Minute), earlyEvent("a"))...)
		for parallelism := range 2 {
			l.start(runner.WithParallelism(3 - parallelism))
			l.stop()
			l.want("a 1 1 1")
			pass(time.Hour)
		}
		l.start()
		pass(5 * time.Minute)
		l.want("a 1 1 1", "a 2 2 2")
	})
}

func TestStateExpiresInALongBacklog(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		l.build = l.counting
		l.firstRun(eventNow("old"))
		l.in.Push(eventNow("new"))
		l.in.Push(backlogOf(2 * downtimeTTL)...)
		l.start()
		l.wantKeys(l.savepoint(), "old", "new")
		pass(downtimeTTL)
		l.wantKeys(l.savepoint())
	})
}

func TestEditedSavepointKeepsTheDowntime(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		l.build = l.counting
		l.in.Push(eventNow("a"))
		l.start()
		path, edited := l.savepoint(), l.TempDir()+"/edited"
		l.stop()
		pass(time.Hour)
		s, err := savepoint.Open(l.Context(), path)
		expect.NoError(l, err)
		expect.NoError(l, savepoint.From(s).Write(l.Context(), edited))
		l.in.Push(earlyEvent("a"))
		l.start(runner.WithRestore(edited), runner.WithOption("execution.checkpointing.dir", l.TempDir()))
		l.want("a 1 1 1", "a 2 2 2")
	})
}

func TestBuiltInOperatorsKeepTheirState(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		l.build = func(j *stream.Job) stream.Stream[string] {
			in := stream.KeyBy(l.in.Stream(j, "in", boundedEvents), event.key)
			show := func(key string, n int64) string { return fmt.Sprint(key, n) }
			return stream.RunningAggregate(in, "op", agg.Count[event](), show, stream.TimeToLive(downtimeTTL))
		}
		l.firstRun(eventNow("a"), eventNow("b"))
		l.in.Push(earlyEvent("a"))
		l.start()
		l.push(eventNow("b"))
		l.want("a1", "b1", "a2", "b1")
	})
}

// seenReminder emits the key of a record from a timer, if its state has not expired.
type seenReminder struct {
	seen   state.Value[bool]
	timers state.Timers
	after  time.Duration
}

func (r *seenReminder) Process(_ *stream.Ctx[string, string], e event) error {
	return errors.Join(r.seen.Set(true), r.timers.Set(e.time().Add(r.after)))
}

func (r *seenReminder) OnTimer(ctx *stream.Ctx[string, string], _ time.Time) error {
	seen, err := r.seen.Get()
	if seen {
		ctx.Emit(ctx.Key())
	}
	return err
}

func TestOverdueTimerFindsItsState(t *testing.T) {
	for name, timers := range map[string]func(*state.Registry) state.Timers{"processing": state.ProcessingTimers, "event": state.EventTimers} {
		for after, want := range map[time.Duration][]string{downtimeTTL / 2: {"a"}, 2 * downtimeTTL: nil} {
			newReminder := func(r *state.Registry) *seenReminder {
				return &seenReminder{state.ValueIn[bool](r, "seen", state.TTL(downtimeTTL)), timers(r), after}
			}
			t.Run(fmt.Sprint(name, after), func(t *testing.T) {
				inEachDowntimeSetting(t, func(l *downtimeJob) {
					l.build = func(j *stream.Job) stream.Stream[string] {
						return stream.Process(stream.KeyBy(l.in.Stream(j, "in", boundedEvents), event.key), "op", newReminder)
					}
					l.firstRun(eventNow("a"))
					l.in.Push(eventNow("b"))
					l.start()
					l.want(want...)
					l.wantKeys(l.savepoint(), "b")
				})
			})
		}
	}
}

// The source releases the watermark of the backlog only at its next listing, and no record reaches the timer's subtask.
func TestTimerOfADelayedWatermarkFindsItsState(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		dir := l.TempDir()
		write := func(e event) {
			line := fmt.Appendf(nil, `{"Key":%q,"At":%d}`+"\n", e.Key, e.At)
			expect.NoError(l, os.WriteFile(filepath.Join(dir, e.Key), line, 0o600))
		}
		l.build = func(j *stream.Job) stream.Stream[string] {
			in := stream.From(j, "in", file.Source(dir, file.JSONLines[event](), file.Watch(time.Second)), boundedEvents)
			kept := stream.Filter(in, func(e event) bool { return e.Key != filler })
			return stream.Process(stream.KeyBy(kept, event.key), "op", func(r *state.Registry) *seenReminder {
				return &seenReminder{state.ValueIn[bool](r, "seen", state.TTL(downtimeTTL)), state.EventTimers(r), downtimeTTL / 2}
			})
		}
		write(eventNow("a"))
		l.firstRun()
		write(eventNow(filler))
		l.start()
		l.want("a")
	})
}

// scheduledRuns makes hourly runs, each with one record.
func (l *downtimeJob) scheduledRuns(record func(key string) event, keys ...string) {
	l.Helper()
	for _, key := range keys {
		l.in.Push(record(key))
		l.start(runner.WithOption("execution.until-caught-up", "true"))
		expect.NoError(l, l.running.Wait())
		pass(time.Hour)
	}
}

func TestStateOfScheduledRunsExpires(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		l.build = l.counting
		l.scheduledRuns(earlyEvent, "a", "a", "b", "a")
		l.want("a 1 1 1", "a 2 2 2", "b 1 1 1", "a 1 1 1")
	})
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		l.build = l.counting
		l.scheduledRuns(eventNow, "a", "a", "a")
		l.want("a 1 1 1", "a 1 1 1", "a 1 1 1")
	})
}
