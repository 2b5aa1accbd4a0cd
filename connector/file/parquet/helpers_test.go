package parquet

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	goparquet "github.com/parquet-go/parquet-go"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/splitreader"
)

var noon = time.Date(2026, 3, 1, 12, 0, 5, 0, time.UTC)

type cell[T any] struct{ V T }

// batches reads a file from a position, without a source.
func batches[T any](f file.Format[T], path string, content []byte, next int64, each func([]T)) error {
	size := int64(len(content))
	split := file.Split{Info: file.Info{Path: path, Size: size}, To: size, Next: next}
	r, err := f.Open(file.NewPart(context.Background(), file.FS(fstest.MapFS{path: {Data: content}}), split, file.Uncompressed))
	if err != nil {
		return err
	}
	var into splitreader.Batch[T]
	for err == nil {
		into.Vals = into.Vals[:0]
		into.Times = into.Times[:0]
		into.Ends = into.Ends[:0]
		err = r.Read(&into, 1024)
		each(into.Vals)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return errors.Join(err, r.Close())
}

func rowsAt[T any](path string, content []byte) (all []T, err error) {
	err = batches(Format[T](), path, content, file.Begin, func(rows []T) { all = append(all, rows...) })
	return all, err
}

func rowsOf[T any](content []byte) ([]T, error) { return rowsAt[T]("f", content) }

// fileOf makes a file with the column V and one row of the given entries.
func fileOf(t testing.TB, column goparquet.Node, entries ...goparquet.Value) []byte {
	t.Helper()
	var b bytes.Buffer
	w := goparquet.NewWriter(&b, goparquet.NewSchema("", goparquet.Group{"V": column}))
	_, err := w.WriteRows([]goparquet.Row{entries})
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func one(t testing.TB, column goparquet.Node, v any) []byte {
	return fileOf(t, column, goparquet.ValueOf(v).Level(0, 0, 0))
}

func plain[T any](t testing.TB, v T) []byte { return written(t, []cell[T]{{v}}, 1) }

func givesRow[T any](t *testing.T, content []byte, want T) {
	t.Helper()
	if got, err := rowsOf[T](content); err != nil || !reflect.DeepEqual(got, []T{want}) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func gives[T any](t *testing.T, content []byte, want T) {
	t.Helper()
	givesRow(t, content, cell[T]{want})
}

func refuses[T any](t *testing.T, content []byte, cause string) {
	t.Helper()
	got, err := rowsOf[cell[T]](content)
	if err == nil || len(got) > 0 || !strings.Contains(err.Error(), `column "V`) || !strings.Contains(err.Error(), cause) || len(err.Error()) > 500 {
		t.Errorf("got %+v, %.600v; want an error with %q", got, err, cause)
	}
}

type annotated struct {
	goparquet.Group
	typ goparquet.Type
}

func (a annotated) Type() goparquet.Type { return a.typ }

// Base is exported because an embedded pointer must be.
type Base struct{ ID int32 }

type tagged struct {
	Base
	Skipped  int              `parquet:"-"`
	Millis   int64            `parquet:"millis,timestamp(millisecond)"`
	At       time.Time        `parquet:"at,timestamp(microsecond)"`
	Days     int32            `parquet:"days,date"`
	Cents    int64            `parquet:"cents,decimal(2:18)"`
	Wide     [9]byte          `parquet:"wide,decimal(2:20)"`
	UUID     [16]byte         `parquet:"uuid,uuid"`
	UUIDText string           `parquet:"uuid_text,uuid"`
	Enum     string           `parquet:"enum,enum,dict"`
	JSON     cell[int]        `parquet:"json,json"`
	Raw      json.RawMessage  `parquet:"raw,json"`
	Lists    [][]int16        `parquet:"lists,list"`
	Optional []string         `parquet:"optional,list,optional"`
	Clock    time.Duration    `parquet:"clock,time(microsecond)"`
	Delta    int64            `parquet:"delta,delta"`
	Prefixed string           `parquet:"prefixed,delta"`
	Split    float32          `parquet:"split,split"`
	Map      map[string]int64 `parquet:"map"`
	Variant  any              `parquet:"variant,variant"`
	Wait     time.Duration
	Small    uint8
	Large    uint64
	Flag     bool
	Bytes    []byte
	Nested   *cell[[]cell[*string]]
}

func taggedRows(n int) []tagged {
	rows := make([]tagged, n)
	for i := range rows {
		rows[i] = tagged{
			Base: Base{int32(i)}, Millis: int64(i), At: noon.Add(time.Duration(i) * time.Hour), Days: int32(-i), Cents: 1999, Wide: [9]byte{8: 3},
			UUID: [16]byte{1}, UUIDText: "00112233-4455-6677-8899-aabbccddeeff", Enum: "ABC"[i%3:], JSON: cell[int]{i}, Raw: []byte(`[1]`),
			Clock: time.Second, Delta: int64(i) * 0x1234567890abcdef, Prefixed: strings.Repeat("p", i%7), Split: float32(i) / 3,
			Wait: time.Minute, Small: 200, Large: 1 << 62, Flag: i%3 == 0, Bytes: []byte{byte(i)},
		}
		r := &rows[i]
		if i%4 != 0 {
			r.Lists = [][]int16{{1, -2}, {}, {int16(i)}}
			r.Optional = []string{"x"}
			r.Map = map[string]int64{"a": 1}
			r.Nested, r.Variant = &cell[[]cell[*string]]{[]cell[*string]{{new("s")}, {}}}, map[string]any{"k": "v"}
		}
	}
	return rows
}

// likeLibrary compares with the generic reader of parquet-go, which earlier releases used. The types of
// the values in a row of the type any are left to the caller.
func likeLibrary[T any](t *testing.T, content []byte) {
	t.Helper()
	want, err := goparquet.Read[T](bytes.NewReader(content), int64(len(content)))
	if err != nil {
		t.Fatal(err)
	}
	got, err := rowsOf[T](content)
	if err != nil || len(got) != len(want) {
		t.Fatalf("%d of %d rows, %v", len(got), len(want), err)
	}
	for i := range got {
		if g, ok := any(got[i]).(map[string]any); ok {
			// Two *big.Float of one value differ in their fields.
			for _, row := range []map[string]any{g, any(want[i]).(map[string]any)} {
				if f, ok := row["wide"].(*big.Float); ok {
					row["wide"] = f.String()
				}
			}
		}
		if untyped := reflect.TypeFor[T]() == reflect.TypeFor[any](); !reflect.DeepEqual(got[i], want[i]) && (!untyped || text(got[i]) != text(want[i])) {
			t.Fatalf("row %d\n got %#v\nwant %#v", i, got[i], want[i])
		}
	}
}

// text describes a value without its pointers and the types of its numbers, which differ between the
// versions of parquet-go.
func text(v any) string {
	switch r := reflect.ValueOf(v); r.Kind() {
	case reflect.Pointer:
		if r.IsNil() {
			return text(nil)
		}
		return text(r.Elem().Interface())
	case reflect.Map:
		members := map[string]string{}
		for name, member := range r.Seq2() {
			members[name.String()] = text(member.Interface())
		}
		return fmt.Sprint(members)
	}
	return fmt.Sprint(v)
}
