//go:build long

package filesink

import (
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/prototest/trippb"
	"github.com/weirstream/weir/stream"
)

// encode returns the file of some records, and the indexes of the bad records.
func encode[T any](t *testing.T, format Format[T], records ...T) (content string, rejected []int) {
	var b strings.Builder
	e := must(format.NewEncoder(&b))
	for i := 0; i < len(records); {
		n, err := e.Encode(records[i:])
		i += n
		if err != nil {
			rejected = append(rejected, i)
			i++
		}
	}
	check(t, e.Close())
	return b.String(), rejected
}

func wantEncoded[T any](t *testing.T, format Format[T], records []T, want string, wantRejected ...int) {
	t.Helper()
	if got, rejected := encode(t, format, records...); got != want || !slices.Equal(rejected, wantRejected) {
		t.Errorf("got %q without the records %v, want %q without %v", got, rejected, want, wantRejected)
	}
}

func wantRefused[T any](t *testing.T, format Format[T], want string) {
	t.Helper()
	_, err := format.NewEncoder(nil)
	expect.Error(t, err, want)
}

func TestLines(t *testing.T) {
	records := []string{"a", "b\nc", "", "d\r", "\xff", "\uFEFFe", "é"}
	wantEncoded(t, Lines(), records, "a\n\né\n", 1, 3, 4, 5)
	wantEncoded(t, LinesOf(codec.String(), ".log"), records, "a\né\n", 1, 2, 3, 4, 5)
}

func TestJSONLines(t *testing.T) {
	type flat struct {
		S string
		F float64
	}
	wantEncoded(t, JSONLines[flat](), []flat{{S: "a\n"}, {S: "\xff"}, {F: math.NaN()}, {S: "\uFFFD NaN -Inf \\ufffd"}, {F: math.Inf(1)}},
		`{"S":"a\n","F":0}`+"\n"+`{"S":"`+"\uFFFD"+` NaN -Inf \\ufffd","F":0}`+"\n", 1, 2, 4)
	type nested struct {
		M map[string][]string `json:",omitempty"`
		F []float32           `json:",omitempty"`
		R json.RawMessage     `json:",omitempty"`
	}
	wantEncoded(t, JSONLines[nested](), []nested{
		{M: map[string][]string{"k": {"\xc3"}}}, {M: map[string][]string{"\xc3": nil}}, {F: []float32{float32(math.NaN())}}, {F: []float32{float32(math.Inf(-1))}},
		{R: []byte("[1,\n\"\\ufffd\"]")}, {R: []byte("{")}, {R: []byte("\"\xff\"")},
	}, `{"R":[1,"\ufffd"]}`+"\n", 0, 1, 2, 3, 5, 6)
	wantEncoded(t, JSONLines[[]float32](), [][]float32{{1}, {float32(math.NaN())}, {float32(math.Inf(1))}}, "[1]\n", 1, 2)
	type floats struct {
		A float32  `json:",omitempty"`
		B *float32 `json:",omitempty"`
		C *float64 `json:",omitempty"`
		D any      `json:",omitempty"`
	}
	nan := float32(math.NaN())
	wantEncoded(t, JSONLines[floats](), []floats{{A: nan}, {B: &nan}, {C: new(math.Inf(1))}, {D: nan}, {D: map[string]float32{"": nan}}}, "", 0, 1, 2, 3, 4)
	wantEncoded(t, JSONLines[struct{ F float32 }](), []struct{ F float32 }{{nan}}, "", 0)
	wantEncoded(t, JSONLines[float32](), []float32{nan}, "", 0)
	wantRefused(t, JSONLines[struct{ n int }](), "no exported field")
	wantRefused(t, JSONLines[struct {
		time.Time
		N int
	}](), "would lose")
}

type failingText struct{ Fail bool }

func (f failingText) MarshalText() ([]byte, error) {
	if f.Fail {
		return nil, errors.New("failed")
	}
	return []byte("=ok"), nil
}

func TestCSV(t *testing.T) {
	type row struct {
		Text    string `csv:"=text"`
		N       int    `json:"n"`
		F       float64
		Big     *big.Int
		Custom  failingText
		Ignored chan int `csv:"-"`
	}
	rows := []row{{Text: "=1+2", N: -5, F: -1.5, Big: big.NewInt(-7)}, {Text: "\xff"}, {Text: ` @a"b`}, {Custom: failingText{true}}, {Text: "-3", F: 1e21}}
	wantEncoded(t, CSV[row](KeepFormulas()), rows, "=text,n,F,Big,Custom\n=1+2,-5,-1.5,-7,=ok\n\" @a\"\"b\",0,0.0,,=ok\n-3,0,1e+21,,=ok\n", 1, 3)
	wantEncoded(t, CSV[row](EscapeFormulas(), Comma(';')), rows, `"'=text";n;F;Big;Custom
"'=1+2";-5;-1.5;-7;"'=ok"
"' @a""b";0;0.0;;"'=ok"
"'-3";0;1e+21;;"'=ok"
`, 1, 3)
	type single struct{ At *time.Time }
	wantEncoded(t, CSV[single](NoHeader()), []single{{}, {new(time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC))}}, "\"\"\n", 1)
	wantRefused(t, CSV[row](), "pass filesink.EscapeFormulas() to filesink.CSV if people open the files, or filesink.KeepFormulas()")
	wantRefused(t, CSV[struct{ Note *string }](), `column "Note"`)
	wantRefused(t, CSV[struct{ Custom failingText }](), `column "Custom"`)
	wantRefused(t, CSV[row](EscapeFormulas(), KeepFormulas()), "exclude each other")
	wantRefused(t, CSV[struct{ L []int }](), "cannot write field")
	wantRefused(t, CSV[struct{ n int }](), "no exported field")
	wantRefused(t, CSV[struct{ *single }](), "embedded pointer")
	wantRefused(t, CSV[struct {
		single
		At int
	}](), "second CSV column")
	wantRefused(t, CSV[single](Comma('.')), "cannot separate")
}

type visit struct {
	ID    int64     `json:"id"`
	Text  string    `json:"text"`
	Price float64   `json:"price"`
	Maybe *int32    `json:"maybe"`
	Flag  bool      `json:"flag"`
	At    time.Time `json:"at"`
}

func visits() []visit {
	at := time.Date(2026, 3, 1, 12, 0, 5, 123456000, time.UTC)
	return []visit{
		{math.MinInt64, "Müller; \"a\", b\nc", -0.5, nil, true, at},
		{2, " 世界 ", 1e-9, new(int32(-7)), false, at.Add(time.Hour)},
		{math.MaxInt64, "x\ty|z", 3, new(int32(0)), false, at},
	}
}

// writeVisits commits a file of several intervals, and leaves uncommitted records staged.
func writeVisits(t *testing.T, out output, format Format[visit], how Compression) {
	a := start(t, New(out.to, format, Compressed(how), RollAge(time.Hour)).WithFolder(func(visit) string { return "shop=a" }), 1)
	for _, v := range visits() {
		a.commit(a.barrier(v))
	}
	a.commit(a.savepoint())
	a.commit(a.barrier(visit{ID: 99}))
}

func read[T any](t *testing.T, src *file.Files[T]) []T {
	got := collect.New[T]()
	jobtest.Run(t, local.Options{Parallelism: 1}, func(job *stream.Job) { stream.To(stream.From(job, "files", src), "out", got) })
	return got.Values()
}

func TestFileSourceReadsTheOutput(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		for _, how := range []Compression{Uncompressed, Gzip, Zstd} {
			for writeAs, readAs := range map[Format[visit]]file.Format[visit]{
				JSONLines[visit]():                      file.JSONLines[visit](),
				CSV[visit](KeepFormulas()):              file.CSV[visit](),
				CSV[visit](Comma('\t'), KeepFormulas()): file.CSV[visit](),
			} {
				out := newOutput(t)
				writeVisits(t, out, writeAs, how)
				if got := read(t, source(out, readAs)); !reflect.DeepEqual(got, visits()) {
					t.Errorf("%s: got %+v", out.names(false), got)
				}
			}
			out, lines := newOutput(t), []string{"a", "", " ü "}
			a := start(t, New(out.to, Lines(), Compressed(how)), 1)
			a.commit(a.barrier(lines...))
			if got := read(t, source(out, file.Lines())); !slices.Equal(got, lines) {
				t.Errorf("%s: got %q", out.names(false), got)
			}
		}
	})
}

func TestFileSourceReadsUnusualCSVValues(t *testing.T) {
	type single struct{ Text string }
	rows := []single{{""}, {"a\nb"}, {"\r"}, {" "}, {"#"}, {`"`}, {"\uFEFF"}, {"sep=;"}, {""}}
	out := localOutput(t)
	a := start(t, New(out.to, CSV[single](KeepFormulas())), 1)
	a.commit(a.barrier(rows...))
	if got := read(t, source(out, file.CSV[single]())); !slices.Equal(got, rows) {
		t.Errorf("got %q", got)
	}
}

func TestJSONLinesRefusesWhatItCannotWrite(t *testing.T) {
	type opaque struct{ n int }
	wantRefused(t, JSONLines[struct{ Err error }](), "most errors")
	wantRefused(t, JSONLines[struct{ V map[string][]*opaque }](), "no exported field")
	wantRefused(t, JSONLines[struct{ strings.Builder }](), "no exported field")
	wantRefused(t, JSONLines[struct{ V []complex128 }](), "no such values")
	wantRefused(t, JSONLines[struct{ V map[float64]int }](), "its keys")
	type row struct {
		V    any
		Set  map[int]struct{} `json:",omitempty"`
		Next *row             `json:",omitempty"`
		Big  *big.Int         `json:",omitempty"`
		Err  error            `json:"-"`
	}
	wantEncoded(t, JSONLines[row](), []row{
		{V: errors.New("lost")}, {V: map[string]int{}, Set: map[int]struct{}{1: {}}, Big: big.NewInt(7), Err: errCrash}, {Next: &row{V: []any{opaque{1}}}},
		{V: 1i},
	}, `{"V":{},"Set":{"1":{}},"Big":7}`+"\n", 0, 2, 3)
}

func TestCSVKeepsFieldsBesideAnEmbeddedMarshaler(t *testing.T) {
	type Meta struct {
		time.Time
		User string
	}
	type embedded struct {
		Meta
		N int
	}
	wantEncoded(t, CSV[embedded](KeepFormulas()), []embedded{{Meta{time.Unix(0, 0), "ann"}, 1}}, "Time,User,N\n1970-01-01T00:00:00Z,ann,1\n")
	wantRefused(t, CSV[struct{ M Meta }](), "would omit the other fields")
	wantRefused(t, CSV[struct{ M *Meta }](), "cannot write field")
	type unexported struct {
		failingText
		Wrapped struct{ failingText }
	}
	wantEncoded(t, CSV[unexported](KeepFormulas()), []unexported{{}}, "failingText,Wrapped\n=ok,=ok\n")
}

func TestCSVOfPointersOmitsFieldsThatJSONOmits(t *testing.T) {
	type row struct {
		Password string `json:"-"`
		User     string `json:"-" csv:"user"`
	}
	wantEncoded(t, CSV[*row](KeepFormulas()), []*row{nil, {"secret", "ann"}}, "user\nann\n", 0)
}

func TestOpaqueMessagesAsJSONLines(t *testing.T) {
	messages := []*trippb.Opaque{trippb.Opaque_builder{Count: new(int32(7))}.Build(), {}}
	const want = `{"count":7}` + "\n{}\n"
	wantEncoded(t, JSONLines[*trippb.Opaque](), messages, want)
	wantEncoded(t, LinesOf(protobuf.JSON(&trippb.Opaque{}), ".jsonl"), messages, want)
}
