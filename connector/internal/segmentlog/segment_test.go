package segmentlog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestRecordsAreCompressedAndReadBack(t *testing.T) {
	ctx, blobs := &connectortest.Context{LineageID: "lin", AttemptNumber: 1}, connectortest.NewStorage()
	w := NewWriter(ctx, blobs, 16<<10, codec.Format{ID: "text"})
	defer w.Close()
	record := func(i int64) string { return fmt.Sprint(i, strings.Repeat(" and again", 10)) }
	const records = 1000
	for i := range int64(records) {
		_ = append(w.BeginRecord(-1), "a record that is dropped"...)
		if err := w.EndRecord(append(w.BeginRecord(i), record(i)...)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	part := w.Cut(1)
	if first := part.Segments[0]; part.Validate() != nil || len(part.Segments) < 2 || first.Size > first.PlainSize()/4 {
		t.Errorf("the segments are %+v, want several that are compressed", part.Segments)
	}
	var next int64
	err := Scan(t.Context(), blobs, part.Files(), func(error) {}, func(data []byte, eventTime int64) error {
		if string(data) != record(next) || eventTime != next {
			return fmt.Errorf("record %d is %q at %d", next, data, eventTime)
		}
		next++
		return nil
	})
	if err != nil || next != records {
		t.Errorf("the scan has ended after %d records with %v", next, err)
	}
}

func TestSegmentOfMostlyCompressedRecordsIsStoredAsItIs(t *testing.T) {
	ctx, blobs := &connectortest.Context{LineageID: "lin", AttemptNumber: 1}, connectortest.NewStorage()
	w := NewWriter(ctx, blobs, 16<<10, codec.Format{ID: "text"})
	defer w.Close()
	for _, test := range []struct {
		compressed, other int
		asItIs            bool
	}{{900, 100, true}, {500, 500, false}} {
		want := []string{strings.Repeat("c", test.compressed), strings.Repeat("o", test.other)}
		err := errors.Join(
			w.EndCompressedRecord(append(w.BeginRecord(0), want[0]...)),
			w.EndRecord(append(w.BeginRecord(0), want[1]...)),
			w.Flush(t.Context()))
		if err != nil {
			t.Fatal(err)
		}
		part := w.Cut(1)
		if s := part.Segments[0]; part.Validate() != nil || (s.Size == s.PlainSize()) != test.asItIs {
			t.Errorf("%+v: the segments are %+v", test, part.Segments)
		}
		var got []string
		err = Scan(t.Context(), blobs, part.Files(), func(error) {}, func(data []byte, _ int64) error {
			got = append(got, string(data))
			return nil
		})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%+v: the scan returns %q, %v", test, got, err)
		}
	}
}

func TestNewerSegmentIsNotLost(t *testing.T) {
	_, err := decodeSegment([]byte("WEIRWLOG\x03\x00\x00\x00"), 12)
	expect.Newer(t, err)
	expect.ErrorIs(t, err, connector.ErrFatal)
	if errors.Is(err, ErrLost) {
		t.Errorf("the segment counts as lost: %v", err)
	}
}

func FuzzDecodeSegment(f *testing.F) {
	const record = "\x01\x00\x00\x0012345678a"
	f.Add(encodeSegment(nil, []byte(record)), uint16(headerBytes+len(record)))
	f.Add([]byte("WEIRWLOG\x01\x00\x00\x00"+record), uint16(0))
	f.Add([]byte("WEIRWLOG\x01\x00\x00\x00\xff\xff\xff\xff12345678"), uint16(0))
	f.Add([]byte("WEIRWLOG\x02\x00\x00\x00\xff\xff\xff\xff\x07"), uint16(20))
	f.Fuzz(func(t *testing.T, blob []byte, plainSize uint16) {
		records, err := decodeSegment(blob, int64(plainSize))
		if err != nil {
			return
		}
		size := 0
		err = scanRecords(records, func(record []byte, _ int64) error {
			size += recordHeaderBytes + len(record)
			return nil
		})
		if err == nil && size != len(records) {
			t.Errorf("the records cover %d of %d bytes", size, len(records))
		}
		again, err := decodeSegment(encodeSegment(nil, records), int64(headerBytes+len(records)))
		if err != nil || !bytes.Equal(again, records) {
			t.Errorf("%q is read back as %q, %v", records, again, err)
		}
	})
}
