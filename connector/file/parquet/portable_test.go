//go:build long

package parquet

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type untaggedTime struct{ Untagged time.Time }

type portableRow struct {
	Row      sinkRow
	Time     time.Time
	MayTime  *time.Time
	Times    []time.Time
	Stamp    codec.Timestamp
	Millis   time.Time `parquet:",timestamp"`
	Nested   []untaggedTime
	Tagged   [16]byte `parquet:",uuid"`
	Typed    uuid.UUID
	Optional uuid.UUID `parquet:",optional"`
	MayID    *uuid.UUID
	IDs      []uuid.UUID
	Kind     string `parquet:",enum"`
}

func portableRows() []portableRow {
	rows, id := sinkRows(), uuid.NameSpaceDNS
	at := rows[0].At
	return []portableRow{
		{rows[0], at, &at, []time.Time{at, {}}, codec.Timestamp{Time: at}, at.Truncate(time.Second), []untaggedTime{{at}}, id, id, id, &id, []uuid.UUID{id, {}}, "a"},
		{Row: rows[1], Times: []time.Time{}, Nested: []untaggedTime{}, IDs: []uuid.UUID{}},
	}
}

// commitTo writes and commits records, and returns the log.
func commitTo[T any](t *testing.T, sink *filesink.Sink[T], records ...T) string {
	t.Helper()
	var log strings.Builder
	ctx := &connectortest.Context{Log: slog.New(slog.NewTextHandler(&log, nil))}
	w, err := sink.NewWriter(ctx)
	mustSucceed(t, err)
	c, err := sink.NewCommitter(ctx)
	mustSucceed(t, errors.Join(err, w.Write(records, make([]int64, len(records))), w.Flush(t.Context())))
	held, err := w.PreCommit(1)
	mustSucceed(t, errors.Join(err, c.Commit(t.Context(), held), w.Close(), c.Close()))
	return log.String()
}

func TestPortableFormatRoundTrip(t *testing.T) {
	var content bytes.Buffer
	e, err := PortableSinkFormat[portableRow](Snappy).NewEncoder(&content)
	mustSucceed(t, err)
	rows := portableRows()
	rows[0].Time = rows[0].Time.Add(999 * time.Nanosecond)
	_, err = e.Encode(rows)
	mustSucceed(t, errors.Join(err, e.Close()))
	if got, err := rowsOf[portableRow](content.Bytes()); err != nil || !reflect.DeepEqual(got, portableRows()) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, portableRows())
	}
	_, err = rowsOf[struct {
		Kind [16]byte `parquet:",uuid"`
	}](content.Bytes())
	expect.Error(t, err, "Kind")
}

func TestPortableTimesNeedNoCopy(t *testing.T) {
	type visit struct {
		Hidden   int       `parquet:"-"`
		At       time.Time `parquet:"at"`
		Left     *time.Time
		Optional time.Time  `parquet:",optional"`
		Items    []sinkItem `parquet:"items,list"`
	}
	at := sinkRows()[0].At
	want := []visit{{0, at, &at, at, []sinkItem{{"x", &at}}}, {Items: []sinkItem{}}}
	format := PortableSinkFormat[*visit](Snappy).(sinkFormat[*visit])
	if _, ok := tagsInsteadOf(format.conversion, reflect.TypeFor[*visit]()); !ok || format.Warning() != "" {
		t.Errorf("without a copy: %t; warning %q", ok, format.Warning())
	}
	var content bytes.Buffer
	e, err := format.NewEncoder(&content)
	mustSucceed(t, err)
	_, err = e.Encode([]*visit{&want[0], &want[1]})
	mustSucceed(t, errors.Join(err, e.Close()))
	if got, err := rowsOf[visit](content.Bytes()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestPortableFormatRefusesNanoseconds(t *testing.T) {
	_, err := PortableSinkFormat[struct {
		At int64 `parquet:",timestamp(nanosecond)"`
	}](Snappy).NewEncoder(io.Discard)
	expect.Error(t, err, "At", "Spark", "timestamp(microsecond)")
}

func TestColumnsThatSparkRefusesGetOneWarning(t *testing.T) {
	to := filesink.Local(t.TempDir())
	sink := filesink.New(to, SinkFormat[portableRow](Snappy))
	log := commitTo(t, sink) + commitTo(t, sink)
	for part, want := range map[string]int{"Nested.Untagged (nanoseconds)": 1, "Tagged (UUID)": 1, "Typed (UUID)": 1, "PortableSinkFormat": 1, "Millis": 0} {
		if strings.Count(log, part) != want {
			t.Errorf("want %q %d times in %s", part, want, log)
		}
	}
	if log := commitTo(t, filesink.New(to, PortableSinkFormat[portableRow](Snappy))); log != "" {
		t.Errorf("the portable format logs %s", log)
	}
}

func TestRealSparkReadsPortableOutput(t *testing.T) {
	python := os.Getenv("WEIR_PYTHON")
	if python == "" {
		t.Skip("WEIR_PYTHON is not set")
	}
	dir := t.TempDir()
	in := func(name string) filesink.Destination { return filesink.Local(filepath.Join(dir, name)) }
	for _, how := range []Compression{Snappy, Zstd, Gzip, Uncompressed} {
		commitTo(t, filesink.New(in("types"), PortableSinkFormat[portableRow](how)), portableRows()...)
	}
	type place struct{ Name string }
	places := []place{{""}, {"New York"}, {"Köln 東京"}, {"a/b=c:d+e"}, {"5%20"}, {"[*]?{\\}\n"}, {"_x"}}
	byCity := func(p place) string { return filesink.HiveFolder("city", p.Name) }
	commitTo(t, filesink.New(in("parquet"), PortableSinkFormat[place](Snappy)).WithFolder(byCity), places...)
	commitTo(t, filesink.New(in("json"), filesink.JSONLines[place](), filesink.Compressed(filesink.Gzip)).WithFolder(byCity), places...)
	mustSucceed(t, os.WriteFile(filepath.Join(dir, "parquet", "_weir", "_1.weir-data"), []byte("staged"), 0o666))

	// Spark must refuse the output that the sink warns of.
	commitTo(t, filesink.New(in("nanoseconds"), SinkFormat[untaggedTime](Snappy)), untaggedTime{time.Unix(1, 0)})
	commitTo(t, filesink.New(in("uuid"), SinkFormat[cell[uuid.UUID]](Snappy)), cell[uuid.UUID]{})
	commitTo(t, filesink.New(in("empty"), SinkFormat[place](Snappy)).WithFolder(func(p place) string { return "city=" + p.Name }), places[:2]...)
	if out, err := exec.CommandContext(t.Context(), python, "--spark", "testdata/read_spark.py", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
