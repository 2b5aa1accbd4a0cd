//go:build long

package avro

import (
	"bytes"
	"encoding/json"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/file"
)

type everything struct {
	Flag   bool
	Small  int32
	Large  int64
	Single float32
	Double float64
	Text   string
	Raw    []byte
	Fixed  []byte
	Kind   string
	Maybe  *int64
	Either any
	List   []*string
	Places map[string]location
	Home   *location
	Day    time.Time
	Millis time.Time
	Micros *time.Time
	Local  time.Time
	Clock  time.Duration
	Fine   time.Duration
	Price  *big.Rat
	Rate   string
	ID     string
}

type location struct {
	City string `json:"city_name"`
}

func TestInteropFastavro(t *testing.T) {
	python := os.Getenv("WEIR_PYTHON")
	if python == "" {
		t.Skip("WEIR_PYTHON is not set")
	}
	dir, codecs := t.TempDir(), []string{"null", "deflate", "snappy", "zstandard", "bzip2", "xz", "lz4"}
	if out, err := exec.CommandContext(t.Context(), python, append([]string{"testdata/write.py", dir}, codecs...)...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, codec := range codecs {
		text, err := os.ReadFile(filepath.Join(dir, codec+".json"))
		if err != nil {
			t.Fatal(err)
		}
		var want []everything
		if err := json.Unmarshal(text, &want); err != nil {
			t.Fatal(err)
		}
		got, err := read(t, file.Source(filepath.Join(dir, codec+".avro"), Format[everything]()))
		if err != nil || len(got) != len(want) || len(got) == 0 {
			t.Fatalf("%s: %d of %d values, %v", codec, len(got), len(want), err)
		}
		for i := range got {
			if a, b := asJSON(t, got[i]), asJSON(t, want[i]); !bytes.Equal(a, b) {
				t.Fatalf("%s, value %d:\n got %s\nwant %s", codec, i, a, b)
			}
		}
	}
}

func asJSON(t *testing.T, v any) []byte {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
