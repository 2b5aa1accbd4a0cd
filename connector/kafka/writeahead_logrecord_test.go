package kafka

import (
	"bytes"
	"os"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func storedFile(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile("testdata/writeahead/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestStoredLogRecord(t *testing.T) {
	data := storedFile(t, "record-v1.bin")
	want := &kgo.Record{Topic: "orders", Partition: -1, Key: []byte("k"), Headers: []kgo.RecordHeader{{Key: "empty", Value: []byte{}}, {Key: "trace", Value: []byte("7")}}}
	if got, err := (logRecordCodec{}).Decode(data); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v: %v", got, err)
	}
	if got, err := (logRecordCodec{}).Append(nil, want); err != nil || !bytes.Equal(got, data) {
		t.Errorf("encoded %x: %v", got, err)
	}
	for n := range data {
		if _, err := (logRecordCodec{}).Decode(data[:n]); err == nil {
			t.Errorf("decoded a record that is cut to %d bytes", n)
		}
	}
	var d logRecordDecoder
	var r kgo.Record
	allocations := testing.AllocsPerRun(1000, func() {
		if err := d.decode(&r, data); err != nil {
			t.Fatal(err)
		}
	})
	if allocations != 0 {
		t.Errorf("%v allocations per record", allocations)
	}
}

func FuzzLogRecord(f *testing.F) {
	f.Add(storedFile(f, "record-v1.bin"))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := logRecordCodec{}.Decode(data)
		if err != nil {
			return
		}
		again, _ := logRecordCodec{}.Append(nil, r)
		if back, err := (logRecordCodec{}).Decode(again); err != nil || !reflect.DeepEqual(back, r) {
			t.Errorf("%+v came back as %+v: %v", r, back, err)
		}
	})
}

func TestStoredMarker(t *testing.T) {
	for name, want := range map[string]markerValue{
		"marker-v1.json":         {Version: 1, Marker: 7_000_002, Job: "orders"},
		"marker-v1-topic.json":   {Version: 1, Marker: 7_000_002, Job: "orders", Topic: "large-orders", Bounded: true},
		"marker-v1-offsets.json": {Version: 1, Marker: 7_000_002, Job: "orders", Previous: 6_000_001, Offsets: lastOffsets{"large-orders": {0: 41, 2: 17}}},
	} {
		data := storedFile(t, name)
		if got, err := decodeMarker(data); !reflect.DeepEqual(got, want) || err != nil {
			t.Errorf("%s: decoded %+v: %v", name, got, err)
		}
		if got, err := encodeMarker(want); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%s: encoded %s: %v", name, got, err)
		}
	}
	for _, invalid := range []string{"", "null", `{"version":1}`, `{"version":1,"marker":-1}`, `{"marker":1}`} {
		if m, err := decodeMarker([]byte(invalid)); err == nil {
			t.Errorf("decoded %q as %+v", invalid, m)
		}
	}
}

func FuzzMarkerRecord(f *testing.F) {
	f.Add(storedFile(f, "marker-v1.json"))
	f.Add(storedFile(f, "marker-v1-offsets.json"))
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := decodeMarker(data)
		if err != nil || data == nil {
			return
		}
		again, _ := encodeMarker(m)
		if back, err := decodeMarker(again); err != nil || back.Marker != m.Marker {
			t.Errorf("%+v came back as %+v: %v", m, back, err)
		}
	})
}
