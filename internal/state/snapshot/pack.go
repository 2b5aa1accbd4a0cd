package snapshot

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"path"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/storage"
)

// A pack is the concatenation of small data files of one checkpoint, which saves requests to the
// storage. A subtask does not store such a file. It gets a position in a pack from the Packer of its
// process, and passes the bytes to the coordinator, which calls StoreWithPacks. So no subtask
// waits for another, and a checkpoint that is aborted before that has stored no pack.

const (
	// smallFile is the size in bytes up to which a file is packed. It also limits the size of a shared
	// pack, because all of a pack is kept for as long as a checkpoint refers to one file in it.
	smallFile = 2 << 20
	// packSuffix follows the name of the first file in the name of a pack. No other name has a dot.
	packSuffix = ".pack"
	// packerMemory is the number of checkpoint ids that a Packer remembers. A subtask that lags further
	// behind begins another pack.
	packerMemory = 64
	// blockSize is the capacity of Packed.Data. Each file takes at least one block, and many deltas are smaller.
	blockSize = 1 << 10
)

// blockPool recycles the memory of packs. As garbage it would double the Go heap of an idle job.
var blockPool = sync.Pool{New: func() any { return new([blockSize]byte) }}

// appendBlocks appends p to the content of blocks.
func appendBlocks(blocks [][]byte, p []byte) [][]byte {
	for len(p) > 0 {
		if len(blocks) == 0 || len(blocks[len(blocks)-1]) == blockSize {
			blocks = append(blocks, blockPool.Get().(*[blockSize]byte)[:0])
		}
		last := &blocks[len(blocks)-1]
		n := min(len(p), blockSize-len(*last))
		*last, p = append(*last, p[:n]...), p[n:]
	}
	return blocks
}

func recycleBlock(b []byte) {
	if cap(b) == blockSize {
		blockPool.Put((*[blockSize]byte)(b[:blockSize]))
	}
}

// Packed is a part of the content of a pack.
type Packed struct {
	// Pack is relative to the directory of the snapshot, like File.Name.
	Pack   string
	Offset int64
	Data   []byte
}

// Packer assigns positions in packs to the small files of a process. It is safe for concurrent use.
type Packer struct {
	budget int64

	mu      sync.Mutex
	layouts map[int64]*packLayout
}

// NewPacker returns a Packer that lets each checkpoint hold at most budget bytes in memory. Further
// files are stored separately.
func NewPacker(budget int64) *Packer {
	return &Packer{budget: budget, layouts: map[int64]*packLayout{}}
}

func (p *Packer) layout(checkpoint int64) *packLayout {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.layouts[checkpoint] == nil {
		maps.DeleteFunc(p.layouts, func(id int64, _ *packLayout) bool { return id <= checkpoint-packerMemory })
		p.layouts[checkpoint] = &packLayout{room: p.budget}
	}
	return p.layouts[checkpoint]
}

// packLayout describes the packs that one process contributes to one checkpoint.
type packLayout struct {
	mu sync.Mutex
	// room is the remainder of the budget.
	room int64
	// own and shared are the packs that are being filled, in the snapshot's directory and in SharedDir.
	own, shared File
}

// reserve takes n bytes from the budget if it has that many. A negative n gives bytes back.
func (l *packLayout) reserve(n int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n > l.room {
		return false
	}
	l.room -= n
	return true
}

// place sets the position of f in a pack.
func (l *packLayout) place(f *File) {
	l.mu.Lock()
	defer l.mu.Unlock()
	pack, limit := &l.own, int64(math.MaxInt64)
	if IsShared(f.Name) {
		pack, limit = &l.shared, smallFile
	}
	if pack.Name == "" || pack.Size+f.Size > limit {
		*pack = File{Name: path.Base(f.Name) + packSuffix}
	}
	f.Pack, f.Offset = pack.Name, pack.Size
	pack.Size += f.Size
}

// StorePacks writes the packs of the snapshot in dir. parts are the results of Upload.Packed, in any order.
// Their Data must not be used afterwards.
func StorePacks(ctx context.Context, blobs storage.Blobs, dir string, parts []Packed) error {
	packs := map[string][]Packed{}
	for _, p := range parts {
		packs[p.Pack] = append(packs[p.Pack], p)
	}
	return concurrent.Each(ctx, storage.Concurrency(blobs), slices.Sorted(maps.Keys(packs)), func(ctx context.Context, name string) error {
		at := path.Join(dir, name)
		if err := blobs.Put(ctx, at, func(w io.Writer) error { return writePack(w, packs[name]) }); err != nil {
			return fmt.Errorf("write %s in %s: %w", at, blobs, err)
		}
		return nil
	})
}

// writePack writes the parts of one pack. They leave no gap, because a subtask that does not deliver
// its files fails the checkpoint.
func writePack(to io.Writer, parts []Packed) error {
	w := bufio.NewWriterSize(to, 64<<10)
	slices.SortFunc(parts, func(a, b Packed) int { return cmp.Compare(a.Offset, b.Offset) })
	var size int64
	for _, p := range parts {
		if p.Offset != size {
			return fmt.Errorf("snapshot: a part of the pack begins at offset %d instead of %d", p.Offset, size)
		}
		if _, err := w.Write(p.Data); err != nil {
			return err
		}
		size += int64(len(p.Data))
		recycleBlock(p.Data)
	}
	return w.Flush()
}

// Stored returns the name of the file in the storage that holds f: its pack, or else its own name.
func (f File) Stored() string { return f.storedAt(f.Name) }

// storedAt is like Stored, for a file that has the given path.
func (f File) storedAt(name string) string {
	if f.Pack == "" {
		return name
	}
	return path.Join(path.Dir(name), f.Pack)
}

// StoredFiles returns the names and sizes of the files in the storage that hold files. Each pack
// occurs once, with its size up to the end of the last of these files.
func StoredFiles(files []File) []File {
	var stored []File
	index := map[string]int{}
	for _, f := range files {
		name := f.Stored()
		i, ok := index[name]
		if !ok {
			i, index[name], stored = len(stored), len(stored), append(stored, File{Name: name})
		}
		stored[i].Size = max(stored[i].Size, f.Offset+f.Size)
	}
	return stored
}

// checkPack validates the position of a file in its pack.
func (f File) checkPack() error {
	switch {
	case f.Pack == "" && f.Offset == 0:
		return nil
	case storage.CheckName(f.Pack) != nil || path.Base(f.Pack) != f.Pack || path.Ext(f.Pack) != packSuffix:
		return malformed("data file %q: its pack %q must be a file in the same directory whose name ends in %s", f.Name, f.Pack, packSuffix)
	case f.Offset < 0 || f.Size < 0 || f.Size > math.MaxInt64-f.Offset:
		return malformed("data file %q: offset %d and size %d are not a position in a pack", f.Name, f.Offset, f.Size)
	}
	return nil
}
