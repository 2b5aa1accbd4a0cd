package codec_test

import (
	"encoding/json"
	"fmt"
	"net"
	"reflect"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/golden"
)

type rowDay time.Time

type RowPart struct{ N int32 }

type storedRow struct {
	*RowPart
	Tags    []string
	Data    []byte `avro:",default=none"`
	Counts  map[int32][]int64
	Labels  map[string]string
	Address net.IP
	Pointer *[]int64
	Chain   **int64
	At      time.Time
	Day     rowDay
	Next    []storedRow
}

func storedRows() []storedRow {
	return []storedRow{{}, {
		RowPart: &RowPart{}, Tags: []string{}, Data: []byte{}, Counts: map[int32][]int64{}, Labels: map[string]string{},
		Pointer: new([]int64), Chain: new(*int64), At: time.Date(-43, 3, 15, 0, 0, 0, 0, time.UTC), Next: []storedRow{},
	}, {
		RowPart: &RowPart{1}, Tags: []string{"a"}, Data: []byte{2}, Counts: map[int32][]int64{3: nil}, Labels: map[string]string{"b": "c"},
		Address: net.ParseIP("192.0.2.1"), Pointer: &[]int64{}, Chain: new(new(int64(4))), At: time.Date(10000, 1, 1, 4, 59, 59, 5, time.UTC),
		Day: rowDay(time.Unix(0, 0).UTC()), Next: []storedRow{{}},
	}}
}

// The file has the schema, and for each row its bytes and its value without the type.
func TestStoredRowForm(t *testing.T) {
	c := codec.RowForm[storedRow]()
	untyped, _ := codec.Untyped(c.Format())
	text := fmt.Appendln(nil, c.Format().Schema)
	for _, row := range storedRows() {
		src, err := c.Append(nil, row)
		if err != nil || !codec.RoundTripsByPlan(c, row) {
			t.Fatalf("the plan declines %+v: %v", row, err)
		}
		for _, c := range []codec.Codec[storedRow]{c, codec.WithoutPlan(c)} {
			if got, err := c.Decode(src); err != nil || !reflect.DeepEqual(got, row) {
				t.Errorf("%+v comes back as %+v, %v", row, got, err)
			}
		}
		v, err := untyped(src)
		if err != nil {
			t.Fatal(err)
		}
		shown, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		text = fmt.Appendf(text, "%x %s\n", src, shown)
	}
	if stored := golden.File(t, "testdata/rows-v1.txt", text); string(stored) != string(text) {
		t.Errorf("got\n%s\nwant\n%s", text, stored)
	}
}

func TestRowFormEvolves(t *testing.T) {
	type old struct {
		Tags []int32
		Text []byte
		Gone map[string]bool
	}
	type evolved struct {
		Text  string
		Tags  []int64
		Added []string
		Data  []byte `avro:",default=none"`
	}
	from := codec.RowForm[old]()
	to, err := codec.Resolve(codec.RowForm[evolved](), from.Format())
	if err != nil {
		t.Fatal(err)
	}
	for was, want := range map[*old]evolved{
		{}:                                    {},
		{Tags: []int32{}, Text: []byte{}}:     {Tags: []int64{}},
		{Tags: []int32{1}, Text: []byte("a")}: {Tags: []int64{1}, Text: "a"},
	} {
		want.Data = []byte("none")
		src, _ := from.Append(nil, *was)
		if got, err := to.Decode(src); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%#v becomes %#v, %v", *was, got, err)
		}
	}
}

func TestDefaultCodecStoresAnyYear(t *testing.T) {
	type named struct{ At time.Time }
	type embedding struct {
		time.Time
		N int
	}
	for _, year := range []int{-4712, 10000, 294276} {
		at := time.Date(year, 1, 2, 3, 4, 5, 6, time.UTC)
		wantRoundTrip(t, named{at})
		wantRoundTrip(t, embedding{at, 1})
	}
}

func wantRoundTrip[T comparable](t *testing.T, v T) {
	c, _ := codec.For[T]()
	src, err := c.Append(nil, v)
	if got, _ := c.Decode(src); err != nil || got != v {
		t.Errorf("%v comes back as %v, %v", v, got, err)
	}
}
