package writeahead

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/storage"
)

const (
	// maxUploads is the number of segments that a writer uploads concurrently.
	maxUploads = 2
	// cleanupTimeout bounds the deletions of a writer that closes. The next attempt deletes the rest.
	cleanupTimeout = 2 * time.Second
)

// logWriter cuts the encoded records of one subtask into segments and uploads them. All methods run
// on the subtask's goroutine, which owns the goroutines of the uploads.
type logWriter struct {
	ctx          connector.SinkContext
	blobs        storage.Blobs
	segmentBytes int
	backlog      backlog

	// buffer is the open segment, including its header, and buffered is its number of records.
	buffer   []byte
	buffered int64
	// spare holds the buffers of finished uploads.
	spare [][]byte
	// uploads are in progress, oldest first. They end when uploadCtx does.
	uploads       []*upload
	uploadCtx     context.Context
	cancelUploads context.CancelFunc
	// next is the number of the next segment.
	next int64
	// open describes the segments since the last barrier whose upload has ended.
	open storedCommittable
}

// upload is a segment on its way to the storage. The other fields are valid once done is closed.
type upload struct {
	done    chan struct{}
	segment segment
	data    []byte
	err     error
}

func newLogWriter(ctx connector.SinkContext, blobs storage.Blobs, c *config, format codec.Format) *logWriter {
	w := &logWriter{
		ctx: ctx, blobs: blobs, segmentBytes: c.segmentBytes, buffer: []byte(segmentHeader),
		backlog: backlog{blobs: blobs, record: publishedName(ctx.Lineage(), ctx.Attempt()), limit: c.maxBacklog, interval: ctx.CheckpointInterval(), log: ctx.Logger()},
		open:    storedCommittable{Lineage: ctx.Lineage(), Attempt: ctx.Attempt(), Subtask: ctx.Subtask(), Format: format},
	}
	w.uploadCtx, w.cancelUploads = context.WithCancel(ctx.Context())
	return w
}

// spill starts the upload of the open segment and opens the next segment.
func (w *logWriter) spill() error {
	if len(w.uploads) == maxUploads {
		if err := w.awaitOldest(w.uploadCtx); err != nil {
			return err
		}
	}
	u := &upload{done: make(chan struct{}), data: w.buffer, segment: segment{Number: w.next, Size: int64(len(w.buffer)), Records: w.buffered}}
	name := w.open.segmentName(w.next)
	w.uploads, w.next = append(w.uploads, u), w.next+1
	go func() {
		defer close(u.done)
		u.segment.CRC = checksum(u.data)
		u.err = retryStorage(w.uploadCtx, "appending to the write-ahead log", func() error {
			return w.blobs.Put(w.uploadCtx, name, func(out io.Writer) error {
				_, err := out.Write(u.data)
				return err
			})
		})
	}()
	w.buffer, w.buffered = nil, 0
	if n := len(w.spare); n > 0 {
		w.buffer, w.spare = w.spare[n-1][:0], w.spare[:n-1]
	}
	w.buffer = append(w.buffer, segmentHeader...)
	return nil
}

// awaitOldest waits for the oldest upload. A failed upload stays in the list, so every later flush
// fails too.
func (w *logWriter) awaitOldest(ctx context.Context) error {
	u := w.uploads[0]
	select {
	case <-u.done:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if u.err != nil {
		return fmt.Errorf("append to the write-ahead log: %w", u.err)
	}
	w.uploads = w.uploads[1:]
	w.open.Segments = append(w.open.Segments, u.segment)
	if cap(u.data)/2 <= w.segmentBytes { // The buffer of an oversized record is not kept.
		w.spare = append(w.spare, u.data)
	}
	return nil
}

func (w *logWriter) flush(ctx context.Context) error {
	if w.buffered == 0 && len(w.uploads) == 0 {
		return nil
	}
	killpoint.Reach("precommit.flush")
	if w.buffered > 0 {
		if err := w.spill(); err != nil {
			return err
		}
	}
	for len(w.uploads) > 0 {
		if err := w.awaitOldest(ctx); err != nil {
			return err
		}
	}
	killpoint.Reach("precommit.flushed")
	return nil
}

func (w *logWriter) preCommit(checkpoint int64) ([]Committable, error) {
	if err := w.flush(w.uploadCtx); err != nil || len(w.open.Segments) == 0 {
		return nil, err
	}
	// The markers must be able to count the segments of all subtasks.
	if limit := (markersPerCheckpoint - 1) / w.ctx.Parallelism(); len(w.open.Segments) > limit {
		return nil, connector.Fatal(fmt.Errorf("write-ahead sink: the subtask has written %d segments between two checkpoints, and the limit is %d; raise writeahead.SegmentBytes or shorten the checkpoint interval",
			len(w.open.Segments), limit))
	}
	c := Committable{w.open}
	c.stored.Checkpoint, w.open.Segments = checkpoint, nil
	w.backlog.add(checkpoint)
	killpoint.Reach("precommit.done")
	return []Committable{c}, nil
}

func (w *logWriter) close() {
	w.cancelUploads()
	for _, u := range w.uploads {
		<-u.done
		w.open.Segments = append(w.open.Segments, u.segment)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.ctx.Context()), cleanupTimeout)
	defer cancel()
	err := concurrent.Each(ctx, storage.MaxRequests, w.open.Segments, func(ctx context.Context, s segment) error {
		return w.blobs.Delete(ctx, w.open.segmentName(s.Number))
	})
	if err != nil {
		w.ctx.Logger().Warn("cannot delete unused segments of the write-ahead log; the next attempt deletes them", "error", err)
	}
	w.uploads, w.open.Segments = nil, nil
}
