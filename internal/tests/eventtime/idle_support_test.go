//go:build long

package eventtime

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// inVirtualTime runs a test whose fixture has no broker.
func inVirtualTime(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		test(&fixture{T: t, ctx: t.Context(), dir: t.TempDir(), read: collect.New[int64](), out: collect.New[int64]()})
	})
}

// soonIdle makes a watched folder idle at its first scan without a file.
var soonIdle = inOrder.Idle(time.Millisecond)

// export adds a file to a folder, and returns the folder.
func (f *fixture) export(dir string, records ...int64) string {
	var text []byte
	for _, n := range records {
		text = fmt.Appendln(text, n)
	}
	hidden := filepath.Join(dir, "_new")
	f.must(os.WriteFile(hidden, text, 0o600))
	f.must(os.Rename(hidden, filepath.Join(dir, fmt.Sprintf("%08d.jsonl", records[0]))))
	return dir
}

func files(dir string, opts ...file.Option) *file.Files[int64] {
	return file.Source(dir, file.JSONLines[int64](), opts...)
}

func watched(dir string, opts ...file.Option) *file.Files[int64] {
	return files(dir, append(opts, file.Watch(time.Second))...)
}

// pairs emits each record of a that b repeats within a time.
func pairs(a, b stream.Stream[int64], id string, within time.Duration, opts ...stream.Option) stream.Stream[int64] {
	both := stream.Connect(stream.KeyBy(a, same), stream.KeyBy(b, same))
	return stream.IntervalJoin(both, id, 0, within, func(a, _ int64) int64 { return a }, opts...)
}

// about replaces each record with that of some seconds earlier, and keeps its event time.
func about(s stream.Stream[int64], earlier int64) stream.Stream[int64] {
	return stream.Map(s, func(n int64) int64 { return n - earlier })
}

// minutes emits the number of records in each minute.
func minutes(s stream.Stream[int64]) stream.Stream[int64] {
	return windowed(s, window.Tumbling(time.Minute), agg.Sum(func(int64) int64 { return 1 }))
}

// scheduledRun returns the number of late records.
func (f *fixture) scheduledRun(parallelism int, build pipeline, opts ...runner.Option) int64 {
	f.Helper()
	h := f.start(parallelism, build, append(opts, runner.WithOption("execution.until-caught-up", "true"))...)
	f.must(h.Wait())
	return h.Status().RecordsLate
}

func (f *fixture) wantCount(results int, late int64) {
	f.Helper()
	if f.out.Len() != results || late != 0 {
		f.Fatalf("got %d results and %d late records, want %d and 0", f.out.Len(), late, results)
	}
}
