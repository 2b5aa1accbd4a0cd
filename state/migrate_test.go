//go:build long

package state

import (
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
)

type (
	priceV1 struct {
		Name  string
		Euros float64
	}
	price struct {
		Name  string
		Cents int64
	}
)

func fromEuros(v priceV1) (price, error) { return price{v.Name, int64(v.Euros * 100)}, nil }

// If the evolution rules could also produce the new type by dropping a field, the stored value is
// read as the most similar type, regardless of type names.
func TestMigrateFromTheNearestType(t *testing.T) {
	want := []price{{"a", 150}}
	c, err := codec.Migrate(nil, nil, fromEuros)
	ok(t, err)
	for _, option := range []Option{Migrate(fromEuros), Codec(c)} {
		type price priceV1 // the old type had the name of the new one
		evolve(t, []price{{"a", 1.5}}, want, option)
		type beforeNew struct {
			Name, Gone string
			Cents      int32
		}
		evolve(t, []beforeNew{{"a", "x", 150}}, want, option)
	}
}

// Operator state stores structs of numbers by another encoding than keyed state.
func TestMigrateOnlyOldState(t *testing.T) {
	type (
		v1 struct{ ID, N int32 }
		v2 struct{ ID, N int64 }
		v3 struct{ ID, N, Scale int64 }

		wasV1 v1
		wasV2 v2
		wasV3 v3
	)
	chain := []Option{
		Migrate(func(v v1) (v2, error) { return v2{int64(v.ID), 10 * int64(v.N)}, nil }),
		Migrate(func(v v2) (v3, error) { return v3{v.ID, 10 * v.N, 100}, nil }),
	}
	want := []v3{{1, 700, 100}}
	evolve(t, []wasV1{{1, 7}}, want, chain...)
	evolve(t, []wasV2{{1, 70}}, want, chain...)
	evolve(t, []wasV3{{1, 700, 100}}, want, chain...)
}

func zeroOf[Old, New any](Old) (v New, err error) { return v, nil }

// The new type keeps evolving while the migration is still declared.
func TestMigrateIsNotRepeated(t *testing.T) {
	type (
		longer struct {
			Name           string
			Cents, A, B, C int64
		}
		legacy struct {
			Name, Legacy string
			Cents        int64
		}
		shorter struct{ Cents int64 }
	)
	evolve(t, []price{{"a", 150}}, []longer{{Name: "a", Cents: 150}}, Migrate(zeroOf[priceV1, longer]))
	wantAmbiguous[legacy, longer](t)
	wantAmbiguous[shorter, longer](t)
	wantAmbiguous[legacy, shorter](t)
	wantAmbiguous[priceV1, shorter](t)
}

// An old type that can merely read the stored value is not assumed to be the type that stored it.
func TestMigrateOnlyFromJustTheStoredFields(t *testing.T) {
	type (
		bare    struct{ Name string }
		evolved struct {
			Name  string
			Cents *int64
			More  int64
		}
		mistyped struct{ Name, Cents string }
		longer   struct {
			Name        string
			Cents, More int64
		}
	)
	wantAmbiguous[bare, evolved](t)
	wantAmbiguous[bare, mistyped](t)
	wantAmbiguous[longer, mistyped](t)
	// The same holds for the new type, if it drops the field that the migration converts.
	wantAmbiguous[evolved, bare](t)
	wantAmbiguous[mistyped, bare](t)
}

func TestMigrateFromJSON(t *testing.T) {
	old := codec.JSON[priceV1]()
	s, _ := newStore(t, 1, declareEvery[priceV1](false, []Option{Codec(old)}))
	check := func(option Option) error {
		r := NewRegistry("op")
		declareEvery[price](false, []Option{option})(r)
		return r.core().Check(s.snapshot(t).states)
	}
	c, err := codec.Migrate(nil, nil, fromEuros)
	ok(t, err)
	wants(t, check(Codec(c)), "codec.JSON of the old type")
	wants(t, check(Migrate(fromEuros)), "codec.JSON of the old type")
	ok(t, check(Migrate(fromEuros, old)))
}

// A change of aggregate does not reveal the type of the stored accumulators.
func TestMigrateAccumulatorsOnlyOfTheOldType(t *testing.T) {
	type (
		euros struct{ N, Euros int64 }
		cents struct{ N, Cents int64 }
		dimes cents
		mills cents
	)
	f, err := cell.AccumulatorRepresentation(anycodec.TypeOf[cents]())
	ok(t, err)
	_, _, err = convertAccumulators[cents](f.Place.Format, false, Migrate(zeroOf[euros, cents]))
	wants(t, err, "cannot be restored into a different aggregator")
	_, _, err = convertAccumulators[mills](f.Place.Format, false, Migrate(zeroOf[dimes, cents]), Migrate(zeroOf[cents, mills]))
	wants(t, err, "have the same stored format")
	_, _, err = convertAccumulators[mills](f.Place.Format, false, Migrate(zeroOf[euros, cents]), Migrate(zeroOf[cents, mills]))
	ok(t, err)
}

func convertAccumulators[Acc any](stored codec.Format, same bool, opts ...Option) (int, entry.Conversion, error) {
	return cell.AccumulatorConversion(anycodec.TypeOf[Acc](), stored, same, nil, collect(opts))
}

// An accumulator stores enumerations by number, whereas a value stores them by name.
func TestMigrateAccumulatorsWithNames(t *testing.T) {
	type (
		v1 struct{ Worst level }
		v2 struct {
			Worst level
			Twice int64
		}
	)
	f, err := cell.AccumulatorRepresentation(anycodec.TypeOf[v1]())
	ok(t, err)
	twice := Migrate(func(v v1) (v2, error) { return v2{v.Worst, 2 * int64(v.Worst)}, nil })
	for _, same := range []bool{true, false} {
		_, conv, err := convertAccumulators[v2](f.Place.Format, same, twice)
		ok(t, err)
		got, err := conv.Append(nil, []byte{0: 3, 7: 0})
		ok(t, err)
		equals(t, "accumulator", got, []byte{0: 3, 8: 6, 15: 0})
	}

	s, _ := newStore(t, 1, func(r *Registry) any { return AggregatingIn(r, "a", highest{}) })
	r := NewRegistry("op")
	AggregatingIn(r, "a", extremes3{}, Migrate(zeroOf[level, accV3]))
	ok(t, r.core().Check(s.snapshot(t).states))
}

// wantAmbiguous checks that a stored price is refused.
func wantAmbiguous[Old, New any](t *testing.T) {
	t.Helper()
	s, _ := newStore(t, 1, declareEvery[price](false, nil))
	c, err := codec.Migrate(nil, nil, zeroOf[Old, New])
	ok(t, err)
	for _, option := range []Option{Migrate(zeroOf[Old, New]), Codec(c)} {
		r := NewRegistry("op")
		declareEvery[New](false, []Option{option})(r)
		wants(t, r.core().Check(s.snapshot(t).states), "a guess could skip or repeat a migration")
	}
}

func TestMigrateContinuesFromACodecThatMigrates(t *testing.T) {
	type micros struct {
		Name   string
		Micros int64
	}
	c, err := codec.Migrate(nil, nil, fromEuros)
	ok(t, err)
	evolve(t, []priceV1{{"a", 1.5}}, []micros{{"a", 1_500_000}}, Migrate(func(v price) (micros, error) { return micros{v.Name, v.Cents * 10_000}, nil }, c))
}

// A migration that would never be called is refused.
func TestMigrateBetweenTypesWithTheSameFormat(t *testing.T) {
	type (
		euros  int64
		cents  int64
		gross  price
		narrow struct{ N int8 }
		wide   struct{ N int16 }
	)
	for name, declare := range map[string]func(*Registry){
		"numbers": func(r *Registry) { ValueIn[cents](r, "s", Migrate(zeroOf[euros, cents])) },
		"structs": func(r *Registry) { ListIn[gross](r, "s", Migrate(zeroOf[price, gross])) },
		"JSON": func(r *Registry) {
			MapIn[int, price](r, "s", Codec(codec.JSON[price]()), Migrate(zeroOf[priceV1, price], codec.JSON[priceV1]()))
		},
		"chain": func(r *Registry) {
			ValueIn[price](r, "s", Migrate(zeroOf[euros, cents]), Migrate(zeroOf[cents, price]))
		},
		"Avro": func(r *Registry) { OperatorListIn[wide](r, "s", Migrate(zeroOf[narrow, wide])) },
	} {
		t.Run(name, func(t *testing.T) {
			r := NewRegistry("op")
			declare(r)
			wants(t, r.Err(), `state "s"`, "both stored as", "rename a field")
		})
	}
	_, err := codec.Migrate(nil, nil, zeroOf[price, gross])
	wants(t, err, "both stored as")
}

// The types are JSON for codec.For, but state can tell them apart.
func TestMigrateBetweenJSONTypes(t *testing.T) {
	migrate := Migrate(func(v map[int]priceV1) (map[int]price, error) {
		p, err := fromEuros(v[1])
		return map[int]price{1: p}, err
	})
	want := []map[int]price{{1: {"a", 150}}}
	evolve(t, []map[int]priceV1{{1: {"a", 1.5}}}, want, migrate)
	evolve(t, want, want, migrate)
}
