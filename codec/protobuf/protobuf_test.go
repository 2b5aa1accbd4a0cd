package protobuf_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/internal/testutil/prototest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func order(t *testing.T, messages, content string) *dynamicpb.Message {
	t.Helper()
	return prototest.Files{"a.proto": `syntax = "proto3";` + messages}.Message(t, "a.proto", "Order", content)
}

func TestEqualMessagesGiveEqualBytes(t *testing.T) {
	want, err := structpb.NewStruct(map[string]any{"a": 1, "b": "x", "c": true, "d": nil, "e": []any{2}})
	if err != nil {
		t.Fatal(err)
	}
	c := protobuf.For((*structpb.Struct)(nil))
	first, err := c.Append([]byte("x"), want)
	if err != nil {
		t.Fatal(err)
	}
	for range 20 {
		if b, err := c.Append([]byte("x"), want); err != nil || !bytes.Equal(b, first) {
			t.Fatalf("wrote %x, %v, and before %x", b, err, first)
		}
	}
	got, err := c.Decode(first[1:])
	clear(first)
	if err != nil || !proto.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestErrors(t *testing.T) {
	c := protobuf.For[proto.Message](&structpb.Struct{})
	for _, v := range []proto.Message{nil, (*structpb.Struct)(nil), &structpb.Value{}} {
		if _, err := c.Append(nil, v); err == nil {
			t.Errorf("%T was written", v)
		}
	}
	_, err := c.Decode([]byte{0, 0, 0, 0, 1, 0})
	if _, ok := errors.AsType[*codec.DecodeError](err); !ok || !strings.Contains(err.Error(), "protoschema.New") {
		t.Errorf("got %v for a framed record", err)
	}
}

func TestResolve(t *testing.T) {
	const item = `message Item { int64 n = 1; }`
	stored := protobuf.For(order(t, item+`message Order { int32 id = 1; Item item = 2; map<string, int64> tags = 3; repeated Order parts = 4; }`, "")).Format()
	for messages, want := range map[string]string{
		item + `message Order { int64 renamed = 1; repeated Item item = 2; map<string, int64> labels = 3; string added = 5; }`: "",
		`message Order { string id = 1; }`:                               "Order.id (number 1)",
		`message Order { sint32 id = 1; }`:                               "Order.id (number 1)",
		`message Order { Order parts = 4; }`:                             "Order.parts (number 4)",
		`message Order { map<string, string> tags = 3; }`:                "value (number 2)",
		`message Order { Order item = 2; }`:                              "Order.item (number 2)",
		`message Item { int32 n = 1; } message Order { Item item = 2; }`: "Item.n (number 1)",
	} {
		_, err := codec.Resolve(protobuf.For(order(t, messages, "")), stored)
		if want == "" && err != nil || want != "" && (!errors.Is(err, codec.ErrIncompatible) || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", messages, err, want)
		}
	}
	for _, other := range []codec.Format{stored, codec.JSON[int]().Format(), {ID: "protobuf", Version: 1, Schema: "{"}} {
		if _, err := codec.Resolve(protobuf.For(&structpb.Struct{}), other); !errors.Is(err, codec.ErrIncompatible) {
			t.Errorf("%v: got %v", other, err)
		}
	}
}

func TestResolveOneofsAndMaps(t *testing.T) {
	const (
		apart = `string a = 1; string b = 2;`
		joint = `oneof o { string a = 1; string b = 2; }`
		entry = `message ItemsEntry { string key = 1; string value = 2; }`
		asMap = `map<string, string> items = 1;`
	)
	for _, c := range []struct{ old, new, want string }{
		{apart, joint, "oneof o would keep only one"},
		{`optional string a = 1; optional string b = 2;`, joint, "oneof o"},
		{`oneof x { string a = 1; } oneof y { string b = 2; }`, joint, "oneof o"},
		{`oneof o { string a = 1; } string b = 2;`, joint, "oneof o"},
		{joint, apart, ""},
		{joint, `oneof added { bool c = 3; } oneof renamed { string b = 2; string a = 1; }`, ""},
		{apart, `oneof o { string a = 1; bool c = 3; } optional string b = 2;`, ""},
		{entry + `repeated ItemsEntry items = 1;`, asMap, "cannot be read as map"},
		{`message Item { string key = 1; } repeated Item items = 1;`, asMap, "cannot be read as map"},
		{asMap, entry + `repeated ItemsEntry items = 1;`, ""},
	} {
		stored := protobuf.For(order(t, "message Order {"+c.old+"}", "")).Format()
		_, err := codec.Resolve(protobuf.For(order(t, "message Order {"+c.new+"}", "")), stored)
		if c.want == "" && err != nil || c.want != "" && (!errors.Is(err, codec.ErrIncompatible) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s to %s: got %v, want %q", c.old, c.new, err, c.want)
		}
	}
}

type keeper struct {
	last state.Value[*dynamicpb.Message]
}

func (k keeper) Process(_ *stream.Ctx[string, string], m *dynamicpb.Message) error {
	return k.last.Set(m)
}

func TestStateGainsAField(t *testing.T) {
	start := func(example *dynamicpb.Message, opts ...streamtest.Option) *streamtest.Harness[*dynamicpb.Message, string] {
		return streamtest.Process(t, func(*dynamicpb.Message) string { return "key" }, func(r *state.Registry) keeper {
			return keeper{state.ValueIn[*dynamicpb.Message](r, "last", state.Codec(protobuf.For(example)))}
		}, opts...)
	}
	old := order(t, `message Order { int32 id = 1; }`, "id: -7")
	before := start(old)
	before.Push(old)
	want := order(t, `message Order { int64 id = 1; string note = 2; }`, "id: -7")
	after := start(want, streamtest.From(before.Snapshot()))
	if got, ok := streamtest.Value[*dynamicpb.Message](after, "last", "key", state.Codec(protobuf.For(want))); !ok || !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
