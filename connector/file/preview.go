package file

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/watermark"
)

// This file finds the first watermarks of splits, by reading their first records.

const (
	// previewRecords is how many records are read from the beginning of a split. One would do, but it may lack a
	// timestamp or exceed MaxAhead, and a split without a first watermark is read before all others.
	previewRecords = 16
	// previewUndecodable is how many undecodable records end a preview. Otherwise a file of another format would be read
	// completely, although its reader may fail at the first record.
	previewUndecodable = 1000
	// localRequests and remoteRequests are how many files are opened at once. At 150 ms per file in an object
	// storage, 10,000 files take 47 seconds.
	localRequests, remoteRequests = 8, 32
	// largeFile is the size above which only as many files are previewed at once as the source has readers. A preview
	// can need the memory of a reader: a Parquet page with 1,024 values of 100 kB takes 100 MB, for any number of records.
	largeFile = 8 << 20
)

// previewFunc reads the first records of a part. Its results are the arguments of frontier.Order.First.
type previewFunc func(*Part) (records any, times []int64)

// previewOf returns the previewFunc of a format. It ignores errors, which the reader of the split reports.
//
//go:noinline
func previewOf[T any](format Format[T]) previewFunc {
	return func(p *Part) (any, []int64) {
		var b splitreader.Batch[T]
		r, err := format.Open(p)
		if err != nil {
			return nil, nil
		}
		defer r.Close()
		for len(b.Vals) == 0 && err == nil && p.ctx.Err() == nil {
			err = r.Read(&b, previewRecords)
		}
		return &b.Vals, b.Times
	}
}

// textFormat is a format whose memory does not depend on the size of the file.
type textFormat interface{ isText() }

func (lines) isText()           {}
func (decodedLines[T]) isText() {}
func (csvFormat[T]) isText()    {}

// firstWatermarks returns the first watermark of each split. It runs outside the enumerator's goroutine.
func (e *enumerator) firstWatermarks(ctx context.Context, splits []Split, readers int) []int64 {
	large := make(chan struct{}, readers)
	preview := func(s Split) int64 {
		if e.needsMemoryOfReader(s) {
			large <- struct{}{} // Each holder ends with ctx.
			defer func() { <-large }()
		}
		return e.firstWatermark(ctx, s)
	}
	firsts := make([]int64, len(splits))
	e.inParallel(ctx, len(splits), func(i int) { firsts[i] = preview(splits[i]) })
	return firsts
}

// inParallel calls request for each number below n, unless ctx ends. Each call makes requests to the storage.
func (e *enumerator) inParallel(ctx context.Context, n int, request func(i int)) {
	workers := remoteRequests
	if _, isLocal := e.config.storage.(local); isLocal {
		workers = localRequests
	}
	var next atomic.Int64
	var running sync.WaitGroup
	for range min(workers, n) {
		running.Go(func() {
			for i := next.Add(1) - 1; i < int64(n) && ctx.Err() == nil; i = next.Add(1) - 1 {
				request(int(i))
			}
		})
	}
	running.Wait()
}

// needsMemoryOfReader reports whether the preview of a split can take much memory. Zstandard has windows of up to 128 MiB.
func (e *enumerator) needsMemoryOfReader(s Split) bool {
	isSmallStream := e.order.isText && e.config.compression.of(s.Path) != Zstd
	return s.Size > largeFile && !isSmallStream
}

// firstWatermark returns a watermark that precedes all records of a split. Whatever fails gives watermark.None, so that
// the split is assigned first, and its reader handles the failure.
//
// It ignores the split's position, which a compressed file could reach only by decompressing all that precedes it.
func (e *enumerator) firstWatermark(ctx context.Context, s Split) (first int64) {
	first = watermark.None
	defer func() {
		if cause := recover(); cause != nil { // The job may set the record aside, so this is no warning.
			e.ctx.Logger().Info("a panic ended the search for the first event time of a split, so the split is read first",
				"split", s.SplitID(), "panic", printable.Value(health.Message(ctx, fmt.Sprint(cause))), "stack", string(debug.Stack()))
		}
	}()
	p := NewPart(ctx, e.storage, s.At(Begin, 0), e.config.compression)
	p.charset = e.config.charset
	skipped := 0
	p.undecodable = func(_ recordStart, _ []byte, err error) error {
		skipped++
		// A record whose codec is unavailable is decoded later, and may precede those that follow it.
		if errors.Is(err, codec.ErrUnavailable) || skipped > previewUndecodable {
			return err
		}
		return nil
	}
	if records, times := e.order.preview(p); len(times) > 0 {
		first = e.order.First(records, times)
	}
	return first
}
