package download

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/localdisk"
)

// A slow disk must not let transactions expire: 200 GB take 4 minutes at the 800 MB/s of a link, but 27 minutes at the
// 125 MB/s of a volume. So if transactions are pending, a pass stops keeping files once it has lasted slowDiskGrace and
// has spent slowDiskFactor times as long on writing as on reading.
const (
	slowDiskGrace  = 30 * time.Second
	slowDiskFactor = 4
)

var errSlowDisk = errors.New("the disk is slower than the storage, and transactions wait for their commit")

// pass is one call of Reader.Download.
type pass struct {
	Snapshot
	kept *keptFiles
	// wanted holds the files to keep, by name.
	wanted map[string]*keptFile
	began  time.Time
	// reading and writing are sums over all files, in nanoseconds.
	reading, writing atomic.Int64
	// linksFail is true once no further table should be linked.
	linksFail atomic.Bool
}

// newPass decides which files to keep, and makes room for them.
func newPass(s Snapshot, kept *keptFiles, files []snapshot.File) *pass {
	p := &pass{Snapshot: s, kept: kept, wanted: map[string]*keptFile{}, began: time.Now()}
	tables, local := kept.reader.tables, localNames(s.Meta)
	for _, f := range files {
		if f.IsList() {
			continue
		}
		isTable := tables != nil && tables.Takes(local[f.Name], f.Size)
		if isTable || !s.isLocal() {
			p.wanted[f.Name] = &keptFile{File: f, isTable: isTable, mayLink: isTable && s.Copy.Link != nil}
		} else {
			kept.cached.Store(f.Name, true)
		}
	}
	p.reserve(p.wanted)
	return p
}

func (p *pass) reserve(files map[string]*keptFile) {
	if err := p.kept.reserve(files); err != nil {
		p.kept.discard(err)
	}
}

// localNames maps the names of a backend's files in the snapshot to their names in the backend.
func localNames(m *snapshot.Metadata) map[string]string {
	names := map[string]string{}
	for _, op := range m.Operators {
		for _, s := range op.Subtasks {
			if s.Native == nil {
				continue
			}
			for _, f := range s.Native.Files {
				names[f.File] = f.Local
			}
		}
	}
	return names
}

// read verifies a file, and keeps it if possible.
func (p *pass) read(ctx context.Context, name string, file snapshot.File) error {
	if file.IsList() {
		_, err := p.kept.reader.ListFile(ctx, p.Blobs, name, file)
		return err
	}
	f := p.wanted[file.Name]
	if f != nil && f.mayLink {
		if linked, err := p.takeFromCopy(ctx, name, f); linked || err != nil {
			return err
		}
		f.mayLink = false
		p.reserve(map[string]*keptFile{f.Name: f})
	}
	out := p.kept.create(f)
	if out == nil {
		return p.verify(ctx, name, file)
	}
	sums := localdisk.Sums{Blocks: blocks}
	both := io.MultiWriter(&sums, out)
	last := time.Now()
	lap := func(sum *atomic.Int64) {
		sum.Add(int64(time.Since(last)))
		last = time.Now()
	}
	err := snapshot.ReadFile(ctx, p.Blobs, name, file, func(chunk []byte) error {
		lap(&p.reading)
		if err := p.write(both, chunk); err != nil {
			p.kept.discard(err)
		}
		lap(&p.writing)
		return nil
	})
	if err := out.Close(); err != nil {
		p.kept.discard(err)
	}
	if err == nil {
		f.sums = sums.Table()
		p.kept.add(f)
	}
	return err
}

func (p *pass) write(out io.Writer, chunk []byte) error {
	if p.kept.discarded.Load() {
		return nil
	}
	if p.Pending && time.Since(p.began) > slowDiskGrace && p.writing.Load() > slowDiskFactor*p.reading.Load() {
		return errSlowDisk
	}
	if err := p.kept.checkSpace(0); err != nil {
		return err
	}
	_, err := out.Write(chunk)
	return err
}
