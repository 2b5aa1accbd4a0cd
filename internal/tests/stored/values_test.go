//go:build long

package stored

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/encoding/wire"
	"github.com/weirstream/weir/internal/state/accformat"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

// returned is a value that has come out of a place, which is an operator or a state.
type returned struct {
	Place string
	Value any
}

// previous emits the previous record from each kind of state, and stores the new one.
type previous[T any] struct {
	value    state.Value[T]
	list     state.List[T]
	entries  state.Map[int, T]
	operator state.OperatorList[T]
}

func newPrevious[T any](r *state.Registry) *previous[T] {
	return &previous[T]{state.ValueIn[T](r, "value"), state.ListIn[T](r, "list"), state.MapIn[int, T](r, "map"), state.OperatorListIn[T](r, "operator")}
}

func (p *previous[T]) Process(c *stream.Ctx[int, returned], v T) error {
	old, found, err := p.value.Lookup()
	if found {
		c.Emit(returned{"value", old})
	}
	for old := range p.list.All() {
		c.Emit(returned{"list", old})
	}
	for old := range p.entries.Values() {
		c.Emit(returned{"map", old})
	}
	for _, old := range p.operator.Get() {
		c.Emit(returned{"operator", old})
	}
	p.operator.Update([]T{v})
	return errors.Join(err, p.list.Err(), p.entries.Err(), p.value.Set(v), p.list.Clear(), p.list.Add(v), p.entries.Put(0, v))
}

var valuePlaces = []string{"value", "list", "map", "operator", "window", "join", "pattern", "table", "top", "collect", "reduce", "wire"}

// everyPlace returns each record from each place, once the record of the next second has arrived.
func everyPlace[T any](in stream.Stream[T]) stream.Stream[returned] {
	keyed, second := stream.KeyBy(in, func(T) int { return 0 }), window.Tumbling(time.Second)
	aggregate := func(place string, a agg.Aggregator[T, []byte, []T]) stream.Stream[returned] {
		return stream.Aggregate(keyed, place, second, a, func(_ int, _ window.Span, all []T) returned { return returned{place, all[0]} })
	}
	return stream.Union(
		stream.Process(keyed, "states", newPrevious[T]),
		stream.Apply(keyed, "window", second, func(_ int, _ window.Span, all []T, emit func(returned)) error {
			emit(returned{"window", all[0]})
			return nil
		}),
		stream.IntervalJoin(stream.Connect(keyed, keyed), "join", time.Second, time.Second, func(a, _ T) returned { return returned{"join", a} }),
		stream.Match(keyed, "pattern", pattern.Begin("a", pattern.Any[T]).Next("b", pattern.Any[T]).Within(2*time.Second),
			func(_ int, m pattern.Match[T]) returned { return returned{"pattern", m.First("a")} }),
		stream.FlatMap(table.Changes(table.Latest(keyed, "table"), "changes"), func(c table.Change[int, T], emit func(returned)) {
			if c.Old != nil {
				emit(returned{"table", *c.Old})
			}
		}),
		aggregate("top", agg.Top(1, func(T) int { return 0 })),
		aggregate("collect", agg.Collect(func(v T) T { return v })),
		stream.Aggregate(keyed, "reduce", second, agg.Reduce(func(a, _ T) T { return a }), func(_ int, _ window.Span, v T) returned { return returned{"reduce", v} }))
}

func throughWire[T any](v T) (out T) {
	c := must(wire.Compile(reflect.TypeFor[T](), nil))
	must(c.Decode(must(c.Append(nil, unsafe.Pointer(&v), 1)), unsafe.Pointer(&out), 1))
	return out
}

// checkValues sends random values of T through every place, with restores into both backends. outsideTables is
// what the manual allows state other than tables to lose of this type.
func checkValues[T any](outsideTables tolerance) func(*testing.T) {
	return func(t *testing.T) {
		t.Parallel()
		random := rand.New(rand.NewPCG(61, 1))
		h := streamtest.New(t, everyPlace[T])
		var last T
		for i := range int64(60) {
			var v T
			fill(random, reflect.ValueOf(&v).Elem(), 0)
			h.PushAt(time.Unix(i, 0), v)
			h.Watermark(time.Unix(i, 5e8))
			if i > 0 {
				checkReturned(t, append(h.Take(), returned{"wire", throughWire(last)}), last, outsideTables)
			}
			if i%6 == 5 {
				h = h.Restore(h.Snapshot(), streamtest.Backend([]stream.StateBackend{stream.Heap, stream.LSM}[random.IntN(2)]))
			}
			last = v
		}
	}
}

func checkReturned(t *testing.T, all []returned, given any, outsideTables tolerance) {
	t.Helper()
	byPlace := map[string]any{}
	for _, r := range all {
		byPlace[r.Place] = r.Value
	}
	for _, place := range valuePlaces {
		allowed := outsideTables
		if place == "table" || place == "reduce" || place == "wire" {
			allowed = tolerance{}
		}
		if got, want := allowed.describe(reflect.ValueOf(byPlace[place])), allowed.describe(reflect.ValueOf(given)); got != want {
			t.Fatalf("the place %q has changed a value:\n got %s\nwant %s", place, got, want)
		}
	}
}

func TestValuesComeOutOfStateAsTheyWentIn(t *testing.T) {
	t.Run("default Avro", checkValues[ordinaryValue](tolerance{nilAsEmpty: true, zoneAsOffset: true}))
	t.Run("in place of Avro", checkValues[oneWayValue](tolerance{nilAsEmpty: true}))
	t.Run("in place of JSON", checkValues[nestedValue](tolerance{}))
	t.Run("without a default", checkValues[unusualValue](tolerance{}))
	t.Run("with messages", checkValues[messageValue](tolerance{}))
}

func TestTheBuildNamesHiddenFields(t *testing.T) {
	for want, store := range map[string]func(stream.Keyed[int, nestedValue]){
		`"rows": the hidden field stored.nestedValue.Tenant is stored`: func(keyed stream.Keyed[int, nestedValue]) {
			table.Changes(table.Latest(keyed, "rows"), "changes")
		},
		`"top": the hidden field stored.nestedValue.Tenant is stored`: func(keyed stream.Keyed[int, nestedValue]) {
			stream.Aggregate(keyed, "top", window.Tumbling(time.Second), agg.Top(1, func(nestedValue) int { return 0 }),
				func(int, window.Span, []nestedValue) returned { return returned{} })
		},
		`"rows": stored.nestedValue has a JSON codec, but stored.cents`: func(keyed stream.Keyed[int, nestedValue]) {
			table.Latest(keyed, "rows", stream.RecordCodec(codec.JSON[nestedValue]()))
		},
	} {
		j := stream.NewJob("hidden")
		in := streamtest.NewSource[nestedValue](t).Stream(j, "in")
		stream.Print(in, "")
		store(stream.KeyBy(in, func(nestedValue) int { return 0 }))
		g := must(j.Build())
		got := strings.Join(append(g.Warnings(), g.HiddenFields()...), "\n")
		_, text, _ := strings.Cut(want, ": ")
		if !strings.Contains(got, want) || strings.Count(got, text) != 1 {
			t.Errorf("want one warning with %s, got:\n%s", want, got)
		}
	}
}

// paymentKey needs a codec as the key of a map, because it has an enumeration.
type paymentKey struct {
	Card  maskedCard
	Level slog.Level
}

type distinctKeys struct{ seen state.Map[paymentKey, bool] }

func (d *distinctKeys) Process(c *stream.Ctx[int, string], card maskedCard) error {
	err := d.seen.Put(paymentKey{Card: card}, true)
	c.Emit(fmt.Sprint(slices.Collect(d.seen.Keys())))
	return err
}

func TestMapKeysIgnoreOneWayMethods(t *testing.T) {
	start := func(from []streamtest.Option, opts ...state.Option) *streamtest.Harness[maskedCard, string] {
		return streamtest.Process(t, func(maskedCard) int { return 0 }, func(r *state.Registry) *distinctKeys {
			return &distinctKeys{state.MapIn[paymentKey, bool](r, "seen", opts...)}
		}, from...)
	}
	h := start(nil, state.KeyCodec(must(codec.For[paymentKey]())))
	h.Push("a")
	h = start([]streamtest.Option{streamtest.From(h.Snapshot())})
	h.Push("b", "c")
	h.Expect("[{b INFO} {**** INFO}]", "[{b INFO} {c INFO} {**** INFO}]")
}

// ownKind hides its aggregator's accumulators from a restore.
type ownKind struct {
	agg.Aggregator[nestedValue, []byte, []nestedValue]
}

func (ownKind) Kind() string { return "own" }

func TestAWrappedAggregatorReadsRecordsThatAreStillJSON(t *testing.T) {
	old := nestedValue{Amounts: []cents{1999}}
	members := schema.JSONMembers("json", reflect.TypeOf(old))
	a := ownKind{agg.Collect(func(v nestedValue) nestedValue { return v })}
	conv := must(accschema.Convert(a, accschema.Schema{Kind: "own", Wraps: []accschema.Schema{{Kind: "collect", Records: codec.JSON[nestedValue]().Format(), Members: members}}}))
	acc := accformat.EndValue(must(codec.JSON[nestedValue]().Append(nil, old)), 0)
	must(0, a.Add(&acc, nestedValue{Tenant: "north"}))
	got, _ := a.Result(&acc)
	if conv.Notes != nil || len(got) != 2 || got[0].Amounts[0] != 1999 || got[1].Tenant != "north" {
		t.Errorf("got %+v with the notes %v", got, conv.Notes)
	}
}
