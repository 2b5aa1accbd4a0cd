//go:build long

package protoschema

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/internal/testutil/prototest/trippb"
)

// confluent sends a request to testdata/serializers.py and decodes its answer.
func confluent(t *testing.T, format, url string, request, answer any) {
	t.Helper()
	input, err := json.Marshal(request)
	if err != nil {
		t.Fatal(err)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), os.Getenv("WEIR_PYTHON"), "testdata/serializers.py", format, url)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, &stderr)
	}
	if err := json.Unmarshal(out, answer); err != nil {
		t.Fatal(err)
	}
}

func needPython(t *testing.T) {
	t.Helper()
	if os.Getenv("WEIR_PYTHON") == "" {
		t.Skip("set WEIR_PYTHON to the absolute path of scripts/python.sh")
	}
}

// serializedFiles returns the descriptors of the imports of a file, then its own.
func serializedFiles(t *testing.T, file protoreflect.FileDescriptor) (files [][]byte) {
	for i := range file.Imports().Len() {
		files = append(files, serializedFiles(t, file.Imports().Get(i).FileDescriptor)...)
	}
	b, err := proto.Marshal(protodesc.ToFileDescriptorProto(file))
	if err != nil {
		t.Fatal(err)
	}
	return append(files, b)
}

func TestInteropProtobuf(t *testing.T) {
	needPython(t)
	url := newFake(t).URL()
	records, contents := map[string][]byte{}, map[string]string{}
	for name, s := range samples {
		m := sample(t, name)
		b, err := newCodec(t, url, m, registry.Subject("go-"+name)).Append(nil, m)
		if err != nil {
			t.Fatal(err)
		}
		records[name], contents[name] = b, s.content
	}
	files := serializedFiles(t, sample(t, "shop.Order").Descriptor().ParentFile())
	var written map[string][]byte
	confluent(t, "protobuf", url, map[string]any{"files": files, "records": records, "contents": contents}, &written)
	for name := range samples {
		wantRead(t, url, written[name], sample(t, name))
		r := kafka.Record{Value: written[name+" value"], Headers: []kafka.Header{{Key: "__value_schema_id", Value: written[name+" header"]}}}
		wantRead(t, url, r.ValueWithSchemaID(), sample(t, name))
	}
}

type audit struct {
	By string `json:"by"`
}

// payment has the kinds of fields whose schema is easy to infer wrongly. Python validates
// what Go writes against that schema.
type payment struct {
	audit
	ID      int64            `json:"id,string"`
	At      codec.Timestamp  `json:"at"`
	Sent    codec.UnixMillis `json:"sent"`
	Amount  float64          `json:"amount"`
	Raw     []byte           `json:"raw"`
	Tags    []string         `json:"tags"`
	Counts  map[string]int   `json:"counts"`
	Note    *string          `json:"note"`
	Extra   any              `json:"extra"`
	Refunds []payment        `json:"refunds,omitempty"`
}

func TestInteropJSON(t *testing.T) {
	needPython(t)
	url := newFake(t).URL()
	r, err := registry.New(sr.URLs(url))
	if err != nil {
		t.Fatal(err)
	}
	c, err := registry.JSON[payment](r, registry.Subject("go-value"))
	if err != nil {
		t.Fatal(err)
	}
	want := payment{
		audit: audit{"ä"}, ID: 7, At: codec.Timestamp{Time: time.Date(2024, 3, 1, 12, 30, 0, 0, time.UTC)},
		Sent: 1709296200123, Amount: 19.99, Raw: []byte{1}, Extra: true, Refunds: []payment{{Tags: []string{"a"}}},
	}
	b, err := c.Append(nil, want)
	if err != nil {
		t.Fatal(err)
	}
	var written []byte
	confluent(t, "json", url, b, &written)
	if got, err := c.Decode(written); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func TestInteropSeveralTypes(t *testing.T) {
	needPython(t)
	checkSeveralTypes(t, newFake(t).URL(), "topic")
}

func TestRealSeveralTypes(t *testing.T) {
	needPython(t)
	url, topic := newReal(t)
	checkSeveralTypes(t, url, topic)
}

// checkSeveralTypes lets Confluent's deserializers check the records of three types that Weir writes, and reads those
// that Confluent's serializers write, with each strategy for subjects.
func checkSeveralTypes(t *testing.T, url, topic string) {
	r := newClient(t, url)
	request := map[string]any{"topic": topic, "files": serializedFiles(t, trippb.File_trip_proto)}
	strategies := func(topic string) map[string]registry.Option {
		return map[string]registry.Option{
			"topic":        registry.Subject(topic + "-value"),
			"record":       registry.RecordNameStrategy(),
			"topic-record": registry.TopicRecordNameStrategy(topic),
		}
	}
	for name, option := range strategies(topic + "-avro") {
		request["avro "+name] = encodeAll(t, must(registry.AvroOneOf[accountEvent](r, option)), accountEvents()...)
	}
	for name, option := range strategies(topic + "-protobuf") {
		request["protobuf "+name] = encodeAll(t, must(OneOf[tripEvent](r, option)), tripEvents()...)
	}
	var written map[string][][]byte
	confluent(t, "several", url, request, &written)
	for name := range strategies("") {
		wantDecoded(t, must(registry.AvroOneOf[accountEvent](r)), written["avro "+name], accountEvents(),
			func(a, b accountEvent) bool { return reflect.DeepEqual(a, b) })
		wantDecoded(t, must(OneOf[tripEvent](r)), written["protobuf "+name], tripEvents(), sameTrip)
	}
}
