//go:build long

package local_test

import (
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// alive is the time to live of a resident's state.
const alive = 50

// mutation is a change that a record or a timer makes to the state of its key.
type mutation struct {
	kind, n int
	text    string
}

// mutationsOf derives mutations from a text deterministically.
func mutationsOf(v string) []mutation {
	h := fnv.New64a()
	h.Write([]byte(v))
	r := rand.New(rand.NewPCG(h.Sum64(), 3))
	mutations := make([]mutation, 1+r.IntN(3))
	for i := range mutations {
		mutations[i] = mutation{r.IntN(12), r.IntN(30), strings.Repeat(string(rune('a'+r.IntN(26))), r.IntN(60))}
	}
	return mutations
}

// keyOf returns the key of a record "key rest". nameOf returns the record or timer that an output
// names.
func keyOf(v string) string  { return v[:strings.Index(v, " ")] }
func nameOf(v string) string { return v[:strings.Index(v, ":")] }

func timerName(key string, at int64) string { return fmt.Sprint(key, " timer ", at) }

// timerOf returns the time of the timer that a mutation sets. The time is in a later phase.
func timerOf(v string, n int) int64 {
	var phase int
	if rest := v[strings.Index(v, " ")+1:]; !strings.HasPrefix(rest, "timer") {
		fmt.Sscanf(rest, "%d-", &phase)
		return int64(phase*10 + 10 + n)
	}
	return 0 // a timer sets no further timer
}

// keyModel is the model of a key's state.
type keyModel struct {
	n, fold  int64
	text     string
	list     []string
	attrs    map[string]int64
	recent   []string
	recentAt []int64
	used     map[int64]string
	usedAt   map[int64]int64
	timers   map[int64]bool
}

func (m *keyModel) process(v string, now int64) string {
	m.expire(now)
	for _, d := range mutationsOf(v) {
		m.do(v, d, now)
	}
	for k := range m.used {
		m.usedAt[k] = now // it is read
	}
	return fmt.Sprintf("%s: %s", v, describe(m.n, m.fold, m.text, m.list, m.attrs, m.recent, m.used))
}

func (m *keyModel) expire(now int64) {
	for len(m.recentAt) > 0 && m.recentAt[0]+alive <= now {
		m.recent, m.recentAt = m.recent[1:], m.recentAt[1:]
	}
	for k, at := range m.usedAt {
		if at+alive <= now {
			delete(m.used, k)
			delete(m.usedAt, k)
		}
	}
}

func (m *keyModel) do(v string, d mutation, now int64) {
	switch d.kind {
	case 0:
		m.n = int64(d.n)
	case 1:
		m.text = d.text
	case 2:
		m.list = append(m.list, d.text)
	case 3, 4:
		if m.attrs == nil {
			m.attrs = map[string]int64{}
		}
		m.attrs[fmt.Sprint(d.n)] = int64(len(d.text))
	case 5:
		delete(m.attrs, fmt.Sprint(d.n))
	case 6:
		m.recent, m.recentAt = append(m.recent, d.text), append(m.recentAt, now)
	case 7, 8:
		if m.used == nil {
			m.used, m.usedAt = map[int64]string{}, map[int64]int64{}
		}
		m.used[int64(d.n)], m.usedAt[int64(d.n)] = d.text, now
	case 9:
		m.fold = m.fold*31 + int64(d.n)
	case 10:
		timers := m.timers
		*m = keyModel{timers: timers}
	case 11:
		if at := timerOf(v, d.n); at != 0 {
			if m.timers == nil {
				m.timers = map[int64]bool{}
			}
			if m.timers[at] {
				delete(m.timers, at)
			} else {
				m.timers[at] = true
			}
		}
	}
}

// fire fires the timers up to a time.
func (m *keyModel) fire(key string, to, now int64) (out []string) {
	for _, at := range slices.Sorted(maps.Keys(m.timers)) {
		if at <= to {
			delete(m.timers, at)
			out = append(out, m.process(timerName(key, at), now))
		}
	}
	return out
}

func describe(n, fold int64, text string, list []string, attrs map[string]int64, recent []string, used map[int64]string) string {
	return fmt.Sprint(n, " ", fold, " ", text, " ", len(list), list, " ", len(attrs), attrs, " ", len(recent), recent, " ", len(used), used)
}

// resident keeps the same data as keyModel, in keyed state.
type resident struct {
	n      state.Value[int64]
	fold   state.Reducing[int64]
	text   state.Value[string]
	list   state.List[string]
	attrs  state.Map[string, int64]
	recent state.List[string]
	used   state.Map[int64, string]
	set    state.Map[int64, bool]
	timers state.Timers
}

// newResident declares the states in an order that turn gives.
func newResident(turn int) func(*state.Registry) *resident {
	return func(r *state.Registry) *resident {
		f := &resident{}
		ttl := alive * time.Millisecond
		declare := []func(){
			func() { f.n = state.ValueIn[int64](r, "n") },
			func() {
				f.fold = state.ReducingIn[int64](r, "fold", func(a, b int64) int64 { return a*31 + b })
			},
			func() { f.text = state.ValueIn[string](r, "text") },
			func() { f.list = state.ListIn[string](r, "list") },
			func() { f.attrs = state.MapIn[string, int64](r, "attrs") },
			func() { f.recent = state.ListIn[string](r, "recent", state.TTL(ttl)) },
			func() { f.used = state.MapIn[int64, string](r, "used", state.TTL(ttl, state.OnReadAndWrite)) },
			func() { f.set = state.MapIn[int64, bool](r, "set") },
		}
		for i := range declare {
			declare[(i+turn/4*3)%len(declare)]()
		}
		f.timers = state.EventTimers(r)
		return f
	}
}

func (f *resident) Process(c *stream.Ctx[string, string], v string) error {
	for _, d := range mutationsOf(v) {
		if err := f.do(v, d); err != nil {
			return err
		}
	}
	text, err := f.describe()
	c.Emit(fmt.Sprintf("%s: %s", v, text))
	return err
}

func (f *resident) OnTimer(c *stream.Ctx[string, string], at time.Time) error {
	if err := f.set.Remove(at.UnixMilli()); err != nil {
		return err
	}
	return f.Process(c, timerName(c.Key(), at.UnixMilli()))
}

func (f *resident) do(v string, d mutation) error {
	switch d.kind {
	case 0:
		return f.n.Set(int64(d.n))
	case 1:
		return f.text.Set(d.text)
	case 2:
		return f.list.Add(d.text)
	case 3, 4:
		return f.attrs.Put(fmt.Sprint(d.n), int64(len(d.text)))
	case 5:
		return f.attrs.Remove(fmt.Sprint(d.n))
	case 6:
		return f.recent.Add(d.text)
	case 7, 8:
		return f.used.Put(int64(d.n), d.text)
	case 9:
		return f.fold.Add(int64(d.n))
	case 10:
		for _, clear := range []func() error{f.n.Clear, f.fold.Clear, f.text.Clear, f.list.Clear, f.attrs.Clear, f.recent.Clear, f.used.Clear} {
			if err := clear(); err != nil {
				return err
			}
		}
	case 11:
		if at := timerOf(v, d.n); at != 0 {
			return f.toggle(at)
		}
	}
	return nil
}

// toggle sets a timer, or deletes it.
func (f *resident) toggle(at int64) error {
	_, there, err := f.set.Get(at)
	if err != nil {
		return err
	}
	if there {
		if err := f.set.Remove(at); err != nil {
			return err
		}
		return f.timers.Delete(time.UnixMilli(at))
	}
	if err := f.set.Put(at, true); err != nil {
		return err
	}
	return f.timers.Set(time.UnixMilli(at))
}

func (f *resident) describe() (string, error) {
	n, err := f.n.Get()
	if err != nil {
		return "", err
	}
	fold, err := f.fold.Get()
	if err != nil {
		return "", err
	}
	text, err := f.text.Get()
	if err != nil {
		return "", err
	}
	list, err := f.list.Get()
	if err != nil {
		return "", err
	}
	recent, err := f.recent.Get()
	if err != nil {
		return "", err
	}
	attrs, used := maps.Collect(f.attrs.All()), maps.Collect(f.used.All())
	if err := f.attrs.Err(); err != nil {
		return "", err
	}
	return describe(n, fold, text, list, attrs, recent, used), f.used.Err()
}
