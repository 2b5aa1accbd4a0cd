package download

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/localdisk"
)

const (
	// The checksums of these blocks take 24 MB of memory for 100 GB.
	blocks = localdisk.Blocks(16 << 10)
	// The files are kept only while 1/spareShare of their size is free as well: 5 GB for 10 GB. The databases that a
	// restore writes, and other processes, then never find the disk filled by a download.
	spareShare = 2
	// maxInMemory is the size of the largest download to a file system in memory. It is about that of the buffers.
	maxInMemory = 32 << 20
)

// keptFile is a file of a snapshot on the local disk.
type keptFile struct {
	snapshot.File
	isTable bool
	// mayLink is true for a table that the local copy may supply. It takes no space until that has failed.
	mayLink bool
	// start is the offset in the temporary file, unless isTable is true.
	start int64
	// sums is the table of the blocks, once the file is written.
	sums []byte
}

// keptFiles holds the files of one snapshot. It is safe for concurrent use.
type keptFiles struct {
	reader *Reader
	at     location
	// cached has the names of the files that are not kept because the storage has them on the local disk.
	cached concurrent.Map
	// bytes is the size of all reserved files.
	bytes atomic.Int64
	// discarded is set under mu, and is final.
	discarded atomic.Bool

	mu sync.RWMutex
	// temp is set when the first file is reserved. tempBytes of it are reserved.
	temp      *os.File
	tempBytes int64
	// whole has the verified files by their path in the storage, which the files of a pack share.
	whole map[string][]*keptFile
}

// reserve assigns a place to each of the files.
func (k *keptFiles) reserve(files map[string]*keptFile) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(files) == 0 || k.discarded.Load() {
		return nil
	}
	var added int64
	for _, f := range files {
		if f.mayLink {
			continue
		}
		added += f.Size
		if !f.isTable {
			f.start = k.tempBytes
			k.tempBytes += f.Size
		}
	}
	k.bytes.Add(added)
	if k.temp != nil {
		return k.checkSpace(added)
	}
	return k.open()
}

func (k *keptFiles) open() (err error) {
	if tables := k.reader.tables; tables != nil {
		// This comes first, because it frees the space that a killed process has left.
		if err := tables.Open(); err != nil {
			return err
		}
	}
	if err := k.checkSpace(k.bytes.Load()); err != nil {
		return err
	}
	if k.temp, err = os.CreateTemp(k.reader.dir, "weir-download-"); err != nil {
		return err
	}
	return os.Remove(k.temp.Name())
}

// checkSpace returns an error unless the disk has spare room after a further n bytes.
func (k *keptFiles) checkSpace(n int64) error {
	size := k.bytes.Load()
	space, err := k.reader.spaceOf(k.reader.dir)
	switch need := n + size/spareShare; {
	case err != nil:
		return err
	case space.InMemory && size > maxInMemory:
		return errors.New("the directory is in memory")
	case space.Free < need:
		return fmt.Errorf("%d bytes are free, but %d are needed", space.Free, need)
	}
	return nil
}

// create returns the writer of a reserved file. It returns nil if f is nil or cannot be kept.
func (k *keptFiles) create(f *keptFile) io.WriteCloser {
	switch {
	case f == nil || k.discarded.Load():
		return nil
	case !f.isTable:
		return unclosed{io.NewOffsetWriter(k.temp, f.start)}
	}
	out, err := k.reader.tables.Create(f.File)
	if err != nil {
		k.discard(err)
		return nil
	}
	return out
}

type unclosed struct{ io.Writer }

func (unclosed) Close() error { return nil }

// add makes a file available that is written and verified.
func (k *keptFiles) add(f *keptFile) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.discarded.Load() {
		name := path.Join(k.at.dir, f.Stored())
		k.whole[name] = append(k.whole[name], f)
	}
}

// find returns the file that holds n bytes at an offset of a blob, or nil.
func (k *keptFiles) find(name string, off, n int64) *keptFile {
	k.mu.RLock()
	defer k.mu.RUnlock()
	for _, f := range k.whole[name] {
		if off >= f.Offset && n > 0 && n <= f.Offset+f.Size-off {
			return f
		}
	}
	return nil
}

// read returns n bytes at an offset of a file.
func (k *keptFiles) read(f *keptFile, off, n int64) ([]byte, error) {
	if err := k.checkSpace(0); err != nil {
		return nil, err
	}
	var content io.ReaderAt = io.NewSectionReader(k.temp, f.start, f.Size)
	if f.isTable {
		content = tableReader{k.reader.tables, f.File}
	}
	data, err := blocks.Read(content, bytes.NewReader(f.sums), f.Size, off, n)
	if err != nil {
		return nil, fmt.Errorf("the download of %s: %w", f.Name, err)
	}
	return data, nil
}

// tableReader reads one file of Tables.
type tableReader struct {
	tables Tables
	file   snapshot.File
}

func (r tableReader) ReadAt(p []byte, off int64) (int, error) {
	if err := r.tables.ReadAt(r.file, p, off); err != nil {
		return 0, err
	}
	return len(p), nil
}

// discard deletes all files. cause is nil if they are no longer needed. Reads and writes in progress may fail.
func (k *keptFiles) discard(cause error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.discarded.Swap(true) {
		return
	}
	r := k.reader
	if cause != nil {
		r.log.Info("the restore reads the snapshot again, because the local disk cannot keep it; "+
			"TMPDIR selects the directory, or state.backend.lsm.dir with the lsm backend",
			"dir", r.dir, "bytes", k.bytes.Load(), "cause", cause)
	}
	k.whole = nil
	var err error
	if k.temp != nil {
		err = k.temp.Close()
	}
	if r.tables != nil {
		err = errors.Join(err, r.tables.Clear())
	}
	if err != nil {
		r.log.Warn("could not remove the download of a snapshot", "dir", r.dir, "error", err)
	}
}
