//go:build long

package streamtest_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// lately emits the records of a key from the last 100 seconds.
type lately struct {
	list state.List[string]
	set  state.Map[string, bool]
}

func newLately(r *state.Registry) *lately {
	ttl := state.TTL(100*time.Second, state.CleanupIncremental(10))
	return &lately{state.ListIn[string](r, "list", ttl), state.MapIn[string, bool](r, "set", ttl)}
}

func (l *lately) Process(ctx *stream.Ctx[string, string], v mention) error {
	err := errors.Join(l.list.Add(v.Text), l.set.Put(v.Text, true))
	list, listErr := l.list.Get()
	n, mapErr := l.set.Len()
	ctx.Emit(fmt.Sprint(v.Key, list, n))
	return errors.Join(err, listErr, mapErr)
}

type mention struct{ Key, Text string }

func (m mention) key() string { return m.Key }

// Elements and entries expire individually by the test's clock, also after a restore with another
// parallelism.
func TestTimeToLiveFollowsTheClock(t *testing.T) {
	h := streamtest.Process(t, mention.key, newLately)
	h.Push(mention{"a", "p"}, mention{"b", "p"})
	h.AdvanceClock(60 * time.Second)
	h.Push(mention{"a", "q"})
	h.Expect("a[p] 1", "b[p] 1", "a[p q] 2")
	h.AdvanceClock(39*time.Second + 999*time.Millisecond)
	h.Push(mention{"a", "r"})
	h.Expect("a[p q r] 3")
	h.AdvanceClock(time.Millisecond)
	h.Push(mention{"a", "s"})
	h.Expect("a[q r s] 3")
	h = h.Rescale(3)
	h.AdvanceClock(60 * time.Second)
	h.Push(mention{"a", "t"}, mention{"b", "u"})
	h.Expect("a[r s t] 3", "b[u] 1")
}

// A harness has no backlog, so records after a restore find what the downtime has left.
func TestDowntimeFollowsTheClock(t *testing.T) {
	for downtime, want := range map[time.Duration]string{99 * time.Second: "a[p q] 2", 100 * time.Second: "a[q] 1"} {
		h := streamtest.Process(t, mention.key, newLately)
		h.Push(mention{"a", "p"})
		h.Expect("a[p] 1")
		h = streamtest.Process(t, mention.key, newLately, streamtest.From(h.Snapshot()), streamtest.StartAt(h.Now().Add(downtime)))
		h.Push(mention{"a", "q"})
		h.Expect(want)
	}
}

// reminder emits the text of a record after 50 minutes. The time to live only guards against leaks.
type reminder struct {
	text   state.Value[string]
	timers state.Timers
}

func newReminder(r *state.Registry) *reminder {
	return &reminder{state.ValueIn[string](r, "text", state.TTL(time.Hour)), state.ProcessingTimers(r)}
}

func (r *reminder) Process(ctx *stream.Ctx[string, string], v mention) error {
	return errors.Join(r.text.Set(v.Text), r.timers.Set(ctx.ProcessingTime().Add(50*time.Minute)))
}

func (r *reminder) OnTimer(ctx *stream.Ctx[string, string], _ time.Time) error {
	text, err := r.text.Get()
	ctx.Emit(text)
	return err
}

func TestOverdueTimerFindsTheStateThatWasAliveAtItsTime(t *testing.T) {
	h := streamtest.Process(t, mention.key, newReminder)
	h.Push(mention{"a", "p"})
	h.AdvanceClock(45 * time.Minute)
	h = streamtest.Process(t, mention.key, newReminder, streamtest.From(h.Snapshot()), streamtest.StartAt(h.Now().Add(20*time.Minute)))
	h.AdvanceClock(time.Hour)
	h.Expect("p")
}
