//go:build long

package eventtime

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// This file shows which files a source opens for their times, and how files that it cannot read yet hold event time.

// countingFormat is a format that takes a second to open a file, and counts how often it has opened each.
type countingFormat struct {
	file.Format[int64]
	mu     sync.Mutex
	opened map[string]int
}

func newCountingFormat() *countingFormat {
	return &countingFormat{Format: file.JSONLines[int64](), opened: map[string]int{}}
}

func (s *countingFormat) Open(p *file.Part) (file.RecordReader[int64], error) {
	s.mu.Lock()
	s.opened[p.Path]++
	s.mu.Unlock()
	<-time.After(time.Second)
	return s.Format.Open(p)
}

// counts returns how many files were opened once, and how many more often.
func (s *countingFormat) counts() (once, again int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.opened {
		if n == 1 {
			once++
		} else {
			again++
		}
	}
	return once, again
}

// overlappingLogs returns a folder with 40 files that cover 10 minutes, 4 for each minute. Their names are not in the
// order of time.
func (f *fixture) overlappingLogs() string {
	dir := f.TempDir()
	for i := range int64(40) {
		minute, server := i*7%10, i/10
		f.write(filepath.Join(dir, fmt.Sprint(i)), slices.DeleteFunc(span(60*minute, 60*minute+60), func(n int64) bool { return n%4 != server })...)
	}
	return dir
}

// write appends records to a file, at the virtual time.
func (f *fixture) write(path string, records ...int64) {
	var text []byte
	for _, n := range records {
		text = fmt.Appendln(text, n)
	}
	f.writeText(path, string(text))
}

func (f *fixture) writeText(path, text string) {
	w, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	f.must(err)
	_, err = w.WriteString(text)
	f.must(err)
	f.must(w.Close())
	f.must(os.Chtimes(path, time.Now(), time.Now()))
}

func TestRestartOpensOnlyFilesWithUnknownTimes(t *testing.T) {
	shifted := func(by int64) watermark.Strategy[int64] {
		return watermark.Monotonous(func(n int64) time.Time { return time.Unix(n+by, 0) })
	}
	for name, c := range map[string]struct {
		strategy watermark.Strategy[int64]
		opts     []runner.Option
		reopens  bool
	}{
		"the same job":       {strategy: shifted(0)},
		"another function":   {strategy: shifted(60), reopens: true},
		"another bound":      {strategy: watermark.Bounded(time.Second, func(n int64) time.Time { return time.Unix(n, 0) }), reopens: true},
		"corrected by a key": {shifted(0), []runner.Option{runner.WithOption("execution.state-recovery.discard-event-time", "1")}, true},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(f *fixture) {
				dir := f.overlappingLogs()
				run := func(parallelism int, d time.Duration, w watermark.Strategy[int64], opts ...runner.Option) *countingFormat {
					format := newCountingFormat()
					h := f.start(parallelism, func(j *stream.Job) stream.Stream[int64] {
						return minutes(stream.From(j, "logs", file.Source(dir, file.Format[int64](format), file.Watch(time.Minute)), w))
					}, opts...)
					pass(d)
					f.must(h.Stop(f.ctx))
					if late := h.Status().RecordsLate; late > 0 {
						f.Errorf("%d records are late", late)
					}
					return format
				}
				run(3, 7500*time.Millisecond, shifted(0))
				run(2, 500*time.Millisecond, shifted(0)) // This snapshot precedes the comparison of a stored time with its file.
				once, again := run(2, time.Hour, c.strategy, c.opts...).counts()
				// One file is opened again to check the stored times.
				if once+again < 30 || c.reopens && once > 0 || !c.reopens && again > 1 {
					f.Errorf("%d files were opened once, and %d more often", once, again)
				}
				if !c.reopens {
					f.want(slices.Repeat([]int64{60}, 9)...)
				}
			})
		})
	}
}

func TestNoFileIsOpenedForATimeThatNoOperatorNeeds(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir, format := f.overlappingLogs(), newCountingFormat()
		h := f.start(2, func(j *stream.Job) stream.Stream[int64] {
			return stream.From(j, "logs", file.Source(dir, file.Format[int64](format)), inOrder)
		})
		f.must(h.Wait())
		if once, again := format.counts(); once != 40 || again != 0 {
			f.Errorf("%d files were opened once, and %d more often", once, again)
		}
	})
}

// Each scan finds new files, and the next scan is due before they have been opened.
func TestFilesThatArriveFasterThanTheyAreOpenedAreRead(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir, format := f.TempDir(), newCountingFormat()
		h := f.start(2, func(j *stream.Job) stream.Stream[int64] {
			return minutes(stream.From(j, "logs", file.Source(dir, file.Format[int64](format), file.Watch(100*time.Millisecond)), inOrder))
		})
		for i := range int64(100) {
			f.export(dir, span(60*i, 60*i+60)...)
			pass(300 * time.Millisecond)
		}
		if f.out.Len() < 30 {
			f.Errorf("only %d windows have fired while the files arrived", f.out.Len())
		}
		pass(time.Minute)
		f.wantCount(99, h.Status().RecordsLate)
	})
}

// One log is always being written. The other files are complete, and reach beyond its first record.
func TestGrowingFileHoldsEventTimeAtItsFirstRecord(t *testing.T) {
	for name, strategy := range map[string]watermark.Strategy[int64]{"plain": inOrder, "idle": soonIdle} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(f *fixture) {
				dir := f.TempDir()
				growing := filepath.Join(dir, "growing")
				var log strings.Builder
				build := func(j *stream.Job) stream.Stream[int64] {
					return minutes(stream.From(j, "logs", watched(dir, file.QuietFor(time.Minute)), strategy))
				}
				grow := func(from, to int64) {
					for n := from; n < to; n++ {
						f.write(growing, n)
						f.write(filepath.Join(dir, fmt.Sprint("later", n)), n+120)
						pass(10 * time.Second)
					}
				}
				f.write(filepath.Join(dir, "earlier"), span(0, 180)...)
				f.write(growing, 180)
				h := f.start(2, build, runner.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
				grow(181, 210)
				f.wantCount(3, h.Status().RecordsLate)
				f.must(h.Stop(f.ctx))
				if want := "waits until the file " + fmt.Sprintf(`\"%s\"`, growing); !strings.Contains(log.String(), want) {
					f.Errorf("the log lacks %s:\n%s", want, &log)
				}

				h = f.start(1, build)
				grow(210, 240)
				f.wantCount(3, h.Status().RecordsLate)
				pass(2 * time.Minute)
				f.wantCount(4, h.Status().RecordsLate)
				f.want(60, 60, 60, 60)
			})
		})
	}
}

func TestGrowingFileWithoutARecordIsNotOvertaken(t *testing.T) {
	for _, beginning := range []string{"", " "} {
		inVirtualTime(t, func(f *fixture) {
			dir := f.TempDir()
			f.write(filepath.Join(dir, "complete"), 0, 60, 120)
			pass(time.Hour)
			f.writeText(filepath.Join(dir, "growing"), beginning)
			h := f.start(2, func(j *stream.Job) stream.Stream[int64] {
				return minutes(stream.From(j, "logs", watched(dir, file.QuietFor(time.Minute)), inOrder))
			})
			pass(30 * time.Second)
			f.write(filepath.Join(dir, "growing"), 1, 61)
			pass(2 * time.Minute)
			f.wantCount(2, h.Status().RecordsLate)
			f.want(2, 2)
		})
	}
}

// The source will not read a file again that is only touched.
func TestTouchedFileHoldsNoEventTime(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir := f.TempDir()
		f.write(filepath.Join(dir, "read"), 0)
		h := f.start(2, func(j *stream.Job) stream.Stream[int64] {
			return minutes(stream.From(j, "logs", watched(dir, file.QuietFor(time.Minute)), inOrder))
		})
		pass(2 * time.Minute)
		f.write(filepath.Join(dir, "next"), 60, 120)
		for range 12 {
			f.must(os.Chtimes(filepath.Join(dir, "read"), time.Now(), time.Now()))
			pass(10 * time.Second)
		}
		f.wantCount(2, h.Status().RecordsLate)
	})
}

func TestStallNamesAnEmptyFolder(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		sales, returns := f.TempDir(), f.TempDir()
		var log strings.Builder
		h := f.start(2, func(j *stream.Job) stream.Stream[int64] {
			return minutes(stream.Union(stream.From(j, "sales", watched(sales), inOrder), stream.From(j, "returns", watched(returns), inOrder)))
		}, runner.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		for minute := range int64(10) {
			f.export(sales, 60*minute)
			pass(10 * time.Second)
		}
		f.must(h.Stop(f.ctx))
		if want := "waits for the next file in " + returns + "; add Idle"; !strings.Contains(log.String(), want) {
			f.Errorf("the log lacks %q:\n%s", want, &log)
		}
	})
}
