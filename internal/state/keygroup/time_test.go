package keygroup

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/gotype/erased"
)

type day time.Time

type reading struct {
	At    time.Time
	Meter string
	Days  [1]day
}

func TestTimesInKeysAreInstants(t *testing.T) {
	e, err := NewEncoding[reading]()
	if err != nil {
		t.Fatal(err)
	}
	h, _ := NewHasher[reading]()
	now := time.Now()
	a, b := reading{now, "m", [1]day{day(now)}}, reading{now.In(time.FixedZone("", 3600)), "m", [1]day{day(now.UTC())}}
	if !bytes.Equal(e.Append(nil, a), e.Append(nil, b)) || h.Hash(a) != h.Hash(b) {
		t.Error("one instant gives two keys")
	}
	decoded, err := e.Decode(e.Append(nil, a))
	normalize := Normalizer(reflect.TypeFor[reading]())
	normalize(erased.RefTo(&a))
	normalize(erased.RefTo(&b))
	if err != nil || a != b || a != decoded {
		t.Errorf("the normalized keys are %v and %v, and the decoded key is %v, %v", a, b, decoded, err)
	}
	if Normalizer(reflect.TypeFor[struct{ N [2]int }]()) != nil {
		t.Error("a key without a time has a normalizer")
	}
}

func TestStoredFormOfTimes(t *testing.T) {
	e, _ := NewEncoding[reading]()
	key := reading{time.Unix(-2, 3).UTC(), "m", [1]day{day(time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC))}}
	encoded := e.Append(nil, key)
	format := codec.Format{ID: "struct{time;string;[1]time}", Version: 1, Schema: "struct{At time; Meter string; Days [1]time}"}
	if got := hex.EncodeToString(encoded); got != "feffffffffffffff03000000016d8041f4ff3a00000000000000" || e.Format() != format {
		t.Errorf("the key is %s in the format %v", got, e.Format())
	}
	if got := hex.EncodeToString(OrderOf[reading]().AppendSortable(nil, encoded)); got != "7ffffffffffffffe00000000000000036d00008000003afff441800000000000000000" {
		t.Errorf("the sortable form is %s", got)
	}
	parsed, err := codec.ParseText(format, `["1970-01-01 00:59:58.000000003+01", "m", ["10000-01-01T00:00:00Z"]]`)
	if err != nil || !bytes.Equal(parsed, encoded) {
		t.Errorf("the text gives %x, %v", parsed, err)
	}
	decode, _ := codec.Untyped(format)
	untyped, err := decode(encoded)
	if err != nil {
		t.Fatal(err)
	}
	if text, err := untyped.(codec.Record).MarshalJSON(); string(text) != `{"At":"1969-12-31T23:59:58.000000003Z","Meter":"m","Days":["10000-01-01T00:00:00Z"]}` {
		t.Errorf("without its type the key is %s, %v", text, err)
	}
	encoded[11] = 0xFF
	if _, err := e.Decode(encoded); err == nil {
		t.Error("too many nanoseconds are accepted")
	}
}

func TestTimesAreOrderedByTime(t *testing.T) {
	e, _ := NewEncoding[time.Time]()
	order := OrderOf[time.Time]()
	times := []time.Time{time.Unix(-1<<40, 0), {}, time.Unix(-1, 5), time.Unix(0, 1), time.Unix(0, 256), time.Unix(1, 0), time.Unix(256, 0)}
	for i, later := range times[1:] {
		a, b := e.Append(nil, times[i]), e.Append(nil, later)
		if order.Compare(a, b) >= 0 || order.Rank(a) > order.Rank(b) || bytes.Compare(order.AppendSortable(nil, a), order.AppendSortable(nil, b)) >= 0 {
			t.Errorf("%v does not come before %v", times[i], later)
		}
	}
}
