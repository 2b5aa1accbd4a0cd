//go:build long

package evolution

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/runner/embedded"
)

const unchecked = "the type cannot be checked"

func restoreNested[T comparable](t *testing.T, path string) (log string) {
	t.Helper()
	r := &run{t: t, restored: true}
	if err := r.finish(embedded.Options{RestorePath: path}, nested[T]()); err != nil || r.seen != 9 {
		t.Fatalf("the job showed the record %d times, want 9; error: %v", r.seen, err)
	}
	return r.log.String()
}

func TestGoldenAccumulatorsWithoutSchema(t *testing.T) {
	path := golden.Copy(t, "testdata/golden/62153cb", func() string { return stop(t, "", nested[original]()) })
	if log := restoreNested[original](t, path); strings.Count(log, unchecked) != 9 || strings.Count(log, "level=WARN") < 9 {
		t.Errorf("want a warning for each of 9 accumulators:\n%s", log)
	}
	// The next snapshot has the schema.
	if log := restoreNested[reordered](t, stop(t, path, nested[original]())); strings.Contains(log, unchecked) {
		t.Errorf("want no warning:\n%s", log)
	}
	err := (&run{t: t}).finish(embedded.Options{RestorePath: path}, nested[added]())
	if err == nil || !strings.Contains(err.Error(), "restore with the old declaration") {
		t.Errorf("got %v, want a refusal of the longer type", err)
	}
}

func TestGoldenAccumulatorsWithSchema(t *testing.T) {
	path := golden.Copy(t, "testdata/golden/schema1", func() string { return stop(t, "", nested[original]()) })
	if log := restoreNested[original](t, path); strings.Contains(log, "note=") {
		t.Errorf("an unchanged type is converted:\n%s", log)
	}
	if log := restoreNested[removed](t, path); strings.Count(log, "Tax") < 9 {
		t.Errorf("want a note on each dropped field:\n%s", log)
	}
}
