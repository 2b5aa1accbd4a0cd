//go:build long

package local_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// matcher pairs each record of a key with each rule, once, whichever comes first.
type matcher struct {
	rules   state.Broadcast[string, int64]
	records state.List[string]
	given   *given
}

func newMatcher(g *given) func(*state.Registry) *matcher {
	return func(r *state.Registry) *matcher {
		return &matcher{state.BroadcastIn[string, int64](r, "rules"), state.ListIn[string](r, "records"), g}
	}
}

func (f *matcher) Initialize(r *stream.Runtime) error {
	if f.given == nil {
		return nil
	}
	var rules []string
	for rule := range f.rules.All() {
		rules = append(rules, rule)
	}
	slices.Sort(rules) // the rules arrive through two subtasks
	f.given.note(r, rules)
	return nil
}

func (f *matcher) Process(c *stream.Ctx[string, string], v string) error {
	for rule := range f.rules.All() {
		c.EmitAt(v+" by "+rule, time.UnixMilli(0))
	}
	return f.records.Add(v)
}

func (f *matcher) ProcessBroadcast(c *stream.Ctx[string, string], rule string) error {
	if has, err := f.rules.Contains(rule); err != nil || has {
		return fmt.Errorf("rule %q comes twice: %v, %w", rule, has, err)
	}
	if err := f.rules.Put(rule, 1); err != nil {
		return err
	}
	return c.EachKey(func(string) error {
		for v := range f.records.All() {
			c.EmitAt(v+" by "+rule, time.UnixMilli(0))
		}
		return f.records.Err()
	})
}

func isRule(v string) bool { return strings.HasPrefix(v, "k0-") && strings.HasSuffix(v, "5") }

func matched(in stream.Stream[string], g *given) stream.Stream[string] {
	rules := stream.Filter(in, isRule, stream.ID("rules"))
	records := stream.Filter(in, func(v string) bool { return !isRule(v) }, stream.ID("records"))
	return stream.KeyedBroadcastProcess(stream.Connect(stream.KeyBy(records, key), stream.Broadcast(rules)), "matcher", newMatcher(g))
}

// Every subtask gets all rules at a restore, at any parallelism, also where the
// snapshot holds more of them than fit into _metadata itself.
func TestBroadcastStateIsRestoredEverywhere(t *testing.T) {
	t.Parallel()
	for _, n := range []int{3, 400} {
		dir := t.TempDir()
		gate := jobtest.NewGate()
		end := jobtest.NewGate()
		out := collect.NewExactlyOnce[string]()
		g := &given{held: map[int]string{}}
		rules := make([]string, n)
		for i := range rules {
			rules[i] = fmt.Sprintf("k0-%d5", i)
		}
		build := func(j *stream.Job) {
			s := jobtest.Script(j, "in", script(records(rules...), hold(gate), records("k1-1", "k2-2"), hold(end))...)
			stream.To(matched(s, g), "out", out)
		}
		r := launch(t, dir, local.Options{Parallelism: 2}, build)
		r.reach(gate)
		r.checkpoint()
		r.kill()
		all := strings.Join(slices.Sorted(slices.Values(rules)), "")
		for _, parallelism := range []int{2, 5, 1} {
			r := launch(t, dir, local.Options{Parallelism: parallelism}, build)
			r.wait(local.Started)
			r.suspend()
			g.want(t, fmt.Sprintf("%d rules at %d", n, parallelism), slices.Repeat([]string{all}, parallelism)...)
		}
		gate.Open()
		end.Open()
		launch(t, dir, local.Options{Parallelism: 3}, build).end()
		if got := len(out.Values()); got != 2*n {
			t.Errorf("%d pairs of %d rules and 2 records", got, n)
		}
	}
}

// The function's event time is the minimum of both inputs. Event time ends when both inputs have
// ended.
func TestEventTimeOfABroadcastFunction(t *testing.T) {
	t.Parallel()
	out := collect.New[string]()
	gate := jobtest.NewGate()
	rules := streamtest.NewSource[string](t)
	rules.PushAt(time.UnixMilli(1), "r")
	rules.Watermark(time.UnixMilli(20))
	build := func(j *stream.Job) {
		in := jobtest.Script(j, "in", script([]jobtest.Item[string]{jobtest.R("k-1", 5), jobtest.WM[string](100)}, hold(gate))...)
		connected := stream.Connect(stream.KeyBy(in, key), stream.Broadcast(rules.Stream(j, "rules")))
		stream.To(stream.KeyedBroadcastProcess(connected, "alarm", newAlarm), "out", out)
	}
	r := launch(t, t.TempDir(), local.Options{}, build)
	r.reach(gate)
	jobtest.Await(t, "a timer fires", func() bool { return out.Len() > 0 })
	r.checkpoint() // covers all records before the gate
	want(t, "timers at 20", out.Values(), "k at 10")
	gate.Open()
	rules.End()
	r.end()
	want(t, "timers", out.Values(), "k at 10", "k at 50")
}

// alarm sets two timers for each record.
type alarm struct{ timers state.Timers }

func newAlarm(r *state.Registry) *alarm { return &alarm{state.EventTimers(r)} }

func (f *alarm) Process(*stream.Ctx[string, string], string) error {
	return errors.Join(f.timers.SetMillis(10), f.timers.SetMillis(50))
}

func (f *alarm) OnTimer(c *stream.Ctx[string, string], at time.Time) error {
	c.Emit(fmt.Sprintf("%s at %d", c.Key(), at.UnixMilli()))
	return nil
}

func (f *alarm) ProcessBroadcast(*stream.Ctx[string, string], string) error { return nil }
