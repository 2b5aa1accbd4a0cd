//go:build long

package eventtime

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// lifetimeMillis is the time to live in milliseconds.
const lifetimeMillis = 100

const lifetime = lifetimeMillis * time.Millisecond

type probeAction int

const (
	read probeAction = iota
	write
	// replace overwrites the list, and removes a map entry.
	replace
	// setTimer and setClockTimer set a timer at the time N.
	setTimer
	setClockTimer
)

type (
	textCtx    = stream.Ctx[string, string]
	ttlHarness = streamtest.Harness[event, string]
)

var backends = map[string]stream.StateBackend{"heap": stream.Heap, "lsm": stream.LSM}

// stateView is what a call sees of its key.
type stateView struct {
	Value, Sum, Total int64
	List              []int64
	Texts             []string
	Entries           map[int64]int64
}

func (v stateView) text(key string, at int64) string { return fmt.Sprint(key, "@", at, " ", v) }

// stateProbe has each kind of state. It emits the view after each record, and before the write of each timer.
type stateProbe struct {
	value              state.Value[int64]
	sum                state.Reducing[int64]
	total              state.Aggregating[event, int64, int64]
	list               state.List[int64]
	texts              state.List[string]
	entries            state.Map[int64, int64]
	timers, clockTimes state.Timers
}

func newStateProbe(opts ...state.TTLOption) func(*state.Registry) *stateProbe {
	ttl := state.TTL(lifetime, append(opts, state.InEventTime)...)
	return func(r *state.Registry) *stateProbe {
		return &stateProbe{
			state.ValueIn[int64](r, "value", ttl),
			state.ReducingIn(r, "sum", func(a, b int64) int64 { return a + b }, ttl),
			state.AggregatingIn(r, "total", agg.Sum(event.number), ttl),
			state.ListIn[int64](r, "list", ttl), state.ListIn[string](r, "texts", ttl),
			state.MapIn[int64, int64](r, "entries", ttl),
			state.EventTimers(r), state.ProcessingTimers(r),
		}
	}
}

// entryKeys is the number of keys in a map.
const entryKeys = 5

func (p *stateProbe) write(n int64) error {
	return errors.Join(p.value.Set(n), p.sum.Add(n), p.total.Add(event{N: n}),
		p.list.Add(n), p.texts.Add(fmt.Sprint(n)), p.entries.Put(n%entryKeys, n))
}

func (p *stateProbe) Process(c *textCtx, e event) (err error) {
	switch e.Do {
	case write:
		err = p.write(e.N)
	case replace:
		err = errors.Join(p.list.Update([]int64{e.N}), p.texts.Update([]string{fmt.Sprint(e.N)}), p.entries.Remove(e.N%entryKeys))
	case setTimer:
		err = p.timers.SetMillis(e.N)
	case setClockTimer:
		err = p.clockTimes.SetMillis(e.N)
	}
	return errors.Join(err, p.emit(c, e.At))
}

func (p *stateProbe) OnTimer(c *textCtx, at time.Time) error {
	return errors.Join(p.emit(c, at.UnixMilli()), p.write(1))
}

func (p *stateProbe) emit(c *textCtx, at int64) error {
	v, err := p.view()
	c.Emit(v.text(c.Key(), at))
	return err
}

// view also checks that the other methods agree.
func (p *stateProbe) view() (v stateView, err error) {
	var errs [6]error
	empty, emptyErr := p.entries.IsEmpty()
	elements, listErr := p.list.Len()
	entries, mapErr := p.entries.Len()
	v.Value, errs[0] = p.value.Get()
	v.Sum, errs[1] = p.sum.Get()
	v.Total, _, errs[2] = p.total.Get()
	v.List, errs[3] = p.list.Get()
	v.Texts, errs[4] = slices.Collect(p.texts.All()), p.texts.Err()
	first, hasFirst, getErr := p.entries.Get(0)
	hasSecond, containsErr := p.entries.Contains(1)
	v.Entries, errs[5] = maps.Collect(p.entries.All()), p.entries.Err()
	lengthsAgree := elements == len(v.List) && entries == len(v.Entries) && empty == (entries == 0)
	lookupsAgree := first == v.Entries[0] && hasFirst == (first != 0) && hasSecond == (v.Entries[1] != 0)
	if !lengthsAgree || !lookupsAgree {
		return v, fmt.Errorf("the lengths or lookups contradict %v", v)
	}
	return v, errors.Join(errors.Join(errs[:]...), emptyErr, listErr, mapErr, getErr, containsErr)
}

func probing(opts ...state.TTLOption) func(events) texts {
	return func(in events) texts {
		return stream.Process(stream.KeyBy(in, event.key), "op", newStateProbe(opts...))
	}
}

func startTTLHarness(t *testing.T, pipeline func(events) texts, opts ...streamtest.Option) *ttlHarness {
	return streamtest.New(t, pipeline, append(opts, streamtest.Timestamps(event.time))...)
}

// viewOfOnly returns the view after the writes of one number.
func viewOfOnly(n int64) stateView {
	return stateView{n, n, n, []int64{n}, []string{fmt.Sprint(n)}, map[int64]int64{n % entryKeys: n}}
}

func expectSame(t *testing.T, got, want []string) {
	t.Helper()
	got, want = slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("got %q, want %q", got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("got %d results, want %d", len(got), len(want))
	}
}
