package funcsink

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/writeahead"
)

func TestRestartRepeatsBatchesAndKeysWithAnotherBatchSize(t *testing.T) {
	first := &service{fail: func(ctx context.Context, call int, batch []int) error {
		if slices.Contains(batch, 7) {
			return errDown
		}
		return rejectMultiples(ctx, call, batch)
	}}
	var dead []string
	c := &connectortest.Context{}
	sink := WriteAhead(codec.Int(), first.write, BatchSize(3), Retries(0), deadLetters(&dead))
	committables, err := preCommit(c, sink, 1, 2, 3, 5, 7)
	want(t, "error", err, nil)
	want(t, "batches before the commit", first.batches, nil)
	wantError(t, commit(c, sink, committables), false, "the service is down")

	second := &service{fail: rejectMultiples}
	c = &connectortest.Context{Storage: c.Storage, AttemptNumber: 1, FirstCheckpointID: 2}
	want(t, "error", commit(c, WriteAhead(codec.Int(), second.write, BatchSize(1), deadLetters(&dead)), committables), nil)
	want(t, "batches", second.batches, [][]int{{1, 2, 3}, {1, 2}, {5, 7}})
	want(t, "keys", second.keys, first.keys)
	want(t, "published records", c.Counter(publishedCounter), 4)
}

func TestLargeRecordsEndABatchOfTheLog(t *testing.T) {
	var lengths []int
	sink := WriteAhead(codec.String(), func(_ context.Context, batch []string) error {
		lengths = append(lengths, len(batch))
		return nil
	})
	c := &connectortest.Context{}
	w, err := sink.NewWriter(c)
	if err != nil {
		t.Fatal(err)
	}
	half, whole := strings.Repeat("x", 2<<20), strings.Repeat("x", 5<<20)
	records := []string{"small", half, half, whole, "small", "small"}
	want(t, "error", errors.Join(w.Write(records, make([]int64, len(records))), w.Flush(t.Context())), nil)
	committables, err := w.PreCommit(1)
	want(t, "error", errors.Join(err, w.Close(), commit(c, sink, committables)), nil)
	want(t, "lengths of the batches", lengths, []int{3, 1, 2})
}

// pickyCodec cannot encode even numbers.
type pickyCodec struct {
	codec.Codec[int]
	err error
}

func (c pickyCodec) Append(dst []byte, n int) ([]byte, error) {
	if n%2 == 0 {
		return append(dst, "partial"...), c.err
	}
	return c.Codec.Append(dst, n)
}

func TestRecordThatCannotBeEncoded(t *testing.T) {
	s, picky := &service{}, pickyCodec{codec.Int(), errors.New("even")}
	_, err := preCommit(&connectortest.Context{}, WriteAhead(picky, s.write), 1, 2)
	wantError(t, err, true, `cannot write the record "2" with event time`)

	var dead []string
	c, sink := &connectortest.Context{}, WriteAhead(picky, s.write, BatchSize(2), deadLetters(&dead))
	committables, err := preCommit(c, sink, 2, 1, 4, 3, 6)
	want(t, "error", errors.Join(err, commit(c, sink, committables)), nil)
	want(t, "batches", s.batches, [][]int{{1, 3}})
	want(t, "dead letters", dead, []string{"@2000: even", "@4000: even", "@6000: even"})

	dead, picky.err = nil, codec.ErrUnavailable
	_, err = preCommit(&connectortest.Context{}, WriteAhead(picky, s.write, deadLetters(&dead)), 2)
	wantError(t, err, false, "unavailable")
	want(t, "dead letters during an outage of the codec", dead, nil)
}

func TestLogSurvivesACompatibleChangeOfTheRecordType(t *testing.T) {
	type before struct{ N int }
	type after struct {
		N     int
		Added string
	}
	oldCodec, err1 := codec.For[before]()
	newCodec, err2 := codec.For[after]()
	c := &connectortest.Context{}
	w, err3 := WriteAhead(oldCodec, func(context.Context, []before) error { return errDown }).NewWriter(c)
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	want(t, "error", errors.Join(w.Write([]before{{7}}, []int64{0}), w.Flush(t.Context())), nil)
	committables, err := w.PreCommit(1)
	want(t, "error", errors.Join(err, w.Close()), nil)

	incompatible := WriteAhead(codec.Bool(), func(context.Context, []bool) error { return nil })
	wantError(t, commit(c, incompatible, committables), true, "run the previous version of the job")
	var got []after
	want(t, "error", commit(c, WriteAhead(newCodec, func(_ context.Context, batch []after) error {
		got = batch
		return nil
	}), committables), nil)
	want(t, "records", got, []after{{N: 7}})
}

func readFile(t testing.TB, name string) []byte {
	data, err := os.ReadFile("testdata/v1/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// storedEntries is the codec of the checked-in entry.
type storedEntries struct {
	entryCodec
	format codec.Format
}

func (c storedEntries) Format() codec.Format { return c.format }

func TestPublishesVersion1(t *testing.T) {
	var stored storedEntries
	want(t, "error", json.Unmarshal(readFile(t, "format.json"), &stored.format), nil)
	c := &connectortest.Context{}
	w, err := writeahead.Idempotent(stored, func(context.Context, *writeahead.Batch[[]byte]) error { return errDown }).NewWriter(c)
	if err != nil {
		t.Fatal(err)
	}
	want(t, "error", w.Write([][]byte{readFile(t, "entry")}, []int64{connector.NoTimestamp}), nil)
	committables, err := w.PreCommit(1)
	want(t, "error", errors.Join(err, w.Close()), nil)

	var calls [][]string
	var dead []string
	sink := WriteAhead(codec.String(), func(ctx context.Context, batch []string) error {
		if calls = append(calls, append(batch, IdempotencyKey(ctx))); len(calls) == 1 {
			return Reject(1, errDown)
		}
		return nil
	}, deadLetters(&dead))
	want(t, "error", commit(c, sink, committables), nil)
	want(t, "calls", calls, [][]string{{"first", "", "third", "00010203-0405-4607-8809-0a0b0c0d0e0f"}, {"first", "third", "45ac77c5-7442-4c0c-81ba-61e15926b516"}})
	want(t, "dead letters", dead, []string{"@-2: the service is down"})
}

func TestUnknownFormatOfTheLogIsRefused(t *testing.T) {
	for _, f := range []codec.Format{{ID: entryFormatID, Version: 2, Schema: "{}"}, {ID: "string", Version: 1}, {ID: entryFormatID, Version: 1, Schema: "{"}} {
		if _, err := recordFormat(f); err == nil {
			t.Errorf("the format %+v is accepted", f)
		}
	}
}

func FuzzEntry(f *testing.F) {
	entry := readFile(f, "entry")
	for _, n := range []int{0, keyBytes, keyBytes + recordHeaderBytes, len(entry) - 1, len(entry)} {
		f.Add(entry[:n])
	}
	f.Fuzz(func(t *testing.T, entry []byte) {
		var again []byte
		key, err := scanEntry(entry, func(record []byte, eventTime int64) error {
			encoded := append(make([]byte, recordHeaderBytes), record...)
			putRecordHeader(encoded, eventTime)
			again = append(again, encoded...)
			return nil
		})
		if err != nil {
			wantError(t, err, true, "is corrupt")
			return
		}
		want(t, "entry", append(key[:], again...), entry)
	})
}
