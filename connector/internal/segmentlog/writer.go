package segmentlog

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/storage"
)

const (
	// MaxUploads is the number of segments that a writer uploads concurrently.
	MaxUploads = 2
	// lastRecordShare divides the size of a segment into the room that a new buffer has for the record that exceeds it.
	lastRecordShare = 8
	// cleanupTimeout bounds the deletions of a writer that closes. The next attempt deletes the rest.
	cleanupTimeout = 2 * time.Second
)

// Writer cuts the encoded records of one subtask into segments and uploads them. All methods run
// on the subtask's goroutine, which owns the goroutines of the uploads.
type Writer struct {
	ctx          connector.SinkContext
	blobs        storage.Blobs
	segmentBytes int

	// buffer is empty, or holds the open segment in plainVersion. buffered is the number of its records, and
	// compressed the size of those that are compressed already.
	buffer     []byte
	buffered   int64
	compressed int
	// uploads are in progress, oldest first. They end when uploadCtx does.
	uploads       []*upload
	uploadCtx     context.Context
	cancelUploads context.CancelFunc
	// next is the number of the next segment.
	next int64
	// open describes the segments since the last Cut whose upload has ended.
	open Part
}

// upload is a segment on its way to the storage. The other fields are valid once done is closed.
type upload struct {
	done    chan struct{}
	segment Segment
	err     error
}

// The buffers of all writers in the process. A writer needs a second buffer only during a compression or an upload,
// so a pool takes much less memory than spare buffers in each subtask.
var recordBuffers, blobBuffers bufferPool

type bufferPool struct{ pool sync.Pool }

// get returns an empty buffer, which may be nil.
func (p *bufferPool) get() []byte {
	if b, ok := p.pool.Get().(*[]byte); ok {
		return (*b)[:0]
	}
	return nil
}

// put keeps a buffer, unless an oversized record has made it much larger than a segment.
func (p *bufferPool) put(b []byte, segmentBytes int) {
	if cap(b)/2 <= segmentBytes {
		p.pool.Put(&b)
	}
}

// NewWriter returns the writer of a subtask. A segment ends with the record that makes it reach segmentBytes,
// before compression. The caller must call Close.
func NewWriter(ctx connector.SinkContext, blobs storage.Blobs, segmentBytes int, records codec.Format) *Writer {
	w := &Writer{
		ctx: ctx, blobs: blobs, segmentBytes: segmentBytes,
		open: Part{Lineage: ctx.Lineage(), Attempt: ctx.Attempt(), Subtask: ctx.Subtask(), Format: records},
	}
	w.uploadCtx, w.cancelUploads = context.WithCancel(ctx.Context())
	return w
}

// BeginRecord returns a buffer to which the caller appends at most MaxRecordBytes, and which it then passes to
// EndRecord. Dropping the buffer drops the record.
func (w *Writer) BeginRecord(eventTime int64) []byte {
	if len(w.buffer) == 0 {
		w.buffer = appendHeader(w.buffer, plainVersion)
	}
	return binary.LittleEndian.AppendUint64(append(w.buffer, 0, 0, 0, 0), uint64(eventTime))
}

// EndRecord adds the record. If that fills the segment, it blocks while MaxUploads uploads are in progress.
func (w *Writer) EndRecord(buffer []byte) error {
	start := len(w.buffer)
	binary.LittleEndian.PutUint32(buffer[start:], uint32(len(buffer)-start-recordHeaderBytes))
	w.buffer = buffer
	w.buffered++
	if len(buffer) < w.segmentBytes {
		return nil
	}
	if err := w.StartUpload(); err != nil {
		return err
	}
	// The next segment will probably be full too, and growing its buffer would copy it four times.
	if cap(w.buffer) < w.segmentBytes {
		w.buffer = make([]byte, 0, w.segmentBytes+w.segmentBytes/lastRecordShare)
	}
	return nil
}

// EndCompressedRecord is EndRecord for a record that further compression would hardly shrink.
func (w *Writer) EndCompressedRecord(buffer []byte) error {
	w.compressed += len(buffer) - len(w.buffer)
	return w.EndRecord(buffer)
}

// StartUpload ends the open segment, unless it is empty, and uploads it in the background.
func (w *Writer) StartUpload() error {
	if w.buffered == 0 {
		return nil
	}
	if len(w.uploads) == MaxUploads {
		if err := w.awaitOldest(w.uploadCtx); err != nil {
			return err
		}
	}
	plain, name := w.buffer, w.open.segmentName(w.next)
	u := &upload{done: make(chan struct{}), segment: Segment{Number: w.next, Records: w.buffered}}
	// Compression takes time for all bytes, so it pays only if it can shrink a good part of them.
	compress := w.compressed < len(plain)/4*3
	w.uploads = append(w.uploads, u)
	w.next++
	w.buffer, w.buffered, w.compressed = recordBuffers.get(), 0, 0
	go func() {
		defer close(u.done)
		if compress {
			w.uploadCompressed(u, name, plain)
			return
		}
		w.upload(u, name, plain)
		recordBuffers.put(plain, w.segmentBytes)
	}()
	return nil
}

func (w *Writer) uploadCompressed(u *upload, name string, plain []byte) {
	u.segment.Uncompressed = int64(len(plain))
	blob := encodeSegment(blobBuffers.get(), plain[headerBytes:])
	recordBuffers.put(plain, w.segmentBytes)
	w.upload(u, name, blob)
	blobBuffers.put(blob, w.segmentBytes)
}

func (w *Writer) upload(u *upload, name string, blob []byte) {
	u.segment.Size, u.segment.CRC = int64(len(blob)), checksum(blob)
	u.err = RetryStorage(w.uploadCtx, "appending to the write-ahead log", func() error {
		return w.blobs.Put(w.uploadCtx, name, func(out io.Writer) error {
			_, err := out.Write(blob)
			return err
		})
	})
}

// awaitOldest waits for the oldest upload. A failed upload stays in the list, so every later Flush
// fails too.
func (w *Writer) awaitOldest(ctx context.Context) error {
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
	return nil
}

// Flushed reports whether all records are durable.
func (w *Writer) Flushed() bool { return w.buffered == 0 && len(w.uploads) == 0 }

// Flush waits until all records are durable.
func (w *Writer) Flush(ctx context.Context) error {
	if err := w.StartUpload(); err != nil {
		return err
	}
	for len(w.uploads) > 0 {
		if err := w.awaitOldest(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Segments returns the number of segments that have ended since the last Cut, including those that are being uploaded.
func (w *Writer) Segments() int { return len(w.open.Segments) + len(w.uploads) }

// Cut returns the segments since the last Cut, which belong to the caller from then on. It must follow a successful
// Flush.
func (w *Writer) Cut(checkpoint int64) Part {
	part := w.open
	part.Checkpoint = checkpoint
	w.open.Segments = nil
	return part
}

// Close ends the uploads, and deletes the segments that Cut has not returned.
func (w *Writer) Close() {
	w.cancelUploads()
	for _, u := range w.uploads {
		<-u.done
		w.open.Segments = append(w.open.Segments, u.segment)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.ctx.Context()), cleanupTimeout)
	defer cancel()
	if err := Delete(ctx, w.blobs, w.open.Files()); err != nil {
		w.ctx.Logger().Warn("cannot delete unused segments of the write-ahead log; the next attempt deletes them", "error", err)
	}
	w.uploads, w.open.Segments = nil, nil
}
