//go:build long

package postgres

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/file/parquet"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/gotype/dump"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// TestStructShapesInEveryFormat sends each shape through every sink and its source. It is in this
// package because PostgreSQL has no source, so that the test reads the fields that the sink finds.
func TestStructShapesInEveryFormat(t *testing.T) {
	at := time.Date(2026, 3, 1, 12, 0, 5, 0, time.UTC)
	type Base struct{ ID int64 }
	type inner struct {
		N int64 `csv:"inner_n" parquet:"inner_n" avro:"inner_n" db:"inner_n"`
	}
	type embedded struct {
		N int64
		Base
	}
	checkShape(t, embedded{1, Base{2}}, "N=1 Base.ID=2", nil)
	type pointer struct {
		N int64
		*Base
	}
	checkShape(t, pointer{1, &Base{2}}, "N=1 Base.ID=2", refusals{"csv": "embed the struct by value", "parquet": "give the field a name"})
	type hidden struct {
		inner
		N int64
	}
	checkShape(t, hidden{inner{1}, 2}, "inner.N=1 N=2", nil)
	type excluded struct {
		Base `csv:"-" parquet:"-" avro:"-" db:"-"`
		N    int64 `json:"count"`
	}
	checkShape(t, excluded{N: 1}, "N=1", nil)
	type notInJSON struct {
		Secret int64 `json:"-"`
		N      int64
	}
	checkShape(t, notInJSON{N: 1}, "Secret=0 N=1", refusals{"parquet": "excluded from JSON"})
	type withTime struct {
		time.Time
		N int64
	}
	checkShape(t, withTime{at, 1}, "Time="+dump.Value(at)+" N=1", refusals{"avro": "Time"})
	type withTimePointer struct {
		*time.Time
		N int64
	}
	checkShape(t, withTimePointer{&at, 1}, "Time="+dump.Value(&at)+" N=1", refusals{"avro": "Time"})
	type withTimestamp struct {
		codec.Timestamp
		N int64
	}
	checkShape(t, withTimestamp{codec.Timestamp{Time: at}, 1}, "Timestamp.Time="+dump.Value(at)+" N=1", refusals{"avro": "Time"})
	type timeTypes struct {
		At    codec.Timestamp
		Epoch codec.UnixMillis `parquet:",timestamp(microsecond)"`
	}
	stamp := codec.Timestamp{Time: at}
	checkShape(t, timeTypes{stamp, 5}, "At="+dump.Value(stamp)+" Epoch=5", nil)
}

// refusals maps a format to a part of the error with which it refuses a shape.
type refusals map[string]string

func checkShape[T any](t *testing.T, record T, wantFields string, refused refusals) {
	t.Helper()
	for name, roundTrip := range map[string]func(T) ([]T, error){
		"csv":                  throughFile(t, filesink.CSV[T](filesink.KeepFormulas()), file.CSV[T]()),
		"csv without a header": throughFile(t, filesink.CSV[T](filesink.NoHeader(), filesink.KeepFormulas()), file.CSV[T](file.NoHeader())),
		"parquet":              throughFile(t, parquet.SinkFormat[T](parquet.Snappy), parquet.Format[T]()),
		"avro":                 throughAvro[T],
	} {
		got, err := roundTrip(record)
		if want := refused[strings.Fields(name)[0]]; want != "" {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%T as %s: got the error %v, want %q", record, name, err, want)
			}
		} else if err != nil || !reflect.DeepEqual(got, []T{record}) {
			t.Errorf("%T as %s: got %s, %v", record, name, dump.Value(got), err)
		}
	}
	r, err := column.NewRecordType(reflect.TypeFor[T]())
	expect.NoError(t, err)
	var fields []string
	for _, f := range r.Fields {
		value := f.In(erased.RefTo(&record)).Reflect(f.Type).Elem()
		fields = append(fields, f.GoName+"="+dump.Value(value.Interface()))
	}
	if got := strings.Join(fields, " "); got != wantFields {
		t.Errorf("%T in PostgreSQL: got %s, want %s", record, got, wantFields)
	}
}

func throughFile[T any](t *testing.T, sink filesink.Format[T], source file.Format[T]) func(T) ([]T, error) {
	return func(record T) ([]T, error) {
		var content bytes.Buffer
		e, err := sink.NewEncoder(&content)
		if err != nil {
			return nil, err
		}
		_, err = e.Encode([]T{record})
		expect.NoError(t, errors.Join(err, e.Close()))
		run, err := connectortest.StartSource(file.Source("part", source, file.In(file.FS(fstest.MapFS{"part": {Data: content.Bytes()}}))), 1, nil, nil)
		expect.NoError(t, err)
		defer run.Close()
		err = run.Run(t.Context())
		return run.Values(), err
	}
}

func throughAvro[T any](record T) ([]T, error) {
	server := srfake.New()
	defer server.Close()
	client, err := registry.New(sr.URLs(server.URL()))
	if err != nil {
		return nil, err
	}
	c, err := registry.Avro[T](client, registry.Subject("shapes"))
	if err != nil {
		return nil, err
	}
	data, err := c.Append(nil, record)
	if err != nil {
		return nil, err
	}
	got, err := c.Decode(data)
	return []T{got}, err
}
