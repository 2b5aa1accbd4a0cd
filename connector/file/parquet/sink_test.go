//go:build long

package parquet

import (
	"bytes"
	"errors"
	"io"
	"math"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/filesink"
)

type sinkItem struct {
	Name string
	At   *time.Time `parquet:"At,timestamp(microsecond)"`
}

type sinkRow struct {
	Base
	Text   string `parquet:"text,dict"`
	Small  int8
	Big    uint64
	Real   float32
	Flag   bool
	Maybe  *int64
	Bytes  []byte
	Fixed  [2]byte
	At     time.Time `parquet:"At,timestamp(microsecond)"`
	Nanos  time.Time `parquet:"Nanos,optional"`
	Day    int32     `parquet:"Day,date"`
	Price  int64     `parquet:"Price,decimal(2:10)"`
	Tags   []string  `parquet:"Tags,list"`
	Plain  []int16
	Items  []sinkItem `parquet:"Items,list"`
	Item   *sinkItem
	Counts map[string]int
	Names  map[int8]string
	Hidden chan int `parquet:"-"`
}

func sinkRows() []sinkRow {
	at := time.Date(2026, 3, 1, 12, 0, 5, 123456000, time.UTC)
	return []sinkRow{
		{
			Base{1}, "Müller", -8, math.MaxUint64, 1.5, true, new(int64(0)), []byte{0xff}, [2]byte{1, 2}, at, at, 20513, -1999, []string{"a", ""}, []int16{-1, 2},
			[]sinkItem{{"x", &at}, {"y", nil}}, &sinkItem{"z", &at}, map[string]int{"k": -1}, map[int8]string{-3: "v"}, nil,
		},
		{Base: Base{2}, Bytes: []byte{}, Tags: []string{}, Plain: []int16{}, Items: []sinkItem{}, Counts: map[string]int{}, Names: map[int8]string{}},
	}
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestSinkFormatRoundTrip(t *testing.T) {
	for _, how := range []Compression{Snappy, Zstd, Gzip, Uncompressed} {
		var content bytes.Buffer
		e, err := SinkFormat[sinkRow](how).NewEncoder(&content)
		mustSucceed(t, err)
		for _, row := range sinkRows() {
			_, err = e.Encode([]sinkRow{row})
			if e.Buffered() == 0 {
				t.Error("a row is not counted as buffered")
			}
			mustSucceed(t, errors.Join(err, e.Flush()))
			if e.Buffered() != 0 {
				t.Errorf("%d bytes are buffered after Flush", e.Buffered())
			}
		}
		mustSucceed(t, e.Close())
		if got, err := rowsOf[sinkRow](content.Bytes()); err != nil || !reflect.DeepEqual(got, sinkRows()) {
			t.Errorf("got %#v, %v", got, err)
		}
	}
}

func TestSinkFormatRejectsValuesThatWouldChange(t *testing.T) {
	var content bytes.Buffer
	e, err := SinkFormat[sinkRow](Snappy).NewEncoder(&content)
	mustSucceed(t, err)
	bad := map[string]sinkRow{
		"column text: the text is not valid UTF-8": {Text: "\xff"},
		"column Tags: the text":                    {Tags: []string{"", "\xff"}},
		"column Item: column Name: the text":       {Item: &sinkItem{Name: "\xff"}},
		"column Counts: the text":                  {Counts: map[string]int{"\xff": 1}},
		"the years 1677 to 2262":                   {Nanos: time.Date(2300, 1, 1, 0, 0, 0, 0, time.UTC)},
		"more than 10 digits":                      {Price: -1e10},
	}
	for want, row := range bad {
		if n, err := e.Encode([]sinkRow{{}, row, {}}); n != 1 || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("accepted %d records with the error %v, want 1 and %q", n, err, want)
		}
	}
	mustSucceed(t, e.Close())
	if got, err := rowsOf[sinkRow](content.Bytes()); err != nil || len(got) != len(bad) {
		t.Errorf("got %d rows, %v", len(got), err)
	}
}

func sinkRefuses[T any](t *testing.T, want string) {
	t.Helper()
	if _, err := SinkFormat[T](Snappy).NewEncoder(io.Discard); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestSinkFormatRefusesTypesThatWouldChange(t *testing.T) {
	type node struct{ Next *node }
	sinkRefuses[int](t, "must be structs")
	sinkRefuses[node](t, "recursive")
	sinkRefuses[cell[big.Int]](t, "no exported field")
	sinkRefuses[cell[any]](t, "cannot write")
	sinkRefuses[cell[[][]int]](t, "cannot write")
	sinkRefuses[cell[[]*int]](t, "cannot write")
	sinkRefuses[struct{ *Base }](t, "give the field a name")
	sinkRefuses[struct {
		A int
		B int `parquet:"A"`
	}](t, "second Parquet column")
	sinkRefuses[struct {
		Day time.Time `parquet:"day,date"`
	}](t, `tag option "date"`)
	sinkRefuses[struct {
		N int `parquet:"n,list"`
	}](t, `tag option "list"`)
	sinkRefuses[struct {
		S string `parquet:"s,split"`
	}](t, "cannot be written as Parquet")
	whole := filesink.New(filesink.Local(t.TempDir()), SinkFormat[Base](Snappy), filesink.Compressed(filesink.Gzip))
	if _, err := whole.NewCommitter(&connectortest.Context{}); err == nil || !strings.Contains(err.Error(), "compressed as a whole") {
		t.Errorf("got the error %v", err)
	}
}

func TestSinkFormatRefusesTagsThatWouldChangeOrBreakFiles(t *testing.T) {
	type level uint8
	type other struct{ N int }
	for _, c := range []struct {
		of        any
		tag, want string
	}{
		{[]uint8{}, `parquet:"v,list"`, `option "list"`},
		{[]level{}, `parquet:"v,list"`, `option "list"`},
		{false, `parquet:"v,dict"`, `option "dict"`},
		{new(false), `parquet:"v,dict"`, `option "dict"`},
		{[]bool{}, `parquet:"v,list,dict"`, `option "dict"`},
		{other{}, `parquet:"v,optional"`, `option "optional"`},
		{[]int{}, `parquet:"v,optional"`, `option "optional"`},
		{int64(0), `parquet:"v,decimal(12:10)"`, "is invalid"},
		{int64(0), `parquet:"v,decimal(-1:10)"`, "is invalid"},
		{int32(0), `parquet:"v,decimal(2:10)"`, "from 1 to 9"},
		{[0]byte{}, ``, "cannot write"},
		{"", `json:"-"`, "excluded from JSON"},
	} {
		row := reflect.StructOf([]reflect.StructField{{Name: "V", Type: reflect.TypeOf(c.of), Tag: reflect.StructTag(c.tag)}})
		if _, err := rowCheckOf(row, false); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got the error %v, want %q", row, err, c.want)
		}
	}
}

func TestSinkFormatChecksHiddenEmbeddedFields(t *testing.T) {
	type created struct {
		At time.Time `parquet:"created"`
	}
	type paid struct {
		At time.Time `parquet:"paid"`
	}
	type row struct {
		created
		paid
		N int
	}
	e, err := SinkFormat[row](Snappy).NewEncoder(io.Discard)
	mustSucceed(t, err)
	at := time.Unix(0, 0)
	if n, err := e.Encode([]row{{created{at}, paid{at}, 1}, {created{at}, paid{at.AddDate(8000, 0, 0)}, 2}}); n != 1 || err == nil || !strings.Contains(err.Error(), "column paid") {
		t.Errorf("accepted %d records with the error %v", n, err)
	}
	sinkRefuses[struct {
		cell[int]
		V string
	}](t, "second Parquet column")
	sinkRefuses[struct {
		big.Int
		N int
	}](t, "no exported field")
}

func TestSinkFormatWritesPointers(t *testing.T) {
	var content bytes.Buffer
	e, err := SinkFormat[*sinkRow](Snappy).NewEncoder(&content)
	mustSucceed(t, err)
	rows := sinkRows()
	if n, err := e.Encode([]*sinkRow{&rows[0], &rows[1], nil}); n != 2 || err == nil {
		t.Errorf("accepted %d records with the error %v", n, err)
	}
	mustSucceed(t, e.Close())
	if got, err := rowsOf[sinkRow](content.Bytes()); err != nil || !reflect.DeepEqual(got, rows) {
		t.Errorf("got %#v, %v", got, err)
	}
}

func TestSinkAcceptance(t *testing.T) {
	connectortest.TestSink(t, func(t *testing.T) connectortest.SinkCase[cell[int], filesink.Committable] {
		t.Parallel()
		dir := t.TempDir()
		seen := map[string][]cell[int]{} // by content, so that each file is decoded once
		return connectortest.SinkCase[cell[int], filesink.Committable]{
			Sink: func() connector.Sink[cell[int], filesink.Committable] {
				return filesink.New(filesink.Local(dir), SinkFormat[cell[int]](Snappy), filesink.RollAge(time.Hour))
			},
			Record: func(n int) cell[int] { return cell[int]{n} },
			Read: func() (numbers []int, _ error) {
				paths, err := filepath.Glob(filepath.Join(dir, "*.parquet"))
				for _, path := range paths {
					content, err := os.ReadFile(path)
					if err == nil && seen[string(content)] == nil {
						seen[string(content)], err = rowsOf[cell[int]](content)
					}
					if err != nil {
						return nil, err
					}
					for _, row := range seen[string(content)] {
						numbers = append(numbers, row.V)
					}
				}
				return numbers, err
			},
		}
	})
}

func TestInteropSinkOutput(t *testing.T) {
	python := os.Getenv("WEIR_PYTHON")
	if python == "" {
		t.Skip("WEIR_PYTHON is not set")
	}
	dir, ctx := t.TempDir(), &connectortest.Context{}
	for _, how := range []Compression{Snappy, Zstd, Gzip, Uncompressed} {
		sink := filesink.New(filesink.Local(dir), SinkFormat[sinkRow](how), filesink.FolderByTime("year=2006"))
		w, err := sink.NewWriter(ctx)
		mustSucceed(t, err)
		committer, err := sink.NewCommitter(ctx)
		mustSucceed(t, err)
		for _, commit := range []bool{true, false} {
			mustSucceed(t, errors.Join(w.Write(sinkRows(), []int64{0, 0}), w.Flush(t.Context())))
			committables, err := w.PreCommit(1)
			mustSucceed(t, err)
			if commit {
				mustSucceed(t, committer.Commit(t.Context(), committables))
			}
		}
		mustSucceed(t, errors.Join(w.Close(), committer.Close()))
	}
	if out, err := exec.CommandContext(t.Context(), python, "testdata/read_sink.py", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
