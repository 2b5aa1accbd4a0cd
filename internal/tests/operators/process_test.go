package operators

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// watcher is a balancer with one input. It also emits the recent amounts of an account once the account has had no
// record for a while on the wall clock.
type watcher struct {
	*balancer
	patience time.Duration
	recent   state.List[int64]
	// deadline is the time of the account's processing timer.
	deadline state.Value[int64]
	clock    state.Timers
}

func watch(in recs, patience time.Duration) texts {
	return stream.Process(byKey(in), "watch", func(r *state.Registry) *watcher {
		return &watcher{newBalancer(r), patience, state.ListIn[int64](r, "recent"), state.ValueIn[int64](r, "deadline"), state.ProcessingTimers(r)}
	})
}

func (f *watcher) Process(c *stream.Ctx[string, string], v rec) error {
	old, err := f.deadline.Get()
	next := c.ProcessingTime().Add(f.patience).UnixMilli()
	return errors.Join(err, f.clock.DeleteMillis(old), f.clock.SetMillis(next), f.deadline.Set(next), f.recent.Add(v.N), f.add(c, v.N))
}

func (f *watcher) OnTimer(c *stream.Ctx[string, string], at time.Time) error {
	if c.Domain() == stream.EventTime {
		return f.balancer.OnTimer(c, at)
	}
	recent, err := f.recent.Get()
	c.Emit(silence{at.UnixMilli(), recent}.result(c.Key()))
	return errors.Join(err, f.recent.Clear(), f.deadline.Clear())
}

// silence is the model of what a watcher keeps for the wall clock.
type silence struct {
	deadline int64
	recent   []int64
}

func (s silence) result(account string) string {
	return fmt.Sprint(account, " is silent at ", s.deadline, " after ", s.recent)
}

func TestProcessWithTimersAgainstModel(t *testing.T) {
	forSeedsAndBackends(t, 8, 2, compareWithWatcherModel)
}

func compareWithWatcherModel(t *testing.T, seed uint64, backend stream.StateBackend) {
	const patience = 25
	r := rand.New(rand.NewPCG(seed, 4))
	h := streamtest.New(t, func(in recs) texts { return watch(in, patience*ms) }, streamtest.Timestamps(rec.time), streamtest.Backend(backend))
	balances, silences := balanceModel{}, map[string]silence{}
	var wm, now int64
	for step := range 300 {
		var want []string
		switch n := r.IntN(40); {
		case n < 26:
			v := rec{Key: fmt.Sprint("a", r.IntN(8)), N: r.Int64N(50), At: wm + 1 + r.Int64N(400)}
			h.Push(v)
			balances[period{v.Key, periodEnd(v.At)}] += v.N
			silences[v.Key] = silence{now + patience, append(silences[v.Key].recent, v.N)}
		case n < 34:
			wait := r.Int64N(15)
			h.AdvanceClock(millis(wait))
			now += wait
			for account, s := range silences {
				if s.deadline <= now {
					want = append(want, s.result(account))
					delete(silences, account)
				}
			}
		case n < 39:
			wm += 1 + r.Int64N(150)
			h.Watermark(at(wm))
			want = balances.advance(wm)
		default:
			h.Rescale(1 + r.IntN(4))
		}
		equal(t, fmt.Sprint("the results of step ", step), sorted(h.Take()), sorted(want)...)
	}
	h.End() // This drops the processing timers.
	equal(t, "the results at the end", sorted(h.Take()), balances.advance(watermark.End)...)
}

// The job has the real clock, so no processing timer may fire.
func TestProcessWithTimersSurvivesACrash(t *testing.T) {
	in, model := disorderedRecords(3, 600, 7), balanceModel{}
	for _, v := range in {
		model[period{v.Key, periodEnd(v.At)}] += v.N
	}
	got := survives(t, func(j *stream.Job) texts { return watch(scripted(j, in), time.Hour) }, streamtest.AtRecord(330).Then(3))
	equal(t, "results", got, model.advance(watermark.End)...)
}
