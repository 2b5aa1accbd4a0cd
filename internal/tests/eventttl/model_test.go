//go:build long

package eventttl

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

// timed is a value with its time. The zero value is absent.
type timed struct{ n, at int64 }

type modelKey struct {
	value, sum timed
	list       []timed
	entries    [entryKeys]timed
}

type timer struct {
	at  int64
	key string
}

// model is a probe that only hides values, and never removes them.
type model struct {
	onRead    bool
	keys      map[string]*modelKey
	timers    []timer
	watermark int64
	out       []string
}

func newModel(onRead bool) *model { return &model{onRead: onRead, keys: map[string]*modelKey{}} }

// access is a call with the time at, which sees the values at the time now.
type access struct{ at, now int64 }

func (a access) sees(v timed) bool { return v.n != 0 && v.at+life > a.now }

func (a access) set(old timed, n int64) timed { return timed{n, max(old.at, a.at, a.now-life+1)} }

func (a access) write(k *modelKey, n int64) {
	sum := n
	if a.sees(k.sum) {
		sum += k.sum.n
	}
	k.value, k.sum = a.set(k.value, n), a.set(k.sum, sum)
	k.list = append(k.list, a.set(timed{}, n))
	k.entries[n%entryKeys] = a.set(k.entries[n%entryKeys], n)
}

func (m *model) emit(key string, a access) {
	get := func(v *timed) int64 {
		if !a.sees(*v) {
			return 0
		}
		if m.onRead {
			*v = a.set(*v, v.n)
		}
		return v.n
	}
	k := m.keys[key]
	v := view{Value: get(&k.value), Sum: get(&k.sum), Total: get(&k.sum), Entries: map[int64]int64{}}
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

func (m *model) push(e event) {
	if m.keys[e.Key] == nil {
		m.keys[e.Key] = &modelKey{}
	}
	k, a := m.keys[e.Key], access{e.At, max(e.At, m.watermark)}
	switch e.Do {
	case write:
		a.write(k, e.N)
	case replace:
		var newest timed
		for _, v := range k.list {
			newest.at = max(newest.at, v.at)
		}
		k.list = []timed{a.set(newest, e.N)}
		k.entries[e.N%entryKeys] = timed{}
	case setTimer:
		m.timers = append(m.timers, timer{e.N, e.Key})
	}
	m.emit(e.Key, a)
}

func (m *model) advance(watermark int64) {
	slices.SortFunc(m.timers, func(a, b timer) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.key, b.key)) })
	m.timers = slices.Compact(m.timers)
	for ; len(m.timers) > 0 && m.timers[0].at <= watermark; m.timers = m.timers[1:] {
		due := m.timers[0]
		a := access{due.at, due.at}
		m.emit(due.key, a)
		a.write(m.keys[due.key], 1)
	}
	m.watermark = watermark
}

// randomEvent returns a record after the watermark, now and then far ahead of it.
func randomEvent(r *rand.Rand, keys int, watermark int64) event {
	e := event{Key: fmt.Sprint(r.IntN(keys)), At: watermark + 1 + r.Int64N(2*life), N: 1 + r.Int64N(1000)}
	e.Do = []action{read, read, write, write, write, write, write, replace}[r.IntN(8)]
	if r.IntN(40) == 0 {
		e.At += 5 * life
	}
	return e
}

func TestStatesMatchTheModel(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, m := rand.New(rand.NewPCG(seed, 0)), newModel(seed%2 == 1)
			opts := []state.TTLOption{state.CleanupIncremental(1 + r.IntN(100))}
			if m.onRead {
				opts = append(opts, state.OnReadAndWrite)
			}
			h := start(t, probing(opts...), streamtest.RestoreWatermarks())
			for round := range 120 {
				watermark := m.watermark + 1 + r.Int64N([]int64{10, life, 3 * life}[r.IntN(3)])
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
						e.Do, e.N = setTimer, e.At+r.Int64N(life)
					case 1:
						e.At = watermark - r.Int64N(min(2*life, watermark))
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
