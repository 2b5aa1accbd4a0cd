package sampling

import (
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weirstream/weir/internal/testutil/prototest"
)

// noisy fails a test if the formatter calls one of its methods.
type noisy struct{ N int }

func (noisy) String() string               { panic("String") }
func (noisy) Error() string                { panic("Error") }
func (noisy) MarshalJSON() ([]byte, error) { panic("MarshalJSON") }

type link struct{ Next *link }

func TestFormat(t *testing.T) {
	type stamp time.Time
	type private struct {
		at    time.Time
		byKey map[string]stamp
		extra any
	}
	type cache struct {
		sync.Mutex
		Entries map[int]int
	}
	at := time.Date(2026, 3, 1, 13, 0, 0, 5e8, time.FixedZone("", 3600))
	ring, shared := &link{}, &link{}
	ring.Next = ring
	loop, nest := map[string]any{}, []any{nil}
	loop["self"], nest[0] = loop, nest
	schema := prototest.Files{"a.proto": `syntax = "proto3"; message M { string id = 1; repeated M parts = 2; map<int32, bytes> tags = 3; int64 unset = 4; }`}
	for _, c := range []struct {
		record any
		want   string
	}{
		{nil, `null`},
		{(*link)(nil), `null`},
		{[]any{true, -1, uint8(2), 1234567.5, float32(0.1), 1e300, 1i}, `[true, -1, 2, 1234567.5, 0.1, 1e+300, "(0+1i)"]`},
		{[]float64{math.NaN(), math.Inf(-1)}, `[NaN, -Inf]`},
		{"é<\"\n\xff\u202e", `"é<\"\n\xff\u202e"`},
		{[]byte("a\x00"), `"a\x00"`},
		{[2]byte{0xab, 1}, `"ab01"`},
		{map[int]string{2: "b", 1: "a"}, `{"1": "a", "2": "b"}`},
		{map[noisy]error{{1}: noisy{2}}, `{"{\"N\": 1}": {"N": 2}}`},
		{errors.New("lost"), `{"s": "lost"}`},
		{private{at, map[string]stamp{"k": stamp(at)}, at}, `{"at": "2026-03-01T12:00:00.5Z", "byKey": "<map[string]sampling.stamp>", "extra": "2026-03-01T12:00:00.5Z"}`},
		{[]any{time.Minute, netip.MustParseAddr("::1"), big.NewInt(-7)}, `["1m0s", "::1", -7]`},
		{[]any{make(chan int), func() {}, &cache{}, time.Local}, `["<chan int>", "<func()>", "<sampling.cache>", "<time.Location>"]`},
		{[]any{ring, loop, nest}, `[{"Next": "<cycle>"}, {"self": "<cycle>"}, ["<cycle>"]]`},
		{[]*link{shared, shared}, `[{"Next": null}, {"Next": null}]`},
		{timestamppb.New(time.Unix(3, 4)), `{"Seconds": 3, "Nanos": 4}`},
		{structpb.NewStringValue("x"), `{"Kind": {"StringValue": "x"}}`},
		{schema.Message(t, "a.proto", "M", `id: "a" parts { id: "b" } tags { key: 1 value: "c" }`), `{"id": "a", "parts": [{"id": "b"}], "tags": {"1": "c"}}`},
	} {
		if got, truncated := format(c.record); got != c.want || truncated {
			t.Errorf("%T: got %s (truncated: %t), want %s", c.record, got, truncated, c.want)
		}
	}
}

// Another goroutine may be writing such a map, under a lock that the formatter cannot see.
func TestFormatReadsNoMapThatARecordMayShare(t *testing.T) {
	type table struct{ Rates map[string]int }
	type order struct {
		Shared  *table
		hidden  table
		Own     table
		Message *structpb.Value
	}
	rates := table{map[string]int{"a": 1}}
	message := structpb.NewStructValue(&structpb.Struct{Fields: map[string]*structpb.Value{"b": structpb.NewBoolValue(true)}})
	const want = `{"Shared": {"Rates": "<map[string]int>"}, "hidden": {"Rates": "<map[string]int>"}, "Own": {"Rates": {"a": 1}}, ` +
		`"Message": {"Kind": {"StructValue": {"Fields": {"b": {"Kind": {"BoolValue": true}}}}}}}`
	for _, record := range []any{order{&rates, rates, rates, message}, &order{&rates, rates, rates, message}} {
		if got, _ := format(record); got != want {
			t.Errorf("%T: got %s, want %s", record, got, want)
		}
	}
}

func TestFormatIsBounded(t *testing.T) {
	many := map[int]int{}
	for i := range 100_000 {
		many[i] = i
	}
	var deep *link
	for range 10_000 {
		deep = &link{deep}
	}
	// wide and keys have 2^100 paths.
	var wide any
	for range 100 {
		wide = []any{wide, wide}
	}
	other := wide
	keys := map[*any]int{&wide: 1, &other: 2}
	for name, record := range map[string]any{
		"string": strings.Repeat("é", 1<<20), "bytes": make([]byte, 1<<20), "array": new([1 << 20]byte), "slice": make([]struct{}, math.MaxInt),
		"map": many, "large entry": map[int][1 << 17]byte{1: {}}, "deep": deep, "wide": wide, "keys": keys,
	} {
		var text string
		var truncated bool
		allocations := testing.AllocsPerRun(1, func() { text, truncated = format(record) })
		if !truncated || text == "" || len(text) > maxText || !utf8.ValidString(text) || allocations > 2*maxSteps {
			t.Errorf("%s: truncated: %t, %v allocations, %d bytes: %s", name, truncated, allocations, len(text), text)
		}
	}
}

func FuzzFormat(f *testing.F) {
	f.Add(`{"a": [1.5, null, {"b": "é"}]}`, uint16(1))
	f.Add("€\xff", uint16(500))
	f.Fuzz(func(t *testing.T, s string, repeat uint16) {
		long := strings.Repeat(s[:min(len(s), 100)], int(repeat%1000))
		want := strconv.Quote(long)
		if got, truncated := format(long); !strings.HasPrefix(want, got) || truncated != (got != want) {
			t.Errorf("got %s (truncated: %t), want %s", got, truncated, want)
		}
		var record any
		if json.Unmarshal([]byte(s), &record) != nil {
			return
		}
		if got, _ := format(record); len(got) > maxText || !utf8.ValidString(got) {
			t.Errorf("got %q", got)
		}
	})
}
