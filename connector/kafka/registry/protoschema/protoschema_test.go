package protoschema

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/prototest"
	"github.com/weirstream/weir/internal/testutil/prototest/trippb"
)

var shop = prototest.Files{
	"base/currency.proto": `syntax = "proto3"; package base; enum Currency { EUR = 0; CHF = 1; }`,
	"base/money.proto": `syntax = "proto3"; package base; import "base/currency.proto";
		message Money { int64 cents = 1; Currency currency = 2; }`,
	"shop.proto": `syntax = "proto3"; package shop; import "base/money.proto"; import "google/protobuf/timestamp.proto";
		message Order {
			string id = 1; base.Money total = 2; google.protobuf.Timestamp at = 3; map<string, int32> tags = 4; repeated Line lines = 5;
			message Line { string sku = 1; optional sint32 count = 2; }
			message Note { string text = 1; sint32 rank = 2; }
		}
		message Refund { string id = 1; }`,
}

// samples has the content and the message indexes of each message of shop.proto.
var samples = map[string]struct{ content, indexes string }{
	"shop.Order":      {`id: "ä" total { cents: -5 currency: CHF } at { seconds: 1709296200 } tags { key: "a" value: 1 } lines { sku: "s" }`, "\x00"},
	"shop.Refund":     {`id: "r"`, "\x02\x02"},
	"shop.Order.Note": {`text: "t"`, "\x04\x00\x04"},
	"shop.Order.Line": {`sku: "s" count: -2`, "\x04\x00\x02"},
}

func sample(t testing.TB, name string) *dynamicpb.Message {
	t.Helper()
	return shop.Message(t, "shop.proto", name, samples[name].content)
}

func newFake(t *testing.T) *srfake.Registry {
	s := srfake.New()
	t.Cleanup(s.Close)
	return s
}

func newCodec(t *testing.T, url string, example *dynamicpb.Message, opts ...registry.Option) codec.Codec[*dynamicpb.Message] {
	t.Helper()
	r, err := registry.New(sr.URLs(url))
	if err != nil {
		t.Fatal(err)
	}
	c, err := New(r, example, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// registerText registers the files of shop as text, as Java producers do, and returns the
// id of shop.proto. Subjects begin with a prefix.
func registerText(t *testing.T, url, prefix string) int {
	t.Helper()
	client, err := sr.NewClient(sr.URLs(url))
	if err != nil {
		t.Fatal(err)
	}
	var id int
	var refs []sr.SchemaReference
	for _, path := range []string{"base/currency.proto", "base/money.proto", "shop.proto"} {
		if id, err = client.RegisterSchema(t.Context(), prefix+path, sr.Schema{Schema: shop[path], Type: sr.TypeProtobuf, References: refs}, -1, -1); err != nil {
			t.Fatal(err)
		}
		refs = []sr.SchemaReference{{Name: path, Subject: prefix + path, Version: 1}}
	}
	return id
}

func record(t *testing.T, id int, indexes string, m proto.Message) []byte {
	t.Helper()
	b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), indexes...), m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func wantRead(t *testing.T, url string, src []byte, want *dynamicpb.Message) {
	t.Helper()
	if got, err := newCodec(t, url, want).Decode(src); err != nil || !proto.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestWrapAppliesTheOptionsOfTheCodec(t *testing.T) {
	r, err := registry.New(sr.URLs(newFake(t).URL()))
	expect.NoError(t, err)
	want := &trippb.Trip{Name: "\xff"} // Only the generated methods accept this text.
	fast, err := protobuf.New(want, protobuf.VTProtobuf())
	expect.NoError(t, err)
	c, err := Wrap(r, fast, registry.Subject("trips"))
	expect.NoError(t, err)
	src, err := c.Append(nil, want)
	expect.NoError(t, err)
	if got, err := c.Decode(src); err != nil || !proto.Equal(got, want) || string(src) != "\x00\x00\x00\x00\x01\x00\x0a\x01\xff" {
		t.Errorf("got %v, %v from %x", got, err, src)
	}
	_, err = Wrap(r, c)
	expect.Error(t, err, "make it with protobuf.New")
}

type fault int

const (
	ofRecord fault = iota
	temporary
	fatal
)

func wantError(t *testing.T, err error, kind fault, text string) {
	t.Helper()
	_, undecodable := errors.AsType[*codec.DecodeError](err)
	if err == nil || !strings.Contains(err.Error(), text) || undecodable != (kind == ofRecord) ||
		errors.Is(err, codec.ErrUnavailable) == undecodable || errors.Is(err, connector.ErrFatal) != (kind == fatal) {
		t.Errorf("got %v, want fault %d with %q", err, kind, text)
	}
}

// checkRoundTrips writes and reads each message, also under a schema in text.
func checkRoundTrips(t *testing.T, url, prefix string) {
	textID := registerText(t, url, prefix+"text-")
	for name, s := range samples {
		want, subject := sample(t, name), registry.Subject(prefix+name)
		wantRead(t, url, record(t, textID, s.indexes, want), want)
		for _, option := range []registry.Option{registry.LookUp(), registry.UseLatest(), registry.UseID(textID)} {
			b, err := newCodec(t, url, want, registry.Subject(prefix+"text-shop.proto"), option).Append(nil, want)
			if err != nil || string(b) != string(record(t, textID, s.indexes, want)) {
				t.Errorf("%s: wrote %x with the schema in text, which has id %d: %v", name, b, textID, err)
			}
		}
		b, err := newCodec(t, url, want, subject).Append(nil, want)
		if err != nil || !strings.HasPrefix(string(b[5:]), s.indexes) {
			t.Fatalf("%s: wrote %x, %v", name, b, err)
		}
		wantRead(t, url, b, want)
		if again, err := newCodec(t, url, want, subject, registry.LookUp()).Append(nil, want); err != nil || string(again) != string(b) {
			t.Errorf("%s: with LookUp wrote %x, %v, want %x", name, again, err, b)
		}
	}
}

func TestRoundTrips(t *testing.T) {
	s := newFake(t)
	checkRoundTrips(t, s.URL(), "")
	if !s.SubjectExists("base/currency.proto") || s.SubjectExists("google/protobuf/timestamp.proto") {
		t.Error("want subjects for the imports, except for well-known types")
	}
}

func TestIndexCountedWithoutMapEntries(t *testing.T) {
	s, want := newFake(t), sample(t, "shop.Order.Line")
	wantRead(t, s.URL(), record(t, registerText(t, s.URL(), ""), "\x04\x00\x00", want), want)
}

// Package kafka puts a header before the data, even if the data has its own schema id.
func TestCopiedHeaderBeforeASchemaID(t *testing.T) {
	url := newFake(t).URL()
	id := registerText(t, url, "")
	for name, s := range samples {
		data := record(t, id, s.indexes, sample(t, name))
		for _, indexes := range []string{"", "\x00", "\x02\x02", s.indexes} {
			for _, headerID := range []int{id, 999} {
				header := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(headerID)), indexes...)
				wantRead(t, url, append(header, data...), sample(t, name))
			}
		}
	}
}

func TestOneofsAndMaps(t *testing.T) {
	const joint, asMap = `oneof o { string a = 1; string b = 2; }`, `map<string, string> items = 1;`
	file := func(fields string) string { return `syntax = "proto3"; message M {` + fields + `}` }
	for _, c := range []struct{ written, read, want string }{
		{`string a = 1; string b = 2;`, joint, "oneof o"},
		{`optional string a = 1; optional string b = 2;`, joint, "oneof o"},
		{joint, joint, ""},
		{`message Item { string key = 1; } repeated Item items = 1;`, asMap, "cannot be read as map"},
		{`map<string, string> renamed = 1;`, asMap, ""},
		{`repeated ItemsEntry items = 1; message ItemsEntry { option map_entry = true; string key = 1; string value = 2; }`, asMap, ""},
	} {
		s, reader := newFake(t), prototest.Files{"m.proto": file(c.read)}.Message(t, "m.proto", "M", "")
		s.SeedSchema("m", 1, 1, sr.Schema{Schema: file(c.written), Type: sr.TypeProtobuf})
		_, err := newCodec(t, s.URL(), reader).Decode(record(t, 1, "\x00", reader))
		if c.want != "" {
			wantError(t, err, ofRecord, c.want)
		} else if err != nil {
			t.Errorf("%s: %v", c.written, err)
		}
	}
}

func TestUndecodableRecords(t *testing.T) {
	s, order := newFake(t), sample(t, "shop.Order")
	id := registerText(t, s.URL(), "")
	s.SeedSchema("avro", 1, 100, sr.Schema{Schema: `"string"`})
	c := newCodec(t, s.URL(), order)
	for text, src := range map[string][]byte{
		`written as "shop.Refund"`:               record(t, id, "\x02\x02", sample(t, "shop.Refund")),
		"of type AVRO, not PROTOBUF":             record(t, 100, "\x00", order),
		"name no message":                        record(t, id, "\x02\x08", order),
		"is this the registry":                   record(t, 999, "\x00", order),
		"not in the schema registry wire format": {1, 2},
		"invalid wire-format":                    append(record(t, id, "\x00", order), 0xff),
		"indexes after the schema id":            record(t, id, "", nil),
	} {
		_, err := c.Decode(src)
		wantError(t, err, ofRecord, text)
	}
}

func TestChangedFields(t *testing.T) {
	s := newFake(t)
	src := record(t, registerText(t, s.URL(), ""), "\x00", sample(t, "shop.Order"))
	for _, c := range []struct{ path, old, new, want string }{
		{"shop.proto", "string id = 1; base", "string id = 1; bool added = 9; base", ""},
		{"shop.proto", "string id = 1; base", "int64 id = 1; base", "shop.Order.id"},
		{"shop.proto", "google.protobuf.Timestamp at", "Refund at", "shop.Order.at"},
		{"base/money.proto", "int64 cents", "int32 cents", "base.Money.cents"},
	} {
		files := maps.Clone(shop)
		files[c.path] = strings.Replace(files[c.path], c.old, c.new, 1)
		_, err := newCodec(t, s.URL(), files.Message(t, "shop.proto", "shop.Order", "")).Decode(src)
		if c.want != "" || err != nil {
			wantError(t, err, ofRecord, c.want+" (number")
		}
	}
}

func TestRegistryFailures(t *testing.T) {
	s, order := newFake(t), sample(t, "shop.Order")
	src := record(t, registerText(t, s.URL(), ""), "\x00", order)
	var status, requests atomic.Int32
	s.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		requests.Add(1)
		code := int(status.Load())
		if code == 0 || code == http.StatusNotFound && !strings.HasPrefix(r.URL.Path, "/subjects") {
			return false
		}
		http.Error(w, fmt.Sprintf(`{"error_code":%d01,"message":"no"}`, code), code)
		return true
	})
	c := newCodec(t, s.URL(), order, registry.Subject("out"))
	for code, kind := range map[int32]fault{503: temporary, 401: fatal, 404: fatal} {
		status.Store(code)
		_, err := c.Decode(src)
		wantError(t, err, kind, "schema registry at")
		_, err = c.Append(nil, order)
		wantError(t, err, kind, "schema registry at")
	}
	status.Store(0)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	bound := c.(codec.ContextBinder[*dynamicpb.Message]).WithContext(ctx)
	_, err := bound.Decode(src)
	wantError(t, err, temporary, "canceled")
	if _, err := c.Decode(src); err != nil {
		t.Fatal(err)
	}
	before := requests.Load()
	if _, err := bound.Decode(src); err != nil || requests.Load() != before {
		t.Errorf("a known schema was fetched again: %v", err)
	}
	s.SeedSchema("broken", 1, 100, sr.Schema{Schema: "message {", Type: sr.TypeProtobuf})
	_, err = c.Decode(record(t, 100, "\x00", order))
	wantError(t, err, fatal, "cannot be parsed")
	_, err = newCodec(t, s.URL(), order, registry.Subject("absent"), registry.LookUp()).Append(nil, order)
	wantError(t, err, fatal, "leave out registry.LookUp")
}

func FuzzWriterSchema(f *testing.F) {
	reader := sample(f, "shop.Order").Descriptor()
	serialized, err := schemaOf(reader.ParentFile(), map[string]*payload.Schema{})
	if err != nil {
		f.Fatal(err)
	}
	for _, s := range samples {
		f.Add(shop["shop.proto"], []byte(s.indexes))
		f.Add(serialized.Text, []byte(s.indexes))
	}
	f.Fuzz(func(t *testing.T, schema string, src []byte) {
		w, err := parseWriter(schema, nil, reader)
		if err != nil {
			return
		}
		for _, fields := range w.shape.Types {
			fields.Describe(src)
		}
		if m, _, size, err := w.root.find(src); err == nil && (m == nil || size < 1 || size > len(src)) {
			t.Errorf("found %v in %d of %d bytes", m, size, len(src))
		}
	})
}

func TestSchemaSyntaxes(t *testing.T) {
	for _, text := range []string{
		`syntax = "proto2"; message M { required int32 n = 1; optional group G = 2 { optional int32 x = 1; } }`,
		`edition = "2023"; message M { int32 n = 1; oneof o { M next = 2; E e = 3; } enum E { A = 0; } }`,
	} {
		s, want := newFake(t), prototest.Files{"m.proto": text}.Message(t, "m.proto", "M", "n: 1")
		s.SeedSchema("m", 1, 1, sr.Schema{Schema: text, Type: sr.TypeProtobuf})
		wantRead(t, s.URL(), record(t, 1, "\x00", want), want)
	}
}
