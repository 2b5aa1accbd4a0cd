//go:build long

package codec

import (
	"errors"
	"math"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"
)

type (
	timedCount struct {
		time.Time
		N int
	}
	// timedTree has every kind of part that the fieldwise codec encodes.
	timedTree struct {
		time.Time
		*url.URL
		Flag     bool
		Small    int8
		Large    uint64
		Half     float32
		Ratio    float64
		Name     string
		Data     []byte
		ID       uuid
		Took     time.Duration
		Pair     [2]timedCount
		ByName   map[string]**int
		ByLevel  map[level]timedCount
		Empty    []struct{}
		Children []timedTree
	}
	// calendarDay overrides the text methods of time.Time, but inherits AppendText.
	calendarDay struct {
		time.Time
		Zone string
	}
)

func (d calendarDay) MarshalText() ([]byte, error) {
	return []byte(d.Format(time.DateOnly) + " " + d.Zone), nil
}

func (d *calendarDay) UnmarshalText(b []byte) (err error) {
	day, zone, _ := strings.Cut(string(b), " ")
	d.Time, err = time.Parse(time.DateOnly, day)
	d.Zone = zone
	return err
}

var someTime = time.Unix(5, 6).UTC()

func sampleTree() timedTree {
	leaf := timedTree{Data: []byte{}, ByName: map[string]**int{}, ByLevel: map[level]timedCount{}, Empty: []struct{}{}, Children: []timedTree{}}
	return timedTree{
		Time: someTime, URL: &url.URL{Scheme: "https", Host: "example.com"}, Flag: true, Small: -128, Large: math.MaxUint64,
		Half: 1.5, Ratio: math.Inf(-1), Name: "ü\xff", Data: []byte{0, 255}, ID: uuid{3: 4}, Took: math.MinInt64,
		Pair: [2]timedCount{{someTime, 1}, {N: 2}}, ByName: map[string]**int{"a": new(new(7)), "b": nil},
		ByLevel: map[level]timedCount{1: {someTime, 3}}, Empty: make([]struct{}, 3), Children: []timedTree{leaf},
	}
}

func TestEmbeddedMarshalerKeepsEveryField(t *testing.T) {
	t.Parallel()
	roundTrip(t, "avro", timedCount{someTime, 42}, timedCount{})
	roundTrip(t, "avro", sampleTree())
	roundTrip(t, "avro", &timedCount{someTime, 42}, nil)
	roundTrip(t, "avro", map[timedCount]int{{someTime, 1}: 1, {someTime, 2}: 2})
	explicit, err := Avro[timedCount]()
	check(t, err)
	roundTripBy(t, explicit, "avro", timedCount{someTime, 42})
}

func TestMarshalerOfTheWholeValueIsUsed(t *testing.T) {
	t.Parallel()
	roundTrip(t, "text", struct{ time.Time }{someTime})
	day := calendarDay{time.Unix(86400, 0).UTC(), "CET"}
	roundTrip(t, "text", day)
	roundTrip(t, "avro", []calendarDay{day})
}

func TestRefusalNamesTheCodecOfOldState(t *testing.T) {
	t.Parallel()
	type private struct {
		time.Time
		n int
	}
	_, err := For[[]private]()
	for _, want := range []string{"private.n", "not exported", "codec.Lossy[[]codec.private]"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v lacks %q", err, want)
		}
	}
	lossy, err := Lossy[private]()
	check(t, err)
	c, err := Migrate(nil, lossy, func(p private) (timedCount, error) { return timedCount{p.Time, p.n - 1}, nil })
	check(t, err)
	old, err := Resolve(c, Format{ID: "text", Version: 1})
	check(t, err)
	if got, err := old.Decode([]byte("1970-01-01T00:00:05.000000006Z")); err != nil || got != (timedCount{someTime, -1}) {
		t.Errorf("got %#v, error %v", got, err)
	}
}

// readAs encodes a value with a codec of Old and reads it with the default of New.
func readAs[Old, New any](t *testing.T, from func() (Codec[Old], error), was Old, want New) {
	t.Helper()
	old, err := from()
	check(t, err)
	b, err := old.Append(nil, was)
	check(t, err)
	c, err := For[New]()
	check(t, err)
	c, err = Resolve(c, old.Format())
	check(t, err)
	if got, err := c.Decode(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v (error %v), want %#v", got, err, want)
	}
}

func TestEvolutionWithEmbeddedMarshalers(t *testing.T) {
	t.Parallel()
	type (
		plainV0 struct{ Total int32 }
		v1      struct {
			Last  timedCount
			Total int32
		}
		v2 struct {
			Sum  int64  `avro:"Sum,alias=Total"`
			Unit string `avro:"Unit,default=EUR"`
			Last timedCount
		}
		pointer struct {
			*time.Time
			N int
		}
		narrower struct {
			time.Time
			N string
		}
	)
	was := v1{timedCount{someTime, 1}, 2}
	readAs(t, For[v1], was, v2{2, "EUR", timedCount{someTime, 1}})
	readAs(t, Lossy[v1], was, v2{2, "EUR", timedCount{Time: someTime}})
	readAs(t, For[plainV0], plainV0{2}, v1{Total: 2})
	readAs(t, For[v1], was, plainV0{2})
	readAs(t, Lossy[pointer], pointer{&someTime, 1}, pointer{Time: &someTime})

	old, err := For[timedCount]()
	check(t, err)
	c, err := For[narrower]()
	check(t, err)
	if _, err := Resolve(c, old.Format()); !errors.Is(err, ErrIncompatible) || !strings.Contains(err.Error(), "field N") {
		t.Errorf("a field of another type: %v", err)
	}
}

func TestCyclicValueIsAnError(t *testing.T) {
	t.Parallel()
	c, err := For[timedTree]()
	check(t, err)
	cycle := make([]timedTree, 1)
	cycle[0].Children = cycle
	if _, err := c.Append(nil, cycle[0]); !errors.Is(err, errTooDeep) {
		t.Errorf("error %v, want %v", err, errTooDeep)
	}
}

func FuzzFieldwise(f *testing.F) {
	c, err := For[timedTree]()
	check(f, err)
	b, err := c.Append(nil, sampleTree())
	check(f, err)
	for n := 0; n < len(b); n += 7 {
		f.Add(b[:n])
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, src []byte) { checkReencode(t, c, src) })
}
