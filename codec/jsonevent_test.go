package codec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// pageEvent has the parts of an ordinary record.
type pageEvent struct {
	User  string            `json:"user-id"`
	Time  time.Time         `json:"@timestamp,omitzero"`
	Title string            `json:"größe,omitzero"`
	Tags  map[string]string `json:"tags,omitzero"`
	Items []pageItem        `json:"items"`
	Extra any               `json:"extra,omitempty"`
	Exact json.Number       `json:"exact"`
}

type pageItem struct {
	SKU   string
	Count int64
	Price float64
}

const pageEventJSON = `{"user-id":"a\u0026b","@timestamp":"2026-09-21T14:13:19.25Z","größe":"Café, 20\" wide",` +
	`"tags":{"a":"b\n","c":"日本"},"items":[{"SKU":"x","Count":2,"Price":19.99}],"exact":1.50}`

// eventCodecs compares a plan with its library. The plan is used for many values, so that it has the keys of earlier maps.
type eventCodecs struct {
	plan      BatchDecoder[pageEvent]
	reference Codec[pageEvent]
}

func newEventCodecs() eventCodecs {
	c := JSON[pageEvent]()
	return eventCodecs{c.(BatchDecoder[pageEvent]), WithoutPlan(c)}
}

func (c eventCodecs) compareDecoding(t *testing.T, in string) pageEvent {
	t.Helper()
	want, wantErr := c.reference.Decode([]byte(in))
	src := slices.Clip([]byte(in))
	batch, batchErr := c.plan.DecodeBatch(nil, [][]byte{src, []byte(pageEventJSON), src})
	got, err := c.plan.Decode(src)
	// The values must alias neither the input nor the scratch buffer.
	clear(src)
	_, _ = c.plan.Decode([]byte(pageEventJSON))
	if fmt.Sprint(err) != fmt.Sprint(wantErr) || fmt.Sprint(batchErr) != fmt.Sprint(wantErr) {
		t.Fatalf("%q: error %v, in a batch %v, want %v", in, err, batchErr, wantErr)
	}
	if err == nil && !reflect.DeepEqual([]pageEvent{got, batch[0], batch[2]}, []pageEvent{want, want, want}) {
		t.Fatalf("%q:\n%+v, in a batch\n%+v, want\n%+v", in, got, batch, want)
	}
	return got
}

func (c eventCodecs) compareEncoding(t *testing.T, v pageEvent) {
	t.Helper()
	want, wantErr := c.reference.Append([]byte("x"), v)
	for range 2 {
		got, err := c.plan.Append([]byte("x"), v)
		if fmt.Sprint(err) != fmt.Sprint(wantErr) || !bytes.Equal(got, want) {
			t.Fatalf("%#v: got\n%s (error %v), want\n%s (error %v)", v, got, err, want, wantErr)
		}
	}
	c.compareDecoding(t, string(want[1:]))
}

func (c eventCodecs) compareParts(t *testing.T, text string, n int64, f float64) {
	t.Helper()
	tags := map[string]string{}
	for key := range strings.SplitSeq(text, ",") {
		tags[key] = key
	}
	c.compareEncoding(t, pageEvent{
		User: text, Time: time.UnixMicro(n>>6).UTC().AddDate(3000, 0, 0), Tags: tags, Items: []pageItem{{text, n, f}},
		Extra: []any{text, n, int(n), f, nil, true, []any(nil), map[string]any(nil), map[string]any{text: []any{}, "k": f}},
	})
	c.compareDecoding(t, `{"user-id":"`+text+`"}`)
	c.compareDecoding(t, `{"unknown":"`+text+`"}`)
}

func FuzzJSONEvent(f *testing.F) {
	for _, in := range []string{
		pageEventJSON, strings.ToUpper(pageEventJSON), `{"USER-ID":"a","user\rid":"b","Items":[{"sku":"c"}],"größe":"d"}`,
		`{"extra":{"a":[1,-0,2.5e3,"\ud83d\ude00",null,true,{}],"a":[]}}`, `{"extra":{"a":1},"extra":{"b":2}}`, `{"extra":1,"extra":null}`,
		`{"extra":1e999}`, `{"extra":0.1234567890123456}`, `{"exact":"12"}`, `{"exact":""}`, `{"exact":"1x"}`, `{"exact":1,"exact":null}`,
		`{"tags":{"a":"b","a":null}}`, `{"tags":{}}`, `{"tags":{"a":1}}`, `{"user-id":"\ud83d\u12`, "a<,a=,a\n,\xff,\xfe,\ufffd,😀", "-1.5e3",
	} {
		f.Add(in, int64(len(in)), 0.25)
	}
	f.Fuzz(func(t *testing.T, in string, n int64, v float64) {
		c := newEventCodecs()
		c.compareEncoding(t, c.compareDecoding(t, in))
		c.compareEncoding(t, pageEvent{Exact: json.Number(in)})
		c.compareParts(t, in, n, v)
	})
}

func TestJSONSpecialCharactersAtEveryPosition(t *testing.T) {
	c := newEventCodecs()
	specials := []string{"é", "éж", "日", "😀", "\u2028", "\u2029", "\ufffd", "\xc0\x80", "\xed\xa0\x80", `\/`, `\u00E9`, `\ud83d\ude00`, `\ud83d`}
	specials = append(specials, "&\xff", "\xe3\x80", "\xe0\x80\x80", "ж 日\u2028")
	for b := range 256 {
		specials = append(specials, string([]byte{byte(b)}))
	}
	r := rand.New(rand.NewPCG(1, 2))
	for _, special := range specials {
		for before := range 20 {
			c.compareParts(t, strings.Repeat("a", before)+special+strings.Repeat("b", r.IntN(32)>>r.IntN(5)), 0, 0)
		}
	}
}

func TestJSONNumbersOfEveryLength(t *testing.T) {
	c, r := newEventCodecs(), rand.New(rand.NewPCG(1, 2))
	c.compareParts(t, "", math.MinInt64, math.Copysign(0, -1))
	for length := range 19 {
		power := int64(math.Pow10(length))
		for places := range 19 {
			for _, n := range []int64{power, power - 1, r.Int64N(power), -r.Int64N(power)} {
				v := float64(n) / math.Pow10(places)
				c.compareParts(t, "", n, v)
				c.compareParts(t, "", n, math.Nextafter(v, 1))
			}
		}
	}
}

func TestJSONMapsWithChangingKeys(t *testing.T) {
	c := newEventCodecs()
	for _, keys := range []string{"b,a&", "a&,b", "a&,c", "a&", "a&,b,c", strings.Join(strings.Split("zyxwvutsrqponmlkji", ""), ","), "b,a&"} {
		c.compareParts(t, keys, 0, 0)
	}
}

func TestJSONInterfaceWithAnotherType(t *testing.T) {
	c := newEventCodecs()
	for _, extra := range []any{"a", pageItem{SKU: "b"}, "c", math.NaN()} {
		c.compareEncoding(t, pageEvent{Extra: extra})
	}
}

func TestJSONEventAllocatesOnlyItsMapAndList(t *testing.T) {
	expect.SkipUnlessBorrowing(t)
	c, srcs := newEventCodecs().plan, slices.Repeat([][]byte{[]byte(pageEventJSON)}, 100)
	var values []pageEvent
	// A small map takes two allocations. The strings share a few blocks.
	if n := testing.AllocsPerRun(10, func() { values, _ = c.DecodeBatch(values[:0], srcs) }); n > 3*100+20 {
		t.Errorf("%v allocations for 100 records", n)
	}
	values[0].Tags["a"], values[0].Items[0].SKU = "changed", "changed"
	out := make([]byte, 0, len(pageEventJSON))
	if n := testing.AllocsPerRun(10, func() { out, _ = c.Append(out[:0], values[1]) }); n > 0 || string(out) != pageEventJSON {
		t.Errorf("%v allocations to write %s", n, out)
	}
}
