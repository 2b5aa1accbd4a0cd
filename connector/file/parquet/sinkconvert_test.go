//go:build long

package parquet

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	meta "github.com/parquet-go/parquet-go/format"

	"github.com/weirstream/weir/codec"
)

func writtenAndRead[R, T any](t *testing.T, records ...T) []R {
	t.Helper()
	var content bytes.Buffer
	e, err := SinkFormat[T](Snappy).NewEncoder(&content)
	mustSucceed(t, err)
	_, err = e.Encode(records)
	if e.Buffered() == 0 {
		t.Error("the rows are not counted as buffered")
	}
	mustSucceed(t, errors.Join(err, e.Close()))
	rows, err := rowsOf[R](content.Bytes())
	mustSucceed(t, err)
	return rows
}

func TestSinkFormatConvertsTimeTypes(t *testing.T) {
	type row struct {
		A codec.UnixMillis   `parquet:",timestamp(microsecond)"`
		B codec.UnixMicros   `parquet:",timestamp"`
		C *codec.UnixSeconds `parquet:",timestamp(nanosecond)"`
		D codec.Timestamp    `parquet:",timestamp(millisecond)"`
		E *codec.Timestamp
		F []codec.Timestamp `parquet:",list"`
		G []cell[codec.Timestamp]
		H *codec.Timestamp
	}
	type times struct {
		A, B, C, D, E time.Time
		F             []time.Time
		G             []cell[time.Time]
		H             *time.Time
	}
	at := time.Date(2026, 3, 1, 12, 0, 5, 0, time.UTC)
	stamp := codec.Timestamp{Time: at}
	in := row{codec.UnixMillis(at.UnixMilli()), codec.UnixMicros(at.UnixMicro()), new(codec.UnixSeconds(at.Unix())), stamp, &stamp, []codec.Timestamp{stamp}, []cell[codec.Timestamp]{{stamp}}, nil}
	if got := writtenAndRead[times](t, in); !reflect.DeepEqual(got, []times{{at, at, at, at, at, []time.Time{at}, []cell[time.Time]{{at}}, nil}}) {
		t.Errorf("got %+v", got)
	}
	if got := writtenAndRead[row](t, &in); !reflect.DeepEqual(got, []row{in}) {
		t.Errorf("got %+v", got)
	}
	e, err := SinkFormat[row](Snappy).NewEncoder(new(bytes.Buffer))
	mustSucceed(t, err)
	for want, bad := range map[string]row{"more precise": {B: 1}, "column E: the time": {E: &codec.Timestamp{}}} {
		if n, err := e.Encode([]row{in, bad, in}); n != 1 || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("accepted %d records with the error %v, want 1 and %q", n, err, want)
		}
	}
}

// The library writes converted records with other code than unconverted records.
func TestConversionKeepsTheOtherColumns(t *testing.T) {
	type plain struct {
		sinkRow
		Count uint32   `parquet:",optional"`
		Note  string   `parquet:",optional"`
		List  []int    `parquet:",list,optional"`
		UUID  [16]byte `parquet:",uuid"`
		Wait  time.Duration
		Cents *int32            `parquet:",decimal(2:5)"`
		Epoch *codec.UnixMillis `parquet:",timestamp"`
	}
	type converted struct {
		plain
		codec.UnixMillis
	}
	for _, row := range []plain{{}, {sinkRow: sinkRows()[1], List: []int{}}, {sinkRows()[0], 1 << 31, "a", []int{0}, [16]byte{1}, time.Second, new(int32(-5)), new(codec.UnixMillis(7))}} {
		got, want := writtenAndRead[cell[any]](t, cell[converted]{converted{row, 1}})[0].V.(map[string]any), writtenAndRead[cell[any]](t, cell[plain]{row})[0].V
		delete(got, "UnixMillis")
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestMetadataEntryWithoutValue(t *testing.T) {
	entries := []meta.KeyValue{{Key: "a", Value: "gone"}, {Key: "b", Value: "kept"}}
	data, err := thrift.Marshal(new(thrift.CompactProtocol), &meta.FileMetaData{
		KeyValueMetadata: entries,
		RowGroups:        []meta.RowGroup{{Columns: []meta.ColumnChunk{{MetaData: meta.ColumnMetaData{KeyValueMetadata: entries}}}}},
	})
	mustSucceed(t, err)
	data = bytes.ReplaceAll(data, []byte("\x18\x04gone"), nil)
	content := append(append([]byte("PAR1"), data...), byte(len(data)), 0, 0, 0, 'P', 'A', 'R', '1')
	footer, err := readFooter(bytes.NewReader(content), int64(len(content)), 1<<20)
	mustSucceed(t, err)
	entries[0].Value = ""
	for _, got := range [][]meta.KeyValue{footer.KeyValueMetadata, footer.RowGroups[0].Columns[0].MetaData.KeyValueMetadata} {
		if !reflect.DeepEqual(got, entries) {
			t.Errorf("got %v", got)
		}
	}
}
