//go:build long

package eventtime

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/streamtest"
)

// timedNumber is a value with its time. The zero value is absent.
type timedNumber struct{ n, at int64 }

type ttlModelKey struct {
	value, sum timedNumber
	list       []timedNumber
	entries    [entryKeys]timedNumber
}

type modelTimer struct {
	at  int64
	key string
}

// ttlModel is a stateProbe that only hides values, and never removes them.
type ttlModel struct {
	onRead    bool
	keys      map[string]*ttlModelKey
	timers    []modelTimer
	watermark int64
	out       []string
}

func newTTLModel(onRead bool) *ttlModel {
	return &ttlModel{onRead: onRead, keys: map[string]*ttlModelKey{}}
}

// modelAccess is a call with the time at, which sees the values at the time now.
type modelAccess struct{ at, now int64 }

func (a modelAccess) sees(v timedNumber) bool { return v.n != 0 && v.at+lifetimeMillis > a.now }

func (a modelAccess) set(old timedNumber, n int64) timedNumber {
	return timedNumber{n, max(old.at, a.at, a.now-lifetimeMillis+1)}
}

func (a modelAccess) write(k *ttlModelKey, n int64) {
	sum := n
	if a.sees(k.sum) {
		sum += k.sum.n
	}
	k.value, k.sum = a.set(k.value, n), a.set(k.sum, sum)
	k.list = append(k.list, a.set(timedNumber{}, n))
	k.entries[n%entryKeys] = a.set(k.entries[n%entryKeys], n)
}

func (m *ttlModel) emit(key string, a modelAccess) {
	get := func(v *timedNumber) int64 {
		if !a.sees(*v) {
			return 0
		}
		if m.onRead {
			*v = a.set(*v, v.n)
		}
		return v.n
	}
	k := m.keys[key]
	v := stateView{Value: get(&k.value), Sum: get(&k.sum), Total: get(&k.sum), Entries: map[int64]int64{}}
	for i := range k.list {
		if n := get(&k.list[i]); n != 0 {
			v.List, v.Texts = append(v.List, n), append(v.Texts, fmt.Sprint(n))
		}
	}
	for i := range k.entries {
		if n := get(&k.entries[i]); n != 0 {
			v.Entries[int64(i)] = n
		}
	}
	m.out = append(m.out, v.text(key, a.at))
}

func (m *ttlModel) push(e event) {
	if m.keys[e.Key] == nil {
		m.keys[e.Key] = &ttlModelKey{}
	}
	k, a := m.keys[e.Key], modelAccess{e.At, max(e.At, m.watermark)}
	switch e.Do {
	case write:
		a.write(k, e.N)
	case replace:
		var newest timedNumber
		for _, v := range k.list {
			newest.at = max(newest.at, v.at)
		}
		k.list = []timedNumber{a.set(newest, e.N)}
		k.entries[e.N%entryKeys] = timedNumber{}
	case setTimer:
		m.timers = append(m.timers, modelTimer{e.N, e.Key})
	}
	m.emit(e.Key, a)
}

func (m *ttlModel) advance(watermark int64) {
	slices.SortFunc(m.timers, func(a, b modelTimer) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.key, b.key)) })
	m.timers = slices.Compact(m.timers)
	for ; len(m.timers) > 0 && m.timers[0].at <= watermark; m.timers = m.timers[1:] {
		due := m.timers[0]
		a := modelAccess{due.at, due.at}
		m.emit(due.key, a)
		a.write(m.keys[due.key], 1)
	}
	m.watermark = watermark
}

// randomEvent returns a record after the watermark, now and then far ahead of it.
func randomEvent(r *rand.Rand, keys int, watermark int64) event {
	e := event{Key: fmt.Sprint(r.IntN(keys)), At: watermark + 1 + r.Int64N(2*lifetimeMillis), N: 1 + r.Int64N(1000)}
	e.Do = []probeAction{read, read, write, write, write, write, write, replace}[r.IntN(8)]
	if r.IntN(40) == 0 {
		e.At += 5 * lifetimeMillis
	}
	return e
}

func TestStatesMatchTheModel(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, m := rand.New(rand.NewPCG(seed, 0)), newTTLModel(seed%2 == 1)
			opts := []state.TTLOption{state.CleanupIncremental(1 + r.IntN(100))}
			if m.onRead {
				opts = append(opts, state.OnReadAndWrite)
			}
			h := startTTLHarness(t, probing(opts...), streamtest.RestoreWatermarks())
			for round := range 120 {
				watermark := m.watermark + 1 + r.Int64N([]int64{10, lifetimeMillis, 3 * lifetimeMillis}[r.IntN(3)])
				h.Watermark(time.UnixMilli(watermark))
				m.advance(watermark)
				if round%20 == 19 {
					backend := backends[[]string{"heap", "lsm"}[round/20%2]]
					h.Restore(h.Snapshot(), streamtest.Parallelism(1+r.IntN(3)), streamtest.Backend(backend))
					h.AdvanceClock(time.Hour)
				}
				batch := make([]event, 1+r.IntN(30))
				for i := range batch {
					e := randomEvent(r, 6, watermark)
					switch r.IntN(10) {
					case 0:
						e.Do, e.N = setTimer, e.At+r.Int64N(lifetimeMillis)
					case 1:
						e.At = watermark - r.Int64N(min(2*lifetimeMillis, watermark))
					}
					batch[i] = e
					m.push(e)
				}
				h.Push(batch...)
			}
			h.End()
			m.advance(math.MaxInt64)
			expectSame(t, h.Take(), m.out)
		})
	}
}
