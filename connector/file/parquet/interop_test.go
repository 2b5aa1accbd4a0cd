//go:build long

package parquet

import (
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/file"
)

type interopPoint struct {
	X     *int
	Names []string
}

// interopRow has the columns of testdata/interop.py.
type interopRow struct {
	ID                                int
	Flag                              *bool
	I8                                *int8
	I16                               *int16
	I32                               *int32
	I64                               *int64
	U8                                *uint8
	U16                               *uint16
	U32                               *uint32
	U64                               *uint64
	F32                               *float32
	F16, F64, Price                   *float64
	Text, Category, UUID, JSON        *string
	Amount, Wide, Huge, Nothing       *string
	Blob, Fixed                       []byte
	Day, Millis, Micros, Nanos, Zoned *time.Time
	Clock, Clock32, Wait              *time.Duration
	Waits                             []time.Duration
	Tags                              []*string
	Matrix                            [][]int
	Counts                            map[string]*int `parquet:",optional"`
	Point                             *interopPoint
	Points                            []*interopPoint
}

// TestInteropFiles compares with what pyarrow, pandas and DuckDB read from their own files.
func TestInteropFiles(t *testing.T) {
	python := os.Getenv("WEIR_PYTHON")
	if python == "" {
		t.Skip("set WEIR_PYTHON to the absolute path of scripts/python.sh")
	}
	dir := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), python, "testdata/interop.py", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	paths, err := filepath.Glob(filepath.Join(dir, "*.parquet"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no files: %v", err)
	}
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) { compareWithJSON(t, path) })
	}
}

func compareWithJSON(t *testing.T, path string) {
	var want []interopRow
	text, err := os.ReadFile(strings.TrimSuffix(path, ".parquet") + ".json")
	if err = cmp.Or(err, json.Unmarshal(text, &want)); err != nil {
		t.Fatal(err)
	}
	if strings.HasSuffix(path, "-hive.parquet") {
		path += "/**/*.parquet"
	}
	got, err := read(t, file.Source(path, Format[interopRow]()))
	if err != nil || len(got) != len(want) {
		t.Fatalf("%d of %d rows, %v", len(got), len(want), err)
	}
	for _, rows := range [][]interopRow{got, want} {
		slices.SortFunc(rows, func(a, b interopRow) int { return a.ID - b.ID })
	}
	for i := range got {
		if !reflect.DeepEqual(got[i], want[i]) {
			g, _ := json.Marshal(got[i])
			w, _ := json.Marshal(want[i])
			t.Fatalf("row %d\n got %s\nwant %s", i, g, w)
		}
	}
	if rows, err := read(t, file.Source(path, Format[any]())); err != nil || len(rows) != len(want) {
		t.Errorf("into any: %d of %d rows, %v", len(rows), len(want), err)
	}
}
