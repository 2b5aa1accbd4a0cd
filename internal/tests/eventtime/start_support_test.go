//go:build long

package eventtime

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// The records of these tests are seconds.
const minute, hour = 60, 3600

// datedBack gives each record a time 10 minutes before that of its source.
var datedBack = watermark.Bounded(15*time.Minute, func(n int64) time.Time { return timeOf(n - 10*minute) })

// delay makes one call slow, as a busy machine or a new connection does.
type delay struct{ next atomic.Int64 }

func (d *delay) once(by time.Duration) { d.next.Store(int64(by)) }
func (d *delay) wait()                 { <-time.After(time.Duration(d.next.Swap(0))) }

func (d *delay) pass(n int64) int64 {
	d.wait()
	return n
}

// folder is a directory whose storage can be slow.
type folder struct {
	file.Storage
	story *story
	dir   string
	// listing delays the result of a listing, which thus lacks the files that are written meanwhile.
	listing, opening delay
}

func (f *folder) List(ctx context.Context, dir string, deep bool, fn func(file.Info) error) error {
	defer f.listing.wait()
	return f.Storage.List(ctx, dir, deep, fn)
}

func (f *folder) Open(ctx context.Context, path string, offset int64) (io.ReadCloser, error) {
	f.opening.wait()
	return f.Storage.Open(ctx, path, offset)
}

func (f *folder) watch(opts ...file.Option) *file.Files[int64] {
	return watched(f.dir, append(opts, file.In(f))...)
}

// export writes a file with every tenth second from from until before to.
func (f *folder) export(from, to int64) {
	var records []int64
	for n := from; n < to; n += 10 {
		records = append(records, n)
	}
	f.story.export(f.dir, records...)
	f.story.written += int64(len(records))
}

// story is a job through all its starts. The job counts the records of a stream by minute.
type story struct {
	*fixture
	parallelism int
	job         pipeline
	// written is the number of records that the job must count.
	written int64
}

// tell runs a story with an interruption or a delay, and without. Neither may lose a record.
func tell(t *testing.T, parallelisms []int, events func(s *story, disturbed bool)) {
	for _, p := range parallelisms {
		for _, disturbed := range []bool{false, true} {
			t.Run(fmt.Sprint("parallelism ", p, ", disturbed ", disturbed), func(t *testing.T) {
				inVirtualTime(t, func(f *fixture) {
					s := &story{fixture: f, parallelism: p}
					events(s, disturbed)
					s.wantAllCounted()
				})
			})
		}
	}
}

func (s *story) wantAllCounted() {
	lost := s.written
	for _, n := range s.out.Values() {
		lost -= n
	}
	if lost != 0 {
		s.Errorf("%d of %d records are lost", lost, s.written)
	}
}

func (s *story) folder() *folder { return &folder{Storage: file.Local(), story: s, dir: s.TempDir()} }

func (s *story) counts(j *stream.Job) stream.Stream[int64] { return minutes(s.job(j)) }

// begin starts a continuous job.
func (s *story) begin(opts ...runner.Option) *runner.Handle {
	return s.start(s.parallelism, s.counts, opts...)
}

// run makes one scheduled run.
func (s *story) run(opts ...runner.Option) { s.scheduledRun(s.parallelism, s.counts, opts...) }

// end lets a job read what has arrived, and closes all its windows.
func (s *story) end(h *runner.Handle) {
	pass(20 * time.Second)
	s.drain(h)
}
