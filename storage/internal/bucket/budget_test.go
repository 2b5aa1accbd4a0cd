//go:build long

package bucket

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gocloud.dev/blob"
	"gocloud.dev/blob/driver"
	"gocloud.dev/gcerrors"

	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
)

var errRefused = errors.New("refused")

// service counts and discards what it receives. A request with a large body takes a minute.
type service struct {
	driver.Bucket
	refuses                  string
	inFlight, bytes, aborted atomic.Int64
}

func (s *service) request(ctx context.Context, name string, size int) error {
	if name == s.refuses {
		return errRefused
	}
	s.inFlight.Add(1)
	defer s.inFlight.Add(-1)
	if size > smallBlob {
		select {
		case <-time.After(time.Minute):
		case <-ctx.Done():
		}
	}
	s.bytes.Add(int64(size))
	return ctx.Err()
}

func (s *service) PutWhole(ctx context.Context, p []byte) error {
	return s.request(ctx, "whole", len(p))
}
func (s *service) Begin(ctx context.Context) error           { return s.request(ctx, "begin", 0) }
func (s *service) Complete(ctx context.Context, _ int) error { return s.request(ctx, "complete", 0) }
func (s *service) Abort(context.Context)                     { s.aborted.Add(1) }
func (s *service) Close() error                              { return nil }
func (s *service) ErrorCode(error) gcerrors.ErrorCode        { return gcerrors.Unknown }

func (s *service) PutPart(ctx context.Context, _ int, p []byte) error {
	return s.request(ctx, "part", len(p))
}

func (s *service) NewTypedWriter(ctx context.Context, _, _ string, _ *driver.WriterOptions) (driver.Writer, error) {
	return &serviceWriter{ctx: ctx, service: s}, nil
}

type serviceWriter struct {
	ctx     context.Context
	service *service
	size    int
}

func (w *serviceWriter) Write(p []byte) (int, error) { w.size += len(p); return len(p), nil }
func (w *serviceWriter) Close() error                { return w.service.request(w.ctx, "client", w.size) }

// withService runs a test in virtual time with a budget of three parts, all of which must be free in the end.
func withService(t *testing.T, test func(*testing.T, *service, *Blobs)) {
	synctest.Test(t, func(t *testing.T) {
		s := &service{}
		b := New(Config{
			Bucket: blob.NewBucket(s), Escaped: "%", ClientParts: 1, Multipart: func(string) Multipart { return s },
			Classify: func(error) (Kind, string) { return Transient, "" },
		})
		b.budget = newBudget(1, 1)
		test(t, s, b)
		expect.NoError(t, b.Close())
		if !b.budget.free.TryAcquire(3) {
			t.Error("a reservation is left")
		}
	})
}

// bothWriters has a name for a partWriter and one for a clientWriter.
var bothWriters = []string{"plain", "100%"}

func mebibytes(n int) func(io.Writer) error {
	return func(w io.Writer) (err error) {
		block := make([]byte, 1<<20)
		for i := 0; i < n && err == nil; i++ {
			_, err = w.Write(block)
		}
		return err
	}
}

func putOf(ctx context.Context, t *testing.T, b *Blobs, name string, write func(io.Writer) error) func() {
	return func() {
		if err := b.Put(ctx, name, write); err != nil {
			t.Error(err)
		}
	}
}

func TestBudgetFollowsTheMemoryLimit(t *testing.T) {
	for limit, want := range map[int64]int64{0: 16, 256 << 20: 3, 2 << 30: 8, 64 << 30: 32} {
		if got := newBudget(limit, 8).parts; got != want {
			t.Errorf("%d parts at a limit of %d, want %d", got, limit, want)
		}
	}
	if a, b := New(Config{}), New(Config{}); a.budget != b.budget {
		t.Error("two storages have separate budgets")
	}
}

func TestUploadsOfAWorkerFollowItsSlot(t *testing.T) {
	for _, name := range bothWriters {
		for memory, want := range map[int64]int64{256 << 20: 3, 4 << 30: 4, 0: 6} {
			withService(t, func(t *testing.T, s *service, b *Blobs) {
				b.budget = newBudget(64<<30, 8)
				ctx := jobcontext.With(t.Context(), func(v *jobcontext.Values) { v.Memory = memory })
				var uploads sync.WaitGroup
				defer uploads.Wait()
				for range 6 {
					uploads.Go(putOf(ctx, t, b, name, mebibytes(5)))
				}
				synctest.Wait()
				if n := s.inFlight.Load(); n != want {
					t.Errorf("%s: %d requests are in flight in a slot of %d bytes, want %d", name, n, memory, want)
				}
			})
		}
	}
}

func TestOnlyLargeUploadsWaitForTheBudget(t *testing.T) {
	for _, name := range bothWriters {
		withService(t, func(t *testing.T, s *service, b *Blobs) {
			var uploads sync.WaitGroup
			for range 4 {
				uploads.Go(putOf(t.Context(), t, b, name, mebibytes(32)))
			}
			synctest.Wait()
			monitor := health.NewMonitor(slog.New(slog.DiscardHandler))
			uploads.Go(putOf(health.NewContext(t.Context(), monitor), t, b, name, mebibytes(5)))
			<-time.After(30 * time.Second)
			if n := s.inFlight.Load(); n != 3 {
				t.Errorf("%s: %d requests are in flight, want 3", name, n)
			}
			if p := monitor.Problems(); len(p) != 1 || !strings.Contains(p[0].Cause, "48 MiB of memory for uploads") {
				t.Errorf("%s: the problems are %v", name, p)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			expect.NoError(t, b.Put(ctx, name, mebibytes(4)))
			expect.NoError(t, b.PutIfAbsent(ctx, name, nil))
			expect.ErrorIs(t, b.Put(ctx, name, mebibytes(5)), context.DeadlineExceeded)
			uploads.Wait()
			if n := s.bytes.Load(); n != (4*32+5+4)<<20 {
				t.Errorf("%s: %d bytes have arrived", name, n)
			}
		})
	}
}

func TestUploadsTakeTurnsByPart(t *testing.T) {
	withService(t, func(t *testing.T, _ *service, b *Blobs) {
		var long sync.WaitGroup
		defer long.Wait()
		long.Go(putOf(t.Context(), t, b, "checkpoint", mebibytes(9*16)))
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second)
		defer cancel()
		expect.NoError(t, b.Put(ctx, "segment", mebibytes(5)))
	})
}

func TestOneGoroutineWritesMoreBlobsThanTheBudgetHolds(t *testing.T) {
	for _, name := range bothWriters {
		withService(t, func(t *testing.T, _ *service, b *Blobs) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			var open []io.Writer
			var write func(io.Writer) error
			write = func(w io.Writer) error {
				open = append(open, w)
				if len(open) < 5 {
					return b.Put(ctx, name, write)
				}
				return mebibytes(20)(io.MultiWriter(open...))
			}
			expect.NoError(t, b.Put(ctx, name, write))
		})
	}
}

func TestTricklingWritersDoNotHoldTheBudget(t *testing.T) {
	for _, name := range bothWriters {
		withService(t, func(t *testing.T, _ *service, b *Blobs) {
			var files sync.WaitGroup
			defer files.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), 70*time.Second)
			defer cancel()
			for range 3 {
				files.Go(putOf(t.Context(), t, b, name, func(w io.Writer) error {
					err := mebibytes(5)(w)
					for err == nil && ctx.Err() == nil {
						<-time.After(100 * time.Millisecond)
						_, err = io.WriteString(w, "a line")
					}
					return err
				}))
			}
			synctest.Wait()
			expect.NoError(t, b.Put(ctx, name, mebibytes(5)))
		})
	}
}

func TestFailedUploadsReturnTheirMemory(t *testing.T) {
	for request, c := range map[string]struct {
		name          string
		size, aborted int
	}{"whole": {"a", 5, 0}, "begin": {"a", 17, 0}, "part": {"a", 70, 1}, "complete": {"a", 17, 1}, "client": {"%", 5, 0}} {
		withService(t, func(t *testing.T, s *service, b *Blobs) {
			s.refuses = request
			expect.ErrorIs(t, b.Put(t.Context(), c.name, mebibytes(c.size)), errRefused)
			if n := int(s.aborted.Load()); n != c.aborted {
				t.Errorf("%s: %d aborts, want %d", request, n, c.aborted)
			}
		})
	}
	withService(t, func(t *testing.T, s *service, b *Blobs) {
		defer func() {
			if recover() == nil || s.aborted.Load() != 1 {
				t.Error("a panic must abort the upload and continue")
			}
		}()
		_ = b.Put(t.Context(), "a", func(w io.Writer) error { panic(errors.Join(mebibytes(17)(w), errRefused)) })
	})
}
