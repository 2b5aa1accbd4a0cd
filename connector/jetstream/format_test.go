package jetstream

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
)

var (
	sampleCursor      = cursor{Stream: "IN", Filter: "in.*", Created: 1_700_000_000_000_000_001, Next: 17, Time: 1_700_000_001_000_000_001, Stop: 90, Holes: 2, Horizon: 40, AtEdge: true}
	sampleEnumeration = Enumeration{enumeration{Stream: "IN", Filters: []string{"in.*", "in.a.>"}, Bounded: true, Unassigned: []cursor{sampleCursor}}}
	samplePlace       = place{Marker: 3_000_002, Checkpoint: 4, Records: 999}
	sampleIntent      = intent{Version: 1, Created: 1_700_000_000_000_000_001, Base: 12, From: samplePlace, To: 4_000_001}
	sampleMessage     = Message{Subject: "out.a", Data: []byte("data"), Header: nats.Header{"A": {"1", ""}, "B": {"2"}}}
)

func decodeLogRecord(data []byte) (m Message, err error) {
	err = logRecord(data).decode(&m)
	return m, err
}

// format is a stored format with a sample.
type format struct {
	sample any
	encode func(any) []byte
	decode func([]byte) (any, error)
}

func formatOf[T any](sample T, encode func([]byte, T) ([]byte, error), decode func([]byte) (T, error)) format {
	return format{sample, func(v any) []byte { data, _ := encode(nil, v.(T)); return data }, func(data []byte) (any, error) { return decode(data) }}
}

var formats = map[string]format{
	"split-1.json":         formatOf(Split{sampleCursor}, splitCodec{}.Append, splitCodec{}.Decode),
	"enumeration-1.json":   formatOf(sampleEnumeration, enumerationCodec{}.Append, enumerationCodec{}.Decode),
	"intent-1.json":        formatOf(sampleIntent, func(_ []byte, i intent) ([]byte, error) { return json.Marshal(i) }, decodeIntent),
	"record-1.bin":         formatOf(sampleMessage, func(dst []byte, m Message) ([]byte, error) { return appendLogRecord(dst, &m), nil }, decodeLogRecord),
	"marker-1.json":        markerFormat(nil),
	"marker-1-author.json": markerFormat(&author{Sink: "5d41402abc4b2a76", Lineage: "7291f27a9a8b9bb4"}),
}

func markerFormat(a *author) format {
	sample := markerValue{Version: markerVersion, Place: &samplePlace, Author: a}
	return formatOf(sample, func(_ []byte, v markerValue) ([]byte, error) { return []byte(encodeMarker(v)), nil },
		func(data []byte) (markerValue, error) { return decodeMarker(string(data)) })
}

func TestGoldenFiles(t *testing.T) {
	for name, f := range formats {
		if got, err := f.decode(golden.File(t, "testdata/"+name, f.encode(f.sample))); err != nil || !reflect.DeepEqual(got, f.sample) {
			t.Errorf("%s holds %+v, %v; want %+v", name, got, err, f.sample)
		}
	}
	// A job finds its markers and intents by these names.
	subjects := strings.Join(markerSubjects([]string{"plain", "out.>", "a.*.b", "_weir.OUT.*"}, markerID(writeahead.Key{Lineage: "l", Operator: "out"})), "\n")
	if stored := string(golden.File(t, "testdata/marker-subjects-1.txt", []byte(subjects))); stored != subjects {
		t.Errorf("the subjects of markers are\n%s\nand were\n%s", subjects, stored)
	}
}

func TestNewerMarkersAndIntents(t *testing.T) {
	for _, name := range []string{"marker-1.json", "intent-1.json"} {
		_, err := formats[name].decode([]byte(`{"version":2}`))
		expect.Newer(t, err)
	}
}

// fuzzFormat checks that a decoded value has a stable encoding.
func fuzzFormat(f *testing.F, name string) {
	format := formats[name]
	f.Add(format.encode(format.sample))
	f.Fuzz(func(t *testing.T, data []byte) {
		v, err := format.decode(data)
		if err != nil {
			return
		}
		if again, err := format.decode(format.encode(v)); err != nil || !slices.Equal(format.encode(again), format.encode(v)) {
			t.Errorf("%+v becomes %+v, %v", v, again, err)
		}
	})
}

func FuzzSplit(f *testing.F)       { fuzzFormat(f, "split-1.json") }
func FuzzEnumeration(f *testing.F) { fuzzFormat(f, "enumeration-1.json") }
func FuzzIntent(f *testing.F)      { fuzzFormat(f, "intent-1.json") }
func FuzzLogRecord(f *testing.F)   { fuzzFormat(f, "record-1.bin") }
func FuzzMarker(f *testing.F)      { fuzzFormat(f, "marker-1.json") }
