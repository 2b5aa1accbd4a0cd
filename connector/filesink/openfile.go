package filesink

import (
	"container/list"
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/connector"
)

// maxGroup is the largest number of records that an encoder receives in one call.
const maxGroup = 256

// untypedEncoder is the part of an Encoder that needs no type parameter.
type untypedEncoder interface {
	Buffered() int64
	Flush() error
	Close() error
}

// openFile is a staged file that a writer appends to. Bytes pass from the encoder through
// openFile.Write and the compressor to the staged data.
type openFile struct {
	// state.Length is the length at the last sync, and state.Previous is the length in the last
	// committable.
	state   fileState
	store   store
	encoder untypedEncoder
	// compressor is nil if the file is not compressed. inFrame is true between its Reset and Close.
	compressor compressor
	inFrame    bool
	data       countingWriter
	// written is the number of bytes that the encoder has written.
	written int64
	records int64
	// err is the first error of Write.
	err    error
	opened time.Time
	// number gives the order of creation.
	number int64
	// use is the file's place in fileSet.byUse. It is nil for dead letters.
	use *list.Element
	// buffered is the last result of the encoder's Buffered.
	buffered int64
}

// countingWriter counts the bytes of staged data.
type countingWriter struct {
	stagedData
	count int64
}

func (w *countingWriter) Write(p []byte) (int, error) {
	n, err := w.stagedData.Write(p)
	w.count += int64(n)
	return n, err
}

// Write receives the output of the encoder.
func (f *openFile) Write(p []byte) (n int, err error) {
	if f.err != nil || len(p) == 0 {
		return 0, f.err
	}
	if f.compressor == nil {
		n, f.err = f.data.Write(p)
	} else {
		if !f.inFrame {
			f.compressor.Reset(&f.data)
			f.inFrame = true
		}
		n, f.err = f.compressor.Write(p)
	}
	f.written += int64(n)
	return n, f.err
}

// size returns the size of the file before compression.
func (f *openFile) size() int64 { return f.written + f.encoder.Buffered() }

// groupSize returns the number of records to encode before the size is checked again. It assumes
// that the next records have the average size of the file's records.
func (f *openFile) groupSize(rollSize int64) int {
	if f.records == 0 {
		return 1
	}
	size := f.size()
	room := min(rollSize-size, rowBufferSize)
	return int(max(1, min(room/(size/f.records+1), f.records, maxGroup)))
}

// encoded takes the result of Encode for a group of records. It returns an error if the file has
// failed, as opposed to a record.
func (f *openFile) encoded(n, group int, bad error) error {
	if f.err != nil {
		return f.err
	}
	if n < 0 || n > group || (bad == nil) != (n == group) {
		return connector.Fatal(fmt.Errorf("the encoder %T has accepted %d of %d records with the error %q; Encode must return an error exactly if it rejects a record",
			f.encoder, n, group, fmt.Sprint(bad)))
	}
	f.records += int64(n)
	return nil
}

// drain calls the encoder's Flush or Close.
func (f *openFile) drain(flushOrClose func() error) error {
	err := flushOrClose()
	if f.err != nil {
		return f.err
	}
	if err != nil {
		return fmt.Errorf("encode the file %s: %w", f.state.finalName(), err)
	}
	return nil
}

// seal drains the encoder and makes the staged data a complete file.
func (f *openFile) seal(flushOrClose func() error) error {
	if err := f.drain(flushOrClose); err != nil {
		return err
	}
	if f.inFrame {
		f.inFrame = false
		return f.compressor.Close()
	}
	return nil
}

// sync makes a sealed file durable.
func (f *openFile) sync(ctx context.Context) error {
	if f.data.count == f.state.Length {
		return nil
	}
	if err := f.data.sync(ctx); err != nil {
		return err
	}
	f.state.Length = f.data.count
	return nil
}
