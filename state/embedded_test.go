//go:build long

package state

import (
	"encoding/json"
	"flag"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// lossyGolden was written by this file's TestWriteLossyGolden in a checkout of
// ef2a1bd, whose default codec stored only the embedded field of these types.
const lossyGolden = "testdata/lossy-ef2a1bd.json"

var writeLossy = flag.Bool("write-lossy", false, "write "+lossyGolden+"; only in a checkout of that commit")

type (
	Grade int

	measured struct {
		time.Time
		N int
	}
	history struct {
		All  []measured
		Name string
	}
	// indexed was stored as JSON.
	indexed struct{ ByID map[int]measured }
	graded  struct {
		Grade
		N int
	}
)

func (g Grade) MarshalText() ([]byte, error)  { return []byte{'A' + byte(g)}, nil }
func (g *Grade) UnmarshalText(b []byte) error { *g = Grade(b[0] - 'A'); return nil }

func measuredAt(second int64, n int) measured { return measured{time.Unix(second, 0).UTC(), n} }

// embedding has a state of each kind whose type embeds a marshaler.
type embedding struct {
	value     Value[measured]
	nested    Value[history]
	asJSON    Value[indexed]
	list      List[measured]
	byGrade   Map[graded, measured]
	counts    Map[graded, int64]
	top       Aggregating[measured, []byte, []measured]
	joined    Aggregating[history, []byte, history]
	buffer    OperatorList[history]
	broadcast Broadcast[graded, measured]
}

func declareEmbedding(r *Registry) *embedding {
	one, _ := codec.For[measured]() // ValueIn reports the same errors.
	many, _ := codec.For[history]()
	return &embedding{
		ValueIn[measured](r, "value"), ValueIn[history](r, "nested"), ValueIn[indexed](r, "json"), ListIn[measured](r, "list"),
		MapIn[graded, measured](r, "map", TTL(time.Hour)), MapIn[graded, int64](r, "counts"),
		AggregatingIn(r, "top", agg.TopN(2, func(m measured) float64 { return float64(m.Unix()) }, one)),
		AggregatingIn(r, "joined", agg.ReduceEncoded(func(a, b history) history { return history{append(a.All, b.All...), b.Name} }, many)),
		OperatorListIn[history](r, "buffer"), BroadcastIn[graded, measured](r, "broadcast"),
	}
}

// add puts m into every state.
func (e *embedding) add(t *testing.T, s *store, m measured) {
	s.reg.core().AllowBroadcast(true)
	h, key := history{[]measured{m}, "h"}, graded{1, m.N}
	ok(t, e.value.Set(m))
	ok(t, e.nested.Set(h))
	ok(t, e.asJSON.Set(indexed{map[int]measured{1: m}}))
	ok(t, e.list.Add(m))
	ok(t, e.byGrade.Put(key, m))
	ok(t, e.counts.Put(key, 1))
	ok(t, e.top.Add(m))
	ok(t, e.joined.Add(h))
	e.buffer.Add(h)
	ok(t, e.broadcast.Put(key, m))
}

// expect checks that the states hold the values, which were added in this order.
func (e *embedding) expect(t *testing.T, all ...measured) {
	t.Helper()
	last := all[len(all)-1]
	byGrade, counts := map[graded]measured{}, map[graded]int64{}
	var buffer []history
	var top []measured
	for _, m := range all {
		byGrade[graded{1, m.N}], counts[graded{1, m.N}] = m, 1
		buffer, top = append(buffer, history{[]measured{m}, "h"}), append([]measured{m}, top...)
	}
	got := func(v any, err error) any { ok(t, err); return v }
	result := func(v any, _ bool, err error) any { ok(t, err); return v }
	equals(t, "value", got(e.value.Get()), last)
	equals(t, "nested", got(e.nested.Get()), history{[]measured{last}, "h"})
	equals(t, "json", got(e.asJSON.Get()), indexed{map[int]measured{1: last}})
	equals(t, "list", got(e.list.Get()), all)
	equals(t, "map", maps.Collect(e.byGrade.All()), byGrade)
	equals(t, "counts", maps.Collect(e.counts.All()), counts)
	equals(t, "top", result(e.top.Get()), top)
	equals(t, "joined", result(e.joined.Get()), history{all, "h"})
	equals(t, "buffer", e.buffer.Get(), buffer)
	equals(t, "broadcast", maps.Collect(e.broadcast.All()), byGrade)
}

// savedStates is a snapshot of a store in the format of the golden file.
type savedStates struct {
	States []snapshot.State
	Values []map[string][]byte
	Lists  []snapshot.ListState
	// Items holds the items of Lists.
	Items [][][]byte
}

func saveStates(t *testing.T, s *store) savedStates {
	keyed := s.snapshot(t)
	lists, err := s.reg.core().SnapshotLists()
	ok(t, err)
	saved := savedStates{States: keyed.states, Values: keyed.values, Lists: lists}
	for i := range lists {
		saved.Items, lists[i].Items = append(saved.Items, lists[i].Items), nil
	}
	return saved
}

func (saved savedStates) restore(t *testing.T) (*store, *embedding) {
	s, e := newStore(t, 1, declareEmbedding)
	s.load(t, &stored{saved.States, saved.Values})
	for i := range saved.Lists {
		saved.Lists[i].Items = saved.Items[i]
	}
	ok(t, s.reg.core().RestoreLists(saved.Lists))
	s.seek(0)
	return s, e
}

func readLossyGolden(t *testing.T) (saved savedStates) {
	data, err := os.ReadFile(lossyGolden)
	ok(t, err)
	ok(t, json.Unmarshal(data, &saved))
	return saved
}

func TestWriteLossyGolden(t *testing.T) {
	if !*writeLossy {
		t.Skip("needs -write-lossy")
	}
	s, e := newStore(t, 1, declareEmbedding)
	s.seek(0)
	e.add(t, s, measuredAt(5, 42))
	saved := saveStates(t, s)
	equals(t, "format of the lossy codec", saved.States[0].Format.ID, "text")
	data, err := json.MarshalIndent(saved, "", " ")
	ok(t, err)
	ok(t, os.WriteFile(lossyGolden, append(data, '\n'), 0o644))
}

func TestGoldenLossyStateOpensAndThenKeepsEveryField(t *testing.T) {
	t.Parallel()
	saved := readLossyGolden(t)
	s, e := saved.restore(t)
	e.expect(t, measuredAt(5, 0))
	notes := strings.Join(cell.Notes("op", s.reg.core().Fields(), saved.States), "\n")
	if !strings.Contains(notes, `state "value": an earlier release stored only a part`) {
		t.Errorf("the notes do not mention the lost fields: %q", notes)
	}
	e.add(t, s, measuredAt(6, 43))
	_, e = saveStates(t, s).restore(t)
	e.expect(t, measuredAt(5, 0), measuredAt(6, 43))
}

// The lossy format of the old type identifies it, so its migration is not skipped.
func TestGoldenLossyStateIsMigrated(t *testing.T) {
	t.Parallel()
	type renamed struct {
		All   []measured
		Title string
	}
	saved := readLossyGolden(t)
	s, v := newStore(t, 1, func(r *Registry) Value[renamed] {
		return ValueIn[renamed](r, "nested", Migrate(func(h history) (renamed, error) { return renamed{h.All, h.Name}, nil }))
	})
	s.load(t, &stored{saved.States[1:2], saved.Values})
	s.seek(0)
	got, err := v.Get()
	ok(t, err)
	equals(t, "migrated value", got, renamed{[]measured{measuredAt(5, 0)}, "h"})
}

// Both types have the same lossy format, but only the old one can have stored it.
func TestGoldenLossyStateIsMigratedToATypeThatEmbedsTheSameMarshaler(t *testing.T) {
	t.Parallel()
	type labeled struct {
		time.Time
		Label string
	}
	saved := readLossyGolden(t)
	s, v := newStore(t, 1, func(r *Registry) Value[labeled] {
		return ValueIn[labeled](r, "value", Migrate(func(m measured) (labeled, error) { return labeled{m.Time, "migrated"}, nil }))
	})
	s.load(t, &stored{saved.States[:1], saved.Values})
	s.seek(0)
	got, err := v.Get()
	ok(t, err)
	equals(t, "migrated value", got, labeled{measuredAt(5, 0).Time, "migrated"})
}
