//go:build long

package state

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/cell"
)

// evolve stores values as Old in every kind of state that has values, restores
// them as New, and compares.
func evolve[Old, New any](t *testing.T, was []Old, is []New, opts ...Option) {
	t.Helper()
	for _, ttl := range [][2]bool{{false, false}, {true, true}, {false, true}, {true, false}} {
		evolveKeyed(t, was, is, ttl[0], ttl[1], opts)
	}
	evolveOperatorState(t, was, is, opts)
}

// every holds one state of each kind, all with the same value type.
type every[T any] struct {
	value Value[T]
	list  List[T]
	m     Map[string, T]
	word  Map[int64, T]
	last  Reducing[T]
}

func declareEvery[T any](ttl bool, opts []Option) func(*Registry) *every[T] {
	if ttl {
		opts = append(opts[:len(opts):len(opts)], TTL(time.Hour))
	}
	return func(r *Registry) *every[T] {
		return &every[T]{
			ValueIn[T](r, "value", opts...), ListIn[T](r, "list", opts...), MapIn[string, T](r, "map", opts...), MapIn[int64, T](r, "word", opts...),
			ReducingIn(r, "last", func(_, b T) T { return b }, opts...),
		}
	}
}

func evolveKeyed[Old, New any](t *testing.T, was []Old, is []New, timedThen, timedNow bool, opts []Option) {
	t.Helper()
	s, old := newStore(t, 1, declareEvery[Old](timedThen, nil))
	s.seek(0)
	for i, v := range was {
		ok(t, old.value.Set(v))
		ok(t, old.list.Add(v))
		ok(t, old.m.Put(fmt.Sprint(i), v))
		ok(t, old.word.Put(int64(i), v))
		ok(t, old.last.Add(v))
	}
	stored := s.snapshot(t)
	s, now := newStore(t, 1, declareEvery[New](timedNow, opts))
	s.load(t, stored)
	s.seek(0)
	last := is[len(is)-1]
	got, err := now.value.Get()
	ok(t, err)
	equals(t, "value", got, last)
	all, err := now.list.Get()
	ok(t, err)
	equals(t, "list", all, is)
	for i := range is {
		got, have, err := now.m.Get(fmt.Sprint(i))
		ok(t, err)
		equals(t, "map", got, is[i])
		got, haveWord, err := now.word.Get(int64(i))
		ok(t, err)
		equals(t, "map with short keys", got, is[i])
		equals(t, "entries", have && haveWord, true)
	}
	got, err = now.last.Get()
	ok(t, err)
	equals(t, "reducing", got, last)
}

func evolveOperatorState[Old, New any](t *testing.T, was []Old, is []New, opts []Option) {
	t.Helper()
	old, now := NewRegistry("op"), NewRegistry("op")
	oldList, oldUnion := OperatorListIn[Old](old, "list"), UnionListIn[Old](old, "union")
	oldList.Update(was)
	oldUnion.Update(was)
	m := BroadcastIn[string, Old](old, "broadcast")
	old.core().AllowBroadcast(true)
	for i, v := range was {
		ok(t, m.Put(fmt.Sprint(i), v))
	}
	lists, err := old.core().SnapshotLists()
	ok(t, err)
	list := OperatorListIn[New](now, "list", opts...)
	union := UnionListIn[New](now, "union", opts...)
	entries := BroadcastIn[string, New](now, "broadcast", opts...)
	ok(t, now.Err())
	ok(t, now.core().RestoreLists(lists))
	equals(t, "operator list", list.Get(), is)
	equals(t, "union list", union.Get(), is)
	for i := range is {
		got, _, err := entries.Get(fmt.Sprint(i))
		ok(t, err)
		equals(t, "broadcast state", got, is[i])
	}
}

type inner struct {
	X int8
	Y []int32
}

// plainV1 to plainV3 have no pointers and are stored in their memory layout. The other types are
// encoded.
type (
	plainV1 struct {
		N    int32
		Gone bool
		Sum  float32
		At   [2]int16
	}
	plainV2 struct {
		At    [2]int64
		Total float64 `avro:"Total,alias=Sum"`
		New   uint16
		N     int64
	}
	codedV1 struct {
		N    int32
		Name string
		Sum  float32
		In   inner
		By   map[string]inner
		Gone []string
	}
	codedV2 struct {
		By    map[string]*innerV2
		In    innerV2
		Extra string `avro:"Extra,default=none"`
		Full  string `avro:"Full,alias=[Label,Name]"`
		N     *int64
		Sum   float64
	}
	innerV2 struct {
		Y []int64
		X int16
		Z *string
	}
)

type Base struct{ X, Y int64 }

// Avro treats the fields of an embedded struct as fields of the outer struct.
func TestEvolutionOfEmbeddedStructs(t *testing.T) {
	type plain struct {
		Base
		N int64
	}
	type coded struct {
		Base
		S string
		N int64
	}
	evolveKeyed(t, []plain{{Base{1, 2}, 3}}, []coded{{Base{1, 2}, "", 3}}, false, false, nil)
	evolveKeyed(t, []coded{{Base{1, 2}, "s", 3}}, []plain{{Base{1, 2}, 3}}, false, false, nil)
}

func refuse[Old, New any](t *testing.T, words ...string) {
	t.Helper()
	old, now := NewRegistry("op"), NewRegistry("op")
	ValueIn[Old](old, "value")
	ListIn[Old](old, "list")
	MapIn[string, Old](old, "map")
	OperatorListIn[Old](old, "elements")
	BroadcastIn[string, Old](old, "broadcast")
	ValueIn[New](now, "value")
	ListIn[New](now, "list")
	MapIn[string, New](now, "map")
	OperatorListIn[New](now, "elements")
	BroadcastIn[string, New](now, "broadcast")
	lists, err := old.core().SnapshotLists()
	ok(t, err)
	err = now.core().Check(old.core().KeyedStates())
	if !errors.Is(err, ErrIncompatible) {
		t.Errorf("%v is not ErrIncompatible", err)
	}
	wants(t, err, append(words, `state "value"`, `state "list"`, `state "map"`, "state.Migrate")...)
	err = now.core().CheckLists(lists)
	if !errors.Is(err, ErrIncompatible) {
		t.Errorf("%v is not ErrIncompatible", err)
	}
	wants(t, err, append(words, `state "elements"`, `state "broadcast"`)...)
}

type (
	accountV1 struct{ Euros float64 }
	accountV2 struct {
		Cents    int64
		Currency string
	}
	accountV3 struct {
		Cents    int64
		Currency [3]byte
	}
)

func v1to2(v accountV1) (accountV2, error) { return accountV2{int64(v.Euros * 100), "EUR"}, nil }

func v2to3(v accountV2) (accountV3, error) {
	if len(v.Currency) != 3 {
		return accountV3{}, fmt.Errorf("%q is no currency", v.Currency)
	}
	return accountV3{v.Cents, [3]byte([]byte(v.Currency))}, nil
}

// A migration is refused if it does not lead to the type of the state.
func TestMigrateToTheWrongType(t *testing.T) {
	r := NewRegistry("op")
	ValueIn[int64](r, "a", Migrate(v1to2))
	ValueIn[accountV2](r, "b", Migrate(v1to2), Migrate(v1to2))
	ListIn[accountV3](r, "c", Migrate(func(v accountV3) (accountV3, error) { return v, nil }))
	MapIn[string, accountV3](r, "d", Migrate[accountV2, accountV3](nil))
	OperatorListIn[int](r, "e", Migrate(v1to2))
	there := func(v accountV1) (accountV2, error) { return accountV2{}, nil }
	back := func(v accountV2) (accountV1, error) { return accountV1{}, nil }
	ValueIn[string](r, "f", Migrate(there), Migrate(back))
	wants(t, r.Err(), `state "a": a migration returns state.accountV2, but the state holds int64`, `state "b": two migrations`, `state "c"`, "a type of its own",
		`state "d": the function given to Migrate is nil`, `state "e": a migration returns state.accountV2, but the state holds int`, `state "f"`, "form a cycle")
}

func TestMigrateFails(t *testing.T) {
	s, old := newStore(t, 1, declareEvery[accountV2](false, nil))
	s.seek(0)
	ok(t, old.value.Set(accountV2{1, "?"}))
	stored := s.snapshot(t)
	s, _ = newStore(t, 1, declareEvery[accountV3](false, []Option{Migrate(v2to3)}))
	ok(t, s.reg.core().Check(stored.states))
	conv, err := s.reg.core().Fields()[0].Conversion(stored.states[0])
	ok(t, err)
	_, err = conv.Append(nil, stored.values[0]["value"])
	wants(t, err, "migrate state.accountV2 to state.accountV3", `"?" is no currency`)
}

// A field added to an accumulator starts with the value that it has in an empty accumulator.
func TestEvolutionOfAccumulators(t *testing.T) {
	s, old := newStore(t, 1, func(r *Registry) Aggregating[int64, accV1, int64] {
		return AggregatingIn(r, "a", extremes1{})
	})
	s.seek(0)
	ok(t, old.Add(5))
	ok(t, old.Add(9))
	stored := s.snapshot(t)
	s, now := newStore(t, 1, func(r *Registry) Aggregating[int64, accV2, string] {
		return AggregatingIn(r, "a", extremes2{})
	})
	s.load(t, stored)
	s.seek(0)
	ok(t, now.Add(7))
	got, _, err := now.Get()
	ok(t, err)
	equals(t, "result", got, "5 to 9, last 7")

	// A different aggregate needs a migration.
	r := NewRegistry("op")
	AggregatingIn(r, "a", lastFlat{})
	wants(t, r.core().Check(stored.states), "an accumulator cannot be restored into a different aggregator", "state.Migrate")
	s, flat := newStore(t, 1, func(r *Registry) Aggregating[int64, accV3, string] {
		return AggregatingIn(r, "a", extremes3{}, Migrate(func(v accV1) (accV3, error) { return accV3(v), nil }))
	})
	s.load(t, stored)
	s.seek(0)
	got, _, err = flat.Get()
	ok(t, err)
	equals(t, "result", got, "5")
}

type (
	accV1 struct{ Min int32 }
	accV2 struct {
		Max int64
		Min int64
		// Last does not exist in the old accumulator.
		Last int64
	}
	accV3 struct{ Min int32 }
)

// extremes1 keeps the least value; extremes2 the greatest, too.
type extremes1 struct{}

func (extremes1) Kind() string                  { return "extremes" }
func (extremes1) Init(a *accV1)                 { a.Min = 1 << 30 }
func (extremes1) Add(a *accV1, v int64) error   { a.Min = min(a.Min, int32(v)); return nil }
func (extremes1) Merge(a, b *accV1) error       { a.Min = min(a.Min, b.Min); return nil }
func (extremes1) Result(a *accV1) (int64, bool) { return int64(a.Min), true }

type extremes2 struct{}

func (extremes2) Kind() string  { return "extremes" }
func (extremes2) Init(a *accV2) { *a = accV2{Max: 9, Min: 1 << 30} }
func (extremes2) Add(a *accV2, v int64) error {
	a.Min = min(a.Min, v)
	a.Max = max(a.Max, v)
	a.Last = v
	return nil
}
func (extremes2) Merge(a, b *accV2) error { return nil }
func (extremes2) Result(a *accV2) (string, bool) {
	return fmt.Sprintf("%d to %d, last %d", a.Min, a.Max, a.Last), true
}

type extremes3 struct{}

func (extremes3) Kind() string                   { return "another" }
func (extremes3) Init(a *accV3)                  {}
func (extremes3) Add(a *accV3, v int64) error    { return nil }
func (extremes3) Merge(a, b *accV3) error        { return nil }
func (extremes3) Result(a *accV3) (string, bool) { return fmt.Sprint(a.Min), true }

func TestTimeWithItsOwnCodecReturnsInUTC(t *testing.T) {
	at := time.Unix(1_700_000_000, 5)
	evolve(t, []time.Time{at.In(time.FixedZone("JST", 9*60*60))}, []time.Time{at.UTC()}, Codec(codec.Time()))
}

// Formats that differ only in names have the same bytes.
func TestEvolutionOfNamesAlone(t *testing.T) {
	type v1 struct {
		A int64
		S string
	}
	type v2 struct {
		B int64 `avro:"B,alias=A"`
		S string
	}
	old, now := NewRegistry("op"), NewRegistry("op")
	ValueIn[v1](old, "s")
	ValueIn[v2](now, "s")
	conv, err := now.core().Fields()[0].Conversion(old.core().KeyedStates()[0])
	ok(t, err)
	equals(t, "same", conv.Same(), true)
}

func TestNotes(t *testing.T) {
	old, now := NewRegistry("op"), NewRegistry("op")
	type v1 struct{ Number, Old int64 }
	type v2 struct{ NUMBER, Old int64 }
	ValueIn[v1](old, "s")
	ValueIn[v2](now, "s")
	equals(t, "notes", cell.Notes("op", now.core().Fields(), old.core().KeyedStates()), []string{
		`operator "op": state "s": field NUMBER is new`,
		`operator "op": state "s": field Number is dropped, and another is new; if it was renamed, give the new field the tag ` + "`avro:\"NUMBER,alias=Number\"`",
	})
}
