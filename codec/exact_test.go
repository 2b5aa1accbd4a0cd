package codec_test

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
)

// readCents reads an amount such as 19.99, and has no marshaler.
type readCents int64

func (c *readCents) UnmarshalJSON(text []byte) error {
	var amount float64
	err := json.Unmarshal(text, &amount)
	*c = readCents(math.Round(amount * 100))
	return err
}

// readEpoch inherits MarshalJSON, and readDay inherits MarshalText.
type (
	readEpoch struct{ time.Time }
	readDay   struct{ time.Time }
)

func (e *readEpoch) UnmarshalJSON(text []byte) error {
	var seconds int64
	err := json.Unmarshal(text, &seconds)
	e.Time = time.Unix(seconds, 0)
	return err
}

func (d *readDay) UnmarshalText(text []byte) (err error) {
	d.Time, err = time.Parse(time.DateOnly, string(text))
	return err
}

type (
	maskedText   string
	maskedNumber int
	prefixedText string
)

func (maskedText) MarshalText() ([]byte, error)   { return []byte("****"), nil }
func (maskedNumber) MarshalText() ([]byte, error) { return []byte("****"), nil }

func (p *prefixedText) UnmarshalText(text []byte) error {
	*p = "id-" + prefixedText(text)
	return nil
}

// tierFromOne has no name for its zero value.
type tierFromOne int

func (t tierFromOne) MarshalText() ([]byte, error) {
	if t != 1 {
		return nil, errors.New("invalid tier")
	}
	return []byte("gold"), nil
}

func (t *tierFromOne) UnmarshalText([]byte) error {
	*t = 1
	return nil
}

// listedSet is a list in JSON, so nil comes back from JSON as an empty map.
type listedSet map[string]struct{}

func (s listedSet) MarshalJSON() ([]byte, error) { return json.Marshal(slices.Sorted(maps.Keys(s))) }

func (s *listedSet) UnmarshalJSON(text []byte) error {
	var list []string
	err := json.Unmarshal(text, &list)
	*s = listedSet{}
	for _, name := range list {
		(*s)[name] = struct{}{}
	}
	return err
}

// indexedWords rebuilds its omitted field.
type indexedWords struct {
	Text  string
	words []string `avro:"-"`
}

func (w *indexedWords) UnmarshalJSON(text []byte) error {
	type plain indexedWords
	err := json.Unmarshal(text, (*plain)(w))
	if w.Text != "" {
		w.words = strings.Fields(w.Text)
	}
	return err
}

type ExactPart struct {
	Region string `json:"region"`
}

type nestedMap map[int]nestedMap

// exactOrder has JSON as its default codec.
type exactOrder struct {
	ExactPart
	Total    readCents `json:"total"`
	Tenant   string    `json:"-"`
	Card     maskedText
	At       readEpoch
	Tier     tierFromOne `json:",omitempty"`
	Tags     []string    `json:",omitempty"`
	Stock    map[int32]int64
	Discount sql.Null[float64]
	Large    *big.Int
	Kept     int `avro:"-"`
	Extra    any `avro:"-"`
	Words    indexedWords
	Tree     nestedMap
	Parent   *exactOrder `json:"-"`
	Secret   string      `json:"-" avro:"-"`
}

func exactOrders(t testing.TB) []exactOrder {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	return []exactOrder{{}, {Tags: []string{}, Stock: map[int32]int64{}}, {
		ExactPart: ExactPart{"\x9f"}, Total: 1999, Tenant: "north", Card: "card-1", At: readEpoch{time.Date(2026, 3, 1, 0, 0, 0, 1, berlin)},
		Tier: 1, Tags: []string{"a"}, Stock: map[int32]int64{7: 3}, Discount: sql.Null[float64]{V: math.Inf(1), Valid: true}, Large: big.NewInt(5),
		Kept: 4, Extra: map[string]any{"a": true}, Words: indexedWords{"a b", []string{"a", "b"}}, Tree: nestedMap{1: {2: nil}},
	}}
}

func throughCodec[T any](t *testing.T, c codec.Codec[T], v T) T {
	t.Helper()
	return readBack(t, c, c, v)
}

func readBack[Old, New any](t *testing.T, from codec.Codec[Old], to codec.Codec[New], v Old) New {
	t.Helper()
	src, err := from.Append(nil, v)
	if err != nil {
		t.Fatal(err)
	}
	got, err := codec.ReadAs(to, from.Format(), src)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func wantSame[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %#v\nwant %#v", got, want)
	}
}

func wantKept[T any](t *testing.T, v T) {
	t.Helper()
	wantSame(t, throughCodec(t, codec.InState[T](), v), v)
	if c := codec.InTables[T](); c != nil {
		wantSame(t, throughCodec(t, c, v), v)
	}
}

// The file has the schemas, and for each value its bytes and its value without the type.
func TestGoldenExactForm(t *testing.T) {
	var text []byte
	for _, c := range []codec.Codec[exactOrder]{codec.InState[exactOrder](), codec.InTables[exactOrder]()} {
		untyped, _ := codec.Untyped(c.Format())
		text = fmt.Appendln(text, c.Format().Schema)
		for _, order := range exactOrders(t) {
			wantSame(t, throughCodec(t, c, order), order)
			src, _ := c.Append(nil, order)
			v, err := untyped(src)
			if err != nil {
				t.Fatal(err)
			}
			shown, err := json.Marshal(v)
			if err != nil {
				t.Fatal(err)
			}
			shown = bytes.ReplaceAll(shown, []byte("\ufffd"), []byte(`\ufffd`)) // Go 1.27 does not escape it.
			text = fmt.Appendf(text, "%x %s\n", src, shown)
		}
	}
	wantSame(t, string(text), string(golden.File(t, "testdata/exact-v1.txt", text)))
}

func FuzzExactForm(f *testing.F) {
	c, old := codec.InState[exactOrder](), codec.JSON[exactOrder]()
	for _, order := range exactOrders(f) {
		order.Discount.V = 1
		for _, c := range []codec.Codec[exactOrder]{c, old} {
			src, _ := c.Append(nil, order)
			f.Add(src)
		}
	}
	f.Fuzz(func(t *testing.T, src []byte) {
		for _, stored := range []codec.Format{c.Format(), old.Format()} {
			v, err := codec.ReadAs(c, stored, src)
			if err == nil {
				wantSame(t, throughCodec(t, c, v).Stock, v.Stock)
			}
		}
	})
}

func TestStateIgnoresOneWayMethodsAndLogicalTypes(t *testing.T) {
	at := time.Unix(5, 6).UTC()
	wantKept(t, struct{ V maskedText }{"card-1"})
	wantKept(t, struct{ V []maskedNumber }{[]maskedNumber{7}})
	wantKept(t, struct{ V prefixedText }{"a"})
	wantKept(t, readDay{at})
	wantKept(t, struct{ V readDay }{readDay{at}})
	wantKept(t, struct{ V rowDay }{rowDay(at)})
	wantKept(t, struct{ V json.Number }{})
	wantKept(t, struct{ V *map[string]int }{&map[string]int{"map": 1}})
	wantKept(t, map[RowPart]bool{{1}: true})
	wantKept(t, struct {
		V time.Time `avro:",timestamp-millis"`
	}{at})
	wantSame(t, throughCodec(t, codec.InTables[net.IP](), nil), nil)
	wantSame(t, throughCodec(t, codec.InTables[net.IP](), net.IP{1, 2, 3, 4}), net.IP{1, 2, 3, 4})
}

func TestMapsStayWritableOutsideTables(t *testing.T) {
	type Counted struct{ Counts map[string]int }
	type payment struct {
		*Counted
		Card maskedText
	}
	wantSame(t, throughCodec(t, codec.InState[payment](), payment{}), payment{Counted: &Counted{map[string]int{}}})
	type visit struct {
		Pages listedSet
		Other map[int]int
	}
	wantSame(t, throughCodec(t, codec.InState[visit](), visit{}), visit{Pages: listedSet{}})
	wantSame(t, throughCodec(t, codec.InTables[visit](), visit{}), visit{})
}

func TestHiddenFieldsAreNamed(t *testing.T) {
	type session struct {
		Order     exactOrder
		Confirmed string     `json:"-" avro:"Confirmed"`
		Lock      sync.Mutex `avro:"-"`
	}
	var got []string
	for _, w := range exact.Warnings(codec.InState[*session]().Format().Schema) {
		_, rest, _ := strings.Cut(w, "*codec_test.session.")
		got = append(got, strings.Join(strings.Fields(rest)[:3], " "))
	}
	wantSame(t, got, []string{"Order.Tenant is stored", "Order.Card is stored", "Order.Words.words is omitted", "Order.Parent is omitted", "Order.Secret is omitted", "Lock is omitted"})

	s := &session{}
	s.Lock.Lock()
	find := exact.Of(reflect.TypeOf(s), schema.Form{Row: true, Base: schema.JSONBase}).OmittedData()
	wantSame(t, find(reflect.ValueOf(s)), "")
	s.Order.Parent, s.Order.Secret = &s.Order, "secret"
	wantSame(t, find(reflect.ValueOf(s)), "Order.Parent")
	wantSame(t, throughCodec(t, codec.InState[*session](), s), &session{})
}

func TestTypesKeepAnEncodingThatKeepsTheirValues(t *testing.T) {
	type flat struct {
		Name  string
		N     *int64
		Note  sql.NullString
		Total readCents `json:"-"`
	}
	byDefault, _ := codec.For[flat]()
	wantSame(t, codec.InState[flat]().Format(), byDefault.Format())
	wantSame(t, codec.InTables[flat](), nil)
	wantSame(t, codec.InTables[[]flat]().Format(), codec.RowForm[[]flat]().Format())
	forConnectors, _ := codec.For[exactOrder]()
	wantSame(t, forConnectors.Format(), codec.JSON[exactOrder]().Format())
}

func TestStoredDefaultsAreReadWithoutOneWayMethods(t *testing.T) {
	order := exactOrders(t)[2]
	order.Region, order.Tenant, order.Card, order.Discount.V, order.At.Time = "west", "", "****", 1, order.At.UTC()
	wantSame(t, readBack(t, codec.JSON[exactOrder](), codec.InState[exactOrder](), order), order)
	wantSame(t, readBack(t, codec.JSON[exactOrder](), codec.InTables[exactOrder](), order), order)

	// JSON that the type would not write is from an older type, for which the method is meant.
	older := readBack(t, codec.JSON[map[string]float64](), codec.InState[exactOrder](), map[string]float64{"total": 19.99})
	wantSame(t, older.Total, 1999)

	type named = struct{ V prefixedText }
	byDefault, _ := codec.For[named]()
	wantSame(t, readBack(t, byDefault, codec.InState[named](), named{"a"}), named{"a"})
}

func TestFieldsKeepTheirValuesByTheirJSONNames(t *testing.T) {
	type before struct {
		ExactPart
		A      int32           `json:"a"`
		B      int32           `json:"b"`
		ByYear map[int32]int32 `json:"by_year"`
	}
	type after struct {
		B     int64           `json:"a"`
		A     int64           `json:"b"`
		Years map[int64]int64 `json:"by_year"`
		Area  string          `json:"region"`
	}
	v, want := before{ExactPart{"west"}, 1, 2, map[int32]int32{3: 4}}, after{1, 2, map[int64]int64{3: 4}, "west"}
	for _, from := range []codec.Codec[before]{codec.JSON[before](), codec.InState[before](), codec.InTables[before]()} {
		wantSame(t, readBack(t, from, codec.InState[after](), v), want)
		wantSame(t, readBack(t, from, codec.InTables[after](), v), want)
	}
	wantSame(t, readBack(t, codec.RowForm[before](), codec.InTables[after](), v).Years, want.Years)
}

func TestALaterExactFormIsRefused(t *testing.T) {
	c := codec.InState[map[int]int]()
	stored := c.Format()
	stored.Schema = strings.Replace(stored.Schema, "exact form 1", "exact form 2", 1)
	_, err := codec.ReadAs(c, stored, []byte{0})
	expect.Newer(t, err)
}

// BenchmarkExactForm encodes and decodes a record in the exact form, and in the two encodings that it replaces.
func BenchmarkExactForm(b *testing.B) {
	type order struct {
		ID       string
		At       time.Time
		Shipping struct{ City, Street string }
		Discount sql.Null[int64]
		Stock    map[int32]int64
	}
	v := order{ID: "order-1234567", At: time.Unix(1_772_323_200, 5e8), Stock: map[int32]int64{7: 3, 9: 120}}
	v.Shipping.City, v.Shipping.Street = "Cologne", "Main Street 12"
	for name, c := range map[string]codec.Codec[order]{"exact": codec.InState[order](), "json": codec.JSON[order](), "row": codec.RowForm[order]()} {
		b.Run(name, func(b *testing.B) {
			var src []byte
			for b.Loop() {
				src, _ = c.Append(src[:0], v)
				if _, err := c.Decode(src); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
