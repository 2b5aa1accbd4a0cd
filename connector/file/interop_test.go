//go:build long

package file

import (
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"
	"time"
)

func TestInteropCSV(t *testing.T) {
	python := os.Getenv("WEIR_PYTHON")
	if python == "" {
		t.Skip("WEIR_PYTHON is not set")
	}
	dir := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), python, "testdata/write_csv.py", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	type record struct {
		Text                   string
		BigInt                 int64
		Unsigned               uint64
		MaybeInt               *int32
		Real                   float64
		MaybeReal              *float64
		Price                  float64
		Flag                   bool
		Day, Naive, UTC, Zoned time.Time
		MaybeTime              *time.Time
	}
	a, b := time.Date(2026, 3, 1, 12, 0, 5, 123456000, time.UTC), time.Date(1969, 7, 20, 20, 17, 0, 0, time.UTC)
	want := []record{
		{"Müller; \"a\", b\nc", math.MaxInt64, math.MaxUint64, new(int32(7)), 1.5e-7, nil, 19.99, true, a.Truncate(24 * time.Hour), a, a, a, nil},
		{"世界", math.MinInt64, 0, nil, math.Inf(-1), new(0.1), -0.5, false, b.Truncate(24 * time.Hour), b, b, b, &b},
	}
	written, err := os.ReadDir(dir)
	if err != nil || len(written) != 12 {
		t.Fatalf("%d files, %v", len(written), err)
	}
	for _, f := range written {
		t.Run(f.Name(), func(t *testing.T) {
			got := read(t, Source(filepath.Join(dir, f.Name()), CSV[record]()))
			for i := range got {
				got[i].UTC, got[i].Zoned = got[i].UTC.UTC(), got[i].Zoned.UTC()
			}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}
