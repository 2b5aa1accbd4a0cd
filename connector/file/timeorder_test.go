//go:build long

package file_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// countPerSecond counts times in milliseconds, per key and second.
func countPerSecond(times stream.Stream[int64], keys int64) stream.Stream[int64] {
	byKey := stream.KeyBy(times, func(at int64) int { return int(at % keys) })
	return stream.Aggregate(byKey, "count", window.Tumbling(time.Second), agg.Count[int64](), func(_ int, _ window.Span, n int64) int64 { return n })
}

func sumOf(counts []int64) (sum int64) {
	for _, n := range counts {
		sum += n
	}
	return sum
}

// overlapping returns files that begin at random times and are up to 50 ms out of order. One is empty, and one begins
// with an undecodable line.
func overlapping(seed uint64) (fsys fstest.MapFS, records int64) {
	random := rand.New(rand.NewPCG(seed, 0))
	fsys = fstest.MapFS{"in/empty": {}}
	for i := range 60 {
		var text []byte
		if i == 7 {
			text = []byte("undecodable\n")
		}
		at := 1000 + random.Int64N(100_000)
		for range 1 + random.IntN(400) {
			at += random.Int64N(100)
			text = fmt.Appendln(text, at-random.Int64N(50))
			records++
		}
		fsys[fmt.Sprint("in/", i)] = &fstest.MapFile{Data: text}
	}
	return fsys, records
}

func TestOverlappingFilesAreReplayedExactly(t *testing.T) {
	ordered := watermark.Bounded(50*time.Millisecond, time.UnixMilli)
	for _, parallelism := range []int{1, 2, 16} {
		for name, strategy := range map[string]watermark.Strategy[int64]{"plain": ordered, "idle": ordered.Idle(time.Millisecond), "aligned": ordered.Align("files", time.Second)} {
			fsys, records := overlapping(uint64(parallelism))
			src := file.Source("in", file.JSONLines[int64](), file.In(file.FS(fsys)), file.SplitSize(1000), file.SkipUndecodable())
			out := collect.New[int64]()
			jobtest.Run(t, local.Options{Parallelism: parallelism, WatermarkInterval: time.Millisecond}, func(j *stream.Job) {
				stream.To(countPerSecond(stream.From(j, "in", src, strategy), 3), "out", out)
			})
			if got := sumOf(out.Values()); got != records {
				t.Errorf("%s, parallelism %d: %d of %d records are counted", name, parallelism, got, records)
			}
		}
	}
}

// The backlog of a watched directory does not wait for the second discovery, which is an hour away.
func TestWatchedBacklogAdvancesEventTime(t *testing.T) {
	dir := writeFiles(t, "5000\n6000\n", "3000\n4000\n", "1000\n2000\n", "1001\n2001\n")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	out := collect.New[int64]()
	job := jobtest.Job(t, local.Options{Parallelism: 1}, func(j *stream.Job) {
		src := file.Source(dir, file.JSONLines[int64](), file.Watch(time.Hour))
		stream.To(countPerSecond(stream.From(j, "in", src, watermark.Monotonous(time.UnixMilli)), 1), "out", out)
	})
	done := make(chan error, 1)
	go func() { done <- job.Run(ctx) }()
	err := out.Wait(ctx, 1)
	cancel()
	<-done
	expect.NoError(t, err)
	if got := out.Values()[0]; got != 2 {
		t.Errorf("the first window has %d records, want 2", got)
	}
}

func TestScheduledRunsOrderTheirFiles(t *testing.T) {
	dir, state := writeFiles(t, "1000\n5000\n", "1001\n5001\n"), t.TempDir()
	out := collect.NewExactlyOnce[int64]()
	run := func(parallelism int, want ...int64) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		expect.NoError(t, runner.Run(ctx, "scheduled", func(j *stream.Job) {
			src := file.Source(dir, file.JSONLines[int64](), file.Watch(time.Hour))
			stream.To(countPerSecond(stream.From(j, "in", src, watermark.Monotonous(time.UnixMilli)), 1), "out", out)
		}, runner.WithParallelism(parallelism), runner.WithLogger(slog.New(slog.DiscardHandler)), runner.WithOption("execution.until-caught-up", "true"),
			runner.WithOption("execution.checkpointing.dir", state), runner.WithOption("execution.checkpointing.interval", "1 h")))
		if got := out.Values(); !slices.Equal(got, want) {
			t.Fatalf("the windows have %v records, want %v", got, want)
		}
	}
	run(16, 2)
	upload(t, filepath.Join(dir, "c"), "6000\n9000\n")
	upload(t, filepath.Join(dir, "d"), "5002\n9001\n")
	run(1, 2, 3, 1)
}

func TestPanicInAPreviewIsLogged(t *testing.T) {
	src := file.Source(writeFiles(t, "1000\n2000\n"), file.JSONLines[int64]())
	var called atomic.Bool
	ordered := watermark.Monotonous(func(at int64) time.Time {
		if !called.Swap(true) {
			panic("only once")
		}
		return time.UnixMilli(at)
	})
	var log strings.Builder
	out := collect.New[int64]()
	options := local.Options{Parallelism: 1, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	jobtest.Run(t, options, func(j *stream.Job) {
		stream.To(countPerSecond(stream.From(j, "in", src, ordered), 1), "out", out)
	})
	if got := sumOf(out.Values()); got != 2 || !strings.Contains(log.String(), `panic="only once"`) {
		t.Errorf("%d of 2 records are counted, and the log is:\n%s", got, &log)
	}
}

// BenchmarkReplayState reports the peak number of open windows while a history is replayed. Two files cover
// each 20 s, and each second has 500 windows of two records.
func BenchmarkReplayState(b *testing.B) {
	strategies := map[string]watermark.Strategy[int64]{
		"ordered": watermark.Monotonous(time.UnixMilli),
		"held":    watermark.Strategy[int64]{}.WithTimestamps(func(at, _ int64) int64 { return at }),
	}
	for _, periods := range []int{100, 1000} {
		fsys := fstest.MapFS{}
		for i := range 2 * periods {
			var text []byte
			for at := i/2*20_000 + i%2; at < (i/2+1)*20_000; at += 2 {
				text = fmt.Appendln(text, at)
			}
			fsys[fmt.Sprintf("in/%d-%04d", i%2, i/2)] = &fstest.MapFile{Data: text}
		}
		src := file.Source("in", file.JSONLines[int64](), file.In(file.FS(fsys)))
		for _, name := range []string{"ordered", "held"} {
			for _, parallelism := range []int{1, 2, 16} {
				b.Run(fmt.Sprintf("%s/files=%d/parallelism=%d", name, 2*periods, parallelism), func(b *testing.B) {
					for b.Loop() {
						benchmarkReplay(b, src, strategies[name], parallelism, int64(periods)*20_000)
					}
				})
			}
		}
	}
}

func benchmarkReplay(b *testing.B, src *file.Files[int64], w watermark.Strategy[int64], parallelism int, records int64) {
	var read, counted atomic.Int64
	var mu sync.Mutex
	var peak int64
	jobtest.Run(b, local.Options{Parallelism: parallelism}, func(j *stream.Job) {
		times := stream.Map(stream.From(j, "in", src, w), func(at int64) int64 {
			read.Add(1)
			return at
		})
		stream.To(stream.Map(countPerSecond(times, 500), func(n int64) int64 {
			mu.Lock()
			defer mu.Unlock()
			peak = max(peak, read.Load()-counted.Load())
			return counted.Add(n)
		}), "out", connector.Discard[int64]())
	})
	if counted.Load() != records {
		b.Errorf("%d of %d records are counted", counted.Load(), records)
	}
	b.ReportMetric(float64(peak/2), "peak-windows")
}

// slowFormat takes a second to find a file empty, and notes whether more than two files are open.
type slowFormat struct {
	open    atomic.Int64
	crowded atomic.Bool
}

func (*slowFormat) Splittable() bool { return false }

func (f *slowFormat) Open(*file.Part) (file.RecordReader[int64], error) {
	if f.open.Add(1) > 2 {
		f.crowded.Store(true)
	}
	return f, nil
}

func (*slowFormat) Read(*splitreader.Batch[int64], int) error {
	<-time.After(time.Second)
	return io.EOF
}

func (f *slowFormat) Close() error {
	f.open.Add(-1)
	return nil
}

func TestPreviewOpensNoMoreLargeFilesThanTheReaders(t *testing.T) {
	for size, wantCrowded := range map[int]bool{1: true, 9 << 20: false} {
		synctest.Test(t, func(t *testing.T) {
			content, format := &fstest.MapFile{Data: make([]byte, size)}, new(slowFormat)
			fsys := fstest.MapFS{"in/a": content, "in/b": content, "in/c": content}
			jobtest.Run(t, local.Options{Parallelism: 2}, func(j *stream.Job) {
				src := file.Source("in", format, file.In(file.FS(fsys)))
				stream.To(countPerSecond(stream.From(j, "in", src, watermark.Monotonous(time.UnixMilli)), 1), "out", collect.New[int64]())
			})
			if format.crowded.Load() != wantCrowded {
				t.Errorf("more than two files of %d bytes were open: %v, want %v", size, !wantCrowded, wantCrowded)
			}
		})
	}
}
