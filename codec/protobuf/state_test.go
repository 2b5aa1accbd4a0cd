//go:build long

package protobuf_test

// These tests cover the messages that state stores without a codec.

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/gofeaturespb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/internal/encoding/protoshape"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/identical"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/prototest"
	"github.com/weirstream/weir/internal/testutil/prototest/trippb"
)

type enriched struct {
	Fleet  string
	Name   *wrapperspb.StringValue
	Seen   []*timestamppb.Timestamp
	Trips  map[int]*trippb.Trip
	Opaque *trippb.Opaque
	Parts  []enriched
}

func sample() enriched {
	name := wrapperspb.String("ann")
	name.ProtoReflect().SetUnknown([]byte{0x78, 1})
	next := &trippb.Trip{End: &trippb.Trip_Distance{Distance: math.NaN()}, Delays: []int32{-1, 2}}
	trip := &trippb.Trip{Mode: trippb.Mode_MODE_BUS, End: &trippb.Trip_Next{Next: next}, Stops: map[string]*trippb.Stop{"b": {Name: "B"}, "a": {}}}
	opaque := trippb.Opaque_builder{Inner: trippb.Opaque_builder{Count: new(int32(0))}.Build()}.Build()
	return enriched{
		Fleet: "blue", Name: name, Seen: []*timestamppb.Timestamp{{Seconds: 1e9, Nanos: 5}, nil, {}},
		Trips: map[int]*trippb.Trip{7: trip}, Opaque: opaque, Parts: []enriched{{Name: wrapperspb.String("")}},
	}
}

func inState[T any](t testing.TB) *anycodec.Codec {
	t.Helper()
	c, err := anycodec.TypeOf[T]().State()
	expect.NoError(t, err)
	return c
}

func encode[T any](t testing.TB, c *anycodec.Codec, v T) []byte {
	t.Helper()
	src, err := c.Append(nil, erased.RefTo(&v))
	expect.NoError(t, err)
	return src
}

// restore reads a stored value as a restore does.
func restore[T any](c *anycodec.Codec, stored codec.Format, src []byte) (v T, err error) {
	decode, _, err := c.Resolve(stored)
	if err == nil {
		err = decode(src, erased.RefTo(&v))
	}
	return v, err
}

func same[T any](a, b T) bool {
	return identical.Of(reflect.TypeFor[T]())(erased.RefTo(&a), erased.RefTo(&b))
}

func shown(t testing.TB, f codec.Format, src []byte) string {
	t.Helper()
	untyped, ok := codec.Untyped(f)
	if !ok {
		t.Fatalf("no untyped decoder for %s", f.Schema)
	}
	v, err := untyped(src)
	expect.NoError(t, err)
	text, err := json.Marshal(codec.JSONValue(v))
	expect.NoError(t, err)
	return string(text)
}

// The file has the schemas of state and of rows, each with the bytes of a value and that value without its type.
func TestGoldenMessagesInState(t *testing.T) {
	codecs := []*anycodec.Codec{inState[enriched](t), anycodec.TypeOf[enriched]().Row()}
	var text []byte
	for _, c := range codecs {
		src := encode(t, c, sample())
		text = fmt.Appendf(text, "%s\n%x\n%s\n", c.Format.Schema, src, shown(t, c.Format, src))
	}
	stored := string(golden.File(t, "testdata/state-v1.txt", text))
	if stored != string(text) {
		t.Errorf("got\n%s\nwant\n%s", text, stored)
	}
	lines := strings.Split(stored, "\n")
	for i := range codecs {
		var src []byte
		_, err := fmt.Sscanf(lines[3*i+1], "%x", &src)
		expect.NoError(t, err)
		for _, c := range codecs {
			got, err := restore[enriched](c, codec.Format{ID: "avro", Version: 1, Schema: lines[3*i]}, src)
			if err != nil || !same(got, sample()) {
				t.Errorf("got %v, %v, want %v", got, err, sample())
			}
		}
	}
}

func FuzzMessagesInState(f *testing.F) {
	c := inState[enriched](f)
	untyped, _ := codec.Untyped(c.Format)
	f.Add(encode(f, c, sample()))
	f.Add([]byte("\x00\x02\x0c\x13\x08\x01\x14\x1a\x00\x00\x00\x00\x00")) // The name has an unknown group.
	f.Fuzz(func(t *testing.T, src []byte) {
		_, untypedErr := untyped(src)
		v, err := restore[enriched](c, c.Format, src)
		if err != nil {
			return
		}
		again, err := restore[enriched](c, c.Format, encode(t, c, v))
		if err != nil || !same(again, v) {
			t.Errorf("got %v, %v, want %v; without the type: %v", again, err, v, untypedErr)
		}
	})
}

func TestStateKeepsExtensionsAndIncompleteMessages(t *testing.T) {
	type holder struct {
		Features descriptorpb.FeatureSet
		Part     *descriptorpb.UninterpretedOption_NamePart // Both of its fields are required.
	}
	want := &holder{Part: &descriptorpb.UninterpretedOption_NamePart{NamePart: new("a")}}
	proto.SetExtension(&want.Features, gofeaturespb.E_Go, &gofeaturespb.GoFeatures{LegacyUnmarshalJsonEnum: new(true)})
	c := inState[*holder](t)
	got, err := restore[*holder](c, c.Format, encode(t, c, want))
	if err != nil || !same(got, want) || !proto.HasExtension(&got.Features, gofeaturespb.E_Go) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestStateRefusesInvalidText(t *testing.T) {
	v := enriched{Name: wrapperspb.String("\xff")}
	_, err := inState[enriched](t).Append(nil, erased.RefTo(&v))
	expect.Error(t, err, "wrapperspb.StringValue", "invalid UTF-8")
}

func TestEqualMessagesAreIdentical(t *testing.T) {
	used := sample()
	used.Parts = append(used.Parts, sample())
	fresh := sample()
	fresh.Parts = append(fresh.Parts, sample())
	encode(t, inState[enriched](t), used) // It fills the caches.
	if !same(used, fresh) {
		t.Error("the caches of equal messages count")
	}
	fresh.Parts[1].Name.ProtoReflect().SetUnknown(nil)
	if same(used, fresh) {
		t.Error("an unknown field in an inner value does not count")
	}
	used.Parts[1].Parts, fresh.Parts = used.Parts, []enriched{used.Parts[0], sample()}
	fresh.Parts[1].Parts = fresh.Parts
	if !same(used, fresh) {
		t.Error("equal cycles differ")
	}
}

func TestRestoreAppliesTheRulesOfProtobufAtAnyDepth(t *testing.T) {
	c := inState[enriched](t)
	src := encode(t, c, sample())
	for _, change := range []struct{ now, stored, want string }{
		{`"kind":"int64"`, `"kind":"int32"`, ""},
		{`"name":"nanos"`, `"name":"fraction"`, ""},
		{`"2":{"kind":"int32"`, `"9":{"kind":"int32"`, ""},
		{`"kind":"int32"`, `"kind":"int64"`, "field Seen[] has changed: field google.protobuf.Timestamp.nanos (number 2) was written as"},
		{`"kind":"bool","oneof":1`, `"kind":"bool"`, "oneof end would keep only one"},
		{`"message":"google.protobuf.StringValue"`, `"message":"shop.Name"`, "field Name is message shop.Name in the snapshot"},
	} {
		stored := c.Format
		stored.Schema = strings.Replace(stored.Schema, change.now, change.stored, 1)
		got, err := restore[enriched](c, stored, src)
		switch {
		case stored == c.Format:
			t.Errorf("the schema lacks %s", change.now)
		case change.want != "":
			expect.Error(t, err, change.want)
		case err != nil || !same(got, sample()):
			t.Errorf("%s: got %v, %v", change.stored, got, err)
		}
	}
}

func gainsMessage[Old any](t *testing.T, old Old) {
	t.Helper()
	type now struct {
		Fleet string
		At    time.Time
		Name  *wrapperspb.StringValue
	}
	before, after := anycodec.TypeOf[Old](), anycodec.TypeOf[now]()
	for from, to := range map[*anycodec.Codec]*anycodec.Codec{
		inState[Old](t): inState[now](t), cmp.Or(inState[Old](t).Replaced, inState[Old](t)): inState[now](t), before.Row(): after.Row(),
	} {
		got, err := restore[now](to, from.Format, encode(t, from, old))
		if err != nil || got.Fleet != "blue" || got.At.Unix() != 7 || got.Name != nil {
			t.Errorf("from %s: got %v, %v", from.Format.Describe(), got, err)
		}
	}
}

func TestStructGainsAMessage(t *testing.T) {
	type inAvro struct {
		Fleet string
		At    time.Time
	}
	type inJSON struct {
		Fleet string
		At    time.Time
		Stops map[int]int `json:",omitempty"`
	}
	gainsMessage(t, inAvro{"blue", time.Unix(7, 0)})
	gainsMessage(t, inJSON{Fleet: "blue", At: time.Unix(7, 0)})
}

func TestStateGainsAndLosesTheCodec(t *testing.T) {
	want := sample().Name
	inferred, given := inState[*wrapperspb.StringValue](t), anycodec.Of(protobuf.For(want))
	for from, to := range map[*anycodec.Codec]*anycodec.Codec{inferred: given, given: inferred} {
		got, err := restore[*wrapperspb.StringValue](to, from.Format, encode(t, from, want))
		if err != nil || !proto.Equal(got, want) {
			t.Errorf("from %s: got %v, %v", from.Format.ID, got, err)
		}
	}
	_, _, err := inState[*trippb.Trip](t).Resolve(given.Format)
	expect.Error(t, err, "written as", "StringValue")
	_, err = codec.Resolve(protobuf.For(&trippb.Trip{}), inferred.Format)
	expect.Error(t, err, "written as", "StringValue")
}

// textualName stores its message by its own methods.
type textualName struct{ Name *wrapperspb.StringValue }

func (n textualName) MarshalText() ([]byte, error) { return []byte(n.Name.GetValue()), nil }

func (n *textualName) UnmarshalText(text []byte) error {
	n.Name = wrapperspb.String(string(text))
	return nil
}

func TestTypesThatNeededNoCodecKeepTheirForm(t *testing.T) {
	type omitting struct {
		Text  textualName
		Cache *wrapperspb.StringValue `avro:"-"`
	}
	type inJSON struct {
		Stops  map[int]int
		AsJSON *wrapperspb.StringValue `avro:"-"`
		Hidden *wrapperspb.StringValue `avro:"-" json:"-"`
	}
	for c, want := range map[*anycodec.Codec]string{
		inState[omitting](t):            "struct{Text string}",
		inState[inJSON](t):              "struct{Stops []struct{key int64; value int64}; AsJSON JSON}",
		anycodec.TypeOf[inJSON]().Row(): "struct{Stops []struct{key int64; value int64}; AsJSON JSON}",
	} {
		if got := c.Format.Describe(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRefusedMessages(t *testing.T) {
	_, err := codec.For[enriched]()
	expect.Error(t, err, "enriched.Name", "protobuf.For")
	_, err = keygroup.NewEncoding[*wrapperspb.StringValue]()
	expect.Error(t, err, "cannot be a key", "Protobuf message")
	_, err = anycodec.TypeOf[map[*wrapperspb.StringValue]int]().State()
	expect.Error(t, err, "keys hold a Protobuf message")
	_, err = anycodec.TypeOf[[]*dynamicpb.Message]().State()
	expect.Error(t, err, "dynamic Protobuf message", "protobuf.For")
	_, err = anycodec.TypeOf[struct {
		Name  *wrapperspb.StringValue
		Extra any
	}]().State()
	expect.Error(t, err, ".Extra: a value of type interface")
}

func TestUntypedShowsEveryKindOfField(t *testing.T) {
	m := prototest.Files{"a.proto": `syntax = "proto2"; enum E { A = 0; B = 1; } message M {
		optional int32 a = 1; optional sint32 b = 2; optional sint64 c = 3; optional uint64 d = 4; optional sfixed32 e = 5;
		repeated float f = 6 [packed = true]; repeated E g = 7; optional bytes h = 8; map<int32, bool> i = 9;
		optional group J = 10 { optional fixed64 k = 1; } optional uint32 l = 11; optional string unset = 12; }`,
	}.Message(t, "a.proto", "M", `a: -1 b: -2 c: -3 d: 18446744073709551615 e: -5 f: [1.5, nan] g: [B, A] h: "x" i { key: -9 value: true } J { k: 10 } l: 11`)
	m.SetUnknown([]byte{0x7a, 1, 'y'})
	wire, err := proto.Marshal(m)
	expect.NoError(t, err)
	text, err := json.Marshal(map[string]any{"type": "bytes", "logicalType": schema.MessageType, schema.MessageKey: protoshape.Of(m.Descriptor())})
	expect.NoError(t, err)
	got := shown(t, codec.Format{ID: "avro", Version: 1, Schema: string(text)}, append(binary.AppendVarint(nil, int64(len(wire))), wire...))
	const want = `{"a":-1,"b":-2,"c":-3,"d":18446744073709551615,"e":-5,"f":[1.5,"NaN"],"g":["B","A"],"h":"eA==","i":{"-9":true},"j":{"k":10},"l":11,"15":["eQ=="]}`
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
