package lsm

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// journalHeader is the size of the length and the checksum that precede each batch.
	journalHeader = 8
	// journalTail is the number of bytes that a journal collects before it opens its file.
	journalTail = 4 << 10
)

// journal is a local file with the write batches that a parked database has not received yet. The file is open only
// during a call, because a job can have more journals than the process has file descriptors.
type journal struct {
	fs   vfs.FS
	path string
	// The file has the first written bytes, and exists only if there are any. tail has the rest of size.
	size, written int64
	tail          []byte
}

// add appends a batch. After an error the journal is unusable.
func (j *journal) add(batch []byte) error {
	j.size += int64(journalHeader + len(batch))
	if j.size-j.written <= journalTail {
		j.tail = appendBatch(slices.Grow(j.tail, journalTail-len(j.tail)), batch)
		return nil
	}
	buf := writeBuffers.Get().(*[writeBuffer]byte)
	defer writeBuffers.Put(buf)
	return j.write(appendBatch(append(buf[:0], j.tail...), batch))
}

func appendBatch(dst, batch []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(batch)))
	return append(binary.LittleEndian.AppendUint32(dst, crc32.ChecksumIEEE(batch)), batch...)
}

// write appends the bytes that the file lacks.
func (j *journal) write(rest []byte) error {
	f, err := j.fs.OpenReadWrite(j.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(rest, j.written)
	j.written = j.size
	j.tail = j.tail[:0]
	return errors.Join(err, f.Close())
}

// each calls fn with each batch, which is valid only during the call.
func (j *journal) each(fn func(batch []byte) error) (err error) {
	var r io.Reader = bytes.NewReader(j.tail)
	if j.written > 0 {
		f, err := j.fs.Open(j.path)
		if err != nil {
			return err
		}
		defer f.Close()
		r = io.MultiReader(bufio.NewReader(f), r)
	}
	var batch []byte
	for left := j.size; left > 0; left -= int64(journalHeader + len(batch)) {
		if batch, err = readBatch(r, batch, left); err != nil {
			return fmt.Errorf("read %s: %w", j.path, err)
		}
		if err := fn(batch); err != nil {
			return err
		}
	}
	return nil
}

// replay applies all batches, whose keys are in a key space, to a tier's own database.
func (j *journal) replay(from keySpace, to *Tier) error {
	return j.each(func(batch []byte) error {
		changes := writeBatch{to, to.db.NewBatch()}
		if err := copyBatch(changes.b, batch, len(from)); err != nil {
			changes.Abort()
			return err
		}
		return changes.Commit()
	})
}

var errCorruptJournal = fmt.Errorf("the file is corrupt: %w", errUnsafeDir)

// readBatch reads a batch of at most limit bytes into buf.
func readBatch(r io.Reader, buf []byte, limit int64) ([]byte, error) {
	var header [journalHeader]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return nil, err
	}
	n := int64(binary.LittleEndian.Uint32(header[:]))
	if n < batchrepr.HeaderLen || n > limit {
		return nil, errCorruptJournal
	}
	buf = slices.Grow(buf[:0], int(n))[:n]
	if _, err := io.ReadFull(r, buf); err != nil {
		return nil, err
	}
	if crc32.ChecksumIEEE(buf) != binary.LittleEndian.Uint32(header[4:]) {
		return nil, errCorruptJournal
	}
	return buf, nil
}

// eachWrite calls fn with the writes of an encoded batch, without the first skip bytes of their keys.
func eachWrite(batch []byte, skip int, fn func(kind pebble.InternalKeyKind, key, value []byte) error) error {
	r := batchrepr.Read(batch)
	for {
		kind, key, value, ok, err := r.Next()
		if !ok {
			return err
		}
		if err := fn(kind, key[skip:], value); err != nil {
			return err
		}
	}
}

// copyBatch adds the writes of an encoded batch to another batch, without the first skip bytes of their keys.
func copyBatch(to *pebble.Batch, batch []byte, skip int) error {
	return eachWrite(batch, skip, func(kind pebble.InternalKeyKind, key, value []byte) error {
		switch kind {
		case pebble.InternalKeyKindSet:
			return to.Set(key, value, nil)
		case pebble.InternalKeyKindMerge:
			return to.Merge(key, value, nil)
		case pebble.InternalKeyKindDelete, pebble.InternalKeyKindDeleteSized:
			return to.Delete(key, nil)
		case pebble.InternalKeyKindRangeDelete:
			// The value is the end of the range, and so a key too.
			return to.DeleteRange(key, value[skip:], nil)
		default:
			return fmt.Errorf("unexpected write of kind %v in a journal", kind)
		}
	})
}

// reset empties the journal and removes its file.
func (j *journal) reset() error {
	exists := j.written > 0
	j.size = 0
	j.written = 0
	j.tail = nil
	if !exists {
		return nil
	}
	return j.fs.Remove(j.path)
}
