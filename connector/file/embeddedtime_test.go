//go:build long

package file_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// Reading embeds a time, which the job computes. The file's column "time" has only the time of day.
type Reading struct {
	time.Time
	Sensor string
	Date   string
	Value  int
}

func TestCSVColumnWithTheNameOfAnEmbeddedType(t *testing.T) {
	path := filepath.Join(t.TempDir(), "readings.csv")
	expect.NoError(t, os.WriteFile(path, []byte("sensor,date,time,value\ns1,2026-03-04,10:15,7\n"), 0o644))
	got := streamtest.Run(t, func(j *stream.Job) stream.Stream[string] {
		return stream.Map(stream.From(j, "in", file.Source(path, file.CSV[Reading]())), func(r Reading) string { return fmt.Sprint(r.Sensor, " ", r.Date, " ", r.Value) })
	})
	if want := []string{"s1 2026-03-04 7"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
