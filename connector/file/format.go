package file

import (
	"context"
	"errors"
	"io"

	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/base/printable"
)

// Format decodes the bytes of a file into records of type T.
type Format[T any] interface {
	// Splittable reports whether a range of a file can be read without reading the data before it.
	Splittable() bool
	// Open returns a reader that starts at the part's position. It may block.
	Open(part *Part) (RecordReader[T], error)
}

// RecordReader reads the records of a part, in order. Its methods are called by one goroutine and
// may block, but must return when [Part.Context] is canceled.
type RecordReader[T any] interface {
	// Read appends up to n records to the batch. It should return fewer records rather than wait
	// long or use much memory. It must set the batch's End, and also its Epoch if positions have
	// two components; all records of a batch share one Epoch. At the end of the part, Read returns
	// io.EOF, with or without records.
	Read(into *splitreader.Batch[T], n int) error
	// Close releases all resources. It is called once.
	Close() error
}

// Part is the input of a [Format]: a file or a range of a file, and the position at which to start.
type Part struct {
	// Split holds the file, the range and the position. For a compressed file, the range is 0 to
	// Whole, and positions refer to the decompressed content.
	Split

	ctx         context.Context
	storage     Storage
	compression Compression
	detect      bool     // text formats may find another compression in the content
	charset     *charset // nil: not set
	undecodable func(at recordStart, raw []byte, err error) error
	warning     *splitreader.PanicWarning // may be nil
	warn        func(message string)      // may be nil
}

// NewPart returns a part that reads split from storage s, for tests of formats; in a job the source
// creates the parts. Its Undecodable method always returns an [UndecodableError].
func NewPart(ctx context.Context, s Storage, split Split, how Compression) *Part {
	p := &Part{Split: split, ctx: ctx, storage: s, compression: how.of(split.Path), detect: how == BySuffix}
	p.undecodable = func(at recordStart, _ []byte, err error) error {
		return &UndecodableError{Path: p.Path, Position: at.position, Line: at.line, Err: err}
	}
	return p
}

// Context returns a context that is canceled when the source's reader closes.
func (p *Part) Context() context.Context { return p.ctx }

// Compressed reports whether the file is decompressed while it is read. Such a file can only be
// read sequentially.
func (p *Part) Compressed() bool { return p.compression != Uncompressed }

// Open returns the file's decompressed content, starting at offset. The caller must close it.
func (p *Part) Open(offset int64) (io.ReadCloser, error) {
	if p.Compressed() {
		return p.compression.open(p, offset)
	}
	f, err := p.storage.Open(p.ctx, p.Path, offset)
	if err != nil {
		return nil, err
	}
	return &sizedReader{f, p.Size - offset}, nil
}

// ReaderAt opens the file for random access to its stored bytes, without decompression. The caller
// must close it.
func (p *Part) ReaderAt() (ReaderAtCloser, error) {
	f, err := p.storage.Open(p.ctx, p.Path, 0)
	if err != nil {
		return nil, err
	}
	if r, ok := f.(ReaderAtCloser); ok {
		return r, nil
	}
	return reopeningReader{p}, f.Close()
}

// Undecodable reports a record that cannot be decoded, with its position and as many of its bytes
// as are known. If the result is nil, the format must skip the record. Otherwise it must fail with
// the returned error. Call it within Read, after the earlier records and before the later records are
// appended, and move the batch's End past the record.
func (p *Part) Undecodable(position int64, raw []byte, err error) error {
	return p.undecodable(recordStart{position: position}, raw, printable.Cause(err))
}

// Warn logs a warning with the name of the file. A subtask logs each message once, however
// many files give rise to it, so the message must not contain the name or a position.
func (p *Part) Warn(message string) {
	if p.warn != nil {
		p.warn(message)
	}
}

// ReaderAtCloser combines [io.ReaderAt] and [io.Closer].
type ReaderAtCloser interface {
	io.ReaderAt
	io.Closer
}

// sizedReader reads a file up to the size that it had at its discovery. If the file ends earlier,
// it has changed, and Read returns io.ErrUnexpectedEOF.
type sizedReader struct {
	io.ReadCloser
	left int64
}

func (e *sizedReader) Read(b []byte) (int, error) {
	if e.left <= 0 {
		return 0, io.EOF
	}
	n, err := e.ReadCloser.Read(b[:min(int64(len(b)), e.left)])
	e.left -= int64(n)
	if errors.Is(err, io.EOF) && e.left > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// reopeningReader implements ReaderAt by opening the file for every read.
type reopeningReader struct{ part *Part }

func (r reopeningReader) ReadAt(b []byte, off int64) (int, error) {
	f, err := r.part.storage.Open(r.part.ctx, r.part.Path, off)
	if err != nil {
		return 0, err
	}
	n, err := io.ReadFull(f, b)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF
	}
	cerr := f.Close()
	if err == nil {
		err = cerr
	}
	return n, err
}

func (reopeningReader) Close() error { return nil }
