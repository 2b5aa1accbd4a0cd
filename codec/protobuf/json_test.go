//go:build long

package protobuf_test

import (
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/prototest/trippb"
)

// captureLog replaces the default logger until the test ends.
func captureLog(t *testing.T) *strings.Builder {
	log, before := new(strings.Builder), slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(log, nil)))
	t.Cleanup(func() { slog.SetDefault(before) })
	return log
}

func TestJSON(t *testing.T) {
	log, c := captureLog(t), protobuf.JSON(&trippb.Trip{})
	const text = `{"name":"a\nb","mode":"MODE_BUS","open":false}`
	want := &trippb.Trip{Name: "a\nb", Mode: trippb.Mode_MODE_BUS, End: &trippb.Trip_Open{}}
	if got, err := c.Append([]byte("x"), want); err != nil || string(got) != "x"+text {
		t.Errorf("got %s, %v", got, err)
	}
	for _, src := range []string{text, `{"added":1,` + text[1:], `{"later":1,` + text[1:]} {
		if got, err := c.Decode([]byte(src)); err != nil || !proto.Equal(got, want) {
			t.Errorf("%s gives %v, %v", src, got, err)
		}
	}
	if got := log.String(); strings.Count(got, "WARN") != 1 || !strings.Contains(got, "added") {
		t.Errorf("the log is %q", got)
	}
	_, err := c.Decode([]byte(`{"name":7}`))
	expect.Error(t, err, "decode protobuf-json", "weir.test.Trip", "name")
	_, err = c.Append(nil, nil)
	expect.Error(t, err, "the message is nil")
}

func counting(n int32) *trippb.Opaque { return trippb.Opaque_builder{Count: &n}.Build() }

type shipment struct {
	*trippb.Opaque
	ID     int                       `json:"id,string"`
	List   []*trippb.Opaque          `json:"list,omitempty"`
	ByID   map[int][1]*trippb.Opaque `json:"by_id,omitempty"`
	Next   *shipment                 `json:"next,omitempty"`
	Trip   *trippb.Trip              `json:"trip,omitempty"`
	Ticket *trippb.Ticket            `json:"ticket,omitempty"`
}

const shipmentJSON = `{"id":"1","list":[{"count":2},null,{}],"by_id":{"-3":[{"count":0}]},"next":{"id":"0"},` +
	`"trip":{"mode":1,"End":null},"ticket":{"owner":"ann"},"count":1}`

func roundTripsAs[T any](t *testing.T, want T, text string) {
	t.Helper()
	c := codec.JSON[T]()
	if got, err := c.Append(nil, want); err != nil || string(got) != text {
		t.Errorf("got  %s, %v\nwant %s", got, err, text)
	}
	if got, err := c.Decode([]byte(" " + text)); err != nil || !same(got, want) {
		t.Errorf("%s gives %v, %v", text, got, err)
	}
}

func TestPlainJSONHoldsOpaqueMessagesAtAnyDepth(t *testing.T) {
	roundTripsAs(t, trippb.Opaque_builder{Inner: counting(7)}.Build(), `{"inner":{"count":7}}`)
	roundTripsAs(t, shipment{
		Opaque: counting(1),
		ID:     1,
		List:   []*trippb.Opaque{counting(2), nil, {}},
		ByID:   map[int][1]*trippb.Opaque{-3: {counting(0)}},
		Next:   &shipment{},
		Trip:   &trippb.Trip{Mode: trippb.Mode_MODE_BUS},
		Ticket: &trippb.Ticket{Owner: "ann"},
	}, shipmentJSON)
	got, err := codec.JSON[any]().Append(nil, map[string]any{"<": []any{counting(4), struct{}{}}})
	if want := `{"\u003c":[{"count":4},{}]}`; err != nil || string(got) != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
	_, err = codec.JSON[shipment]().Decode([]byte(`{"list":[{"count":"many"}]}`))
	expect.Error(t, err, "decode json", "count")
}

func FuzzOpaqueMessagesInJSON(f *testing.F) {
	c := codec.JSON[shipment]()
	f.Add([]byte(shipmentJSON))
	f.Add([]byte(`{"list":[{"XXX_presence":[3]},{}],"LIST":[],"XXX_presence":[3],"by_id":{"1":[{},{}]}}`))
	f.Fuzz(func(t *testing.T, src []byte) {
		v, err := c.Decode(src)
		if err != nil {
			return
		}
		if text, err := c.Append(nil, v); err != nil || !json.Valid(text) {
			t.Errorf("%s is written as %s, %v", src, text, err)
		}
	})
}
