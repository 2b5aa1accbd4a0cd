package localcopy

import (
	"bufio"
	"context"
	"io"
	"maps"
	"sync"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Upload copies one subtask's part of a checkpoint while it is written. A nil *Upload copies nothing.
type Upload struct {
	copy         *Copy
	lineage, dir string
	id           int64

	mu sync.Mutex
	// drafts holds the content of each stored blob, by its name.
	drafts map[string]*draft
}

// BeginUpload begins a part of the checkpoint id in dir. The caller must call Close.
func (c *Copy) BeginUpload(lineage string, id int64, dir string) *Upload {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending[id] == nil {
		c.pending[id] = items{}
	}
	return &Upload{copy: c, lineage: lineage, dir: dir, id: id, drafts: map[string]*draft{}}
}

// Through returns a storage that passes everything to blobs, and copies what Put writes.
func (u *Upload) Through(blobs storage.Blobs) storage.Blobs {
	if u == nil {
		return blobs
	}
	return uploadBlobs{blobs, u}
}

type uploadBlobs struct {
	storage.Blobs
	upload *Upload
}

// MaxConcurrentRequests serves storage.Concurrency.
func (b uploadBlobs) MaxConcurrentRequests() int { return storage.Concurrency(b.Blobs) }

// Put implements storage.Blobs.
func (b uploadBlobs) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	u := b.upload
	d := u.copy.newDraft(0)
	u.mu.Lock()
	u.drafts[name] = d
	u.mu.Unlock()
	local := bufio.NewWriterSize(d, blockSize)
	err := b.Blobs.Put(ctx, name, func(remote io.Writer) error { return write(tee{remote, local}) })
	_ = local.Flush() // A draft reports its own failures.
	return err
}

// tee is like io.MultiWriter, but ignores the failures of local.
type tee struct{ remote, local io.Writer }

func (t tee) Write(p []byte) (int, error) {
	n, err := t.remote.Write(p)
	_, _ = t.local.Write(p[:n])
	return n, err
}

// Done keeps the files of the part until the checkpoint is aborted or a later one completes. Its
// arguments are the results of snapshot.Upload's Files and Packed. All calls of Put must have returned.
func (u *Upload) Done(files []snapshot.File, packed []snapshot.Packed) {
	if u == nil {
		return
	}
	set := itemsOf(u.lineage, u.dir, files)
	if !u.copy.addPending(u.id, set) {
		return
	}
	for _, it := range set {
		d := u.drafts[it.blob()]
		if content := packedContent(it.File, packed); content != nil {
			d = u.copy.newDraft(it.Size)
			d.writeAt(content, 0)
		}
		if d != nil {
			_ = d.publish(it) // A draft reports its own failures.
		}
	}
}

// addPending adds files to a checkpoint, and reports whether it is still in progress.
func (c *Copy) addPending(id int64, set items) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	files, ok := c.pending[id]
	if ok {
		maps.Copy(files, set)
	}
	return ok
}

// packedContent returns the content of f if it is among the parts, and otherwise nil.
func packedContent(f snapshot.File, parts []snapshot.Packed) (content []byte) {
	pack := f.Stored()
	for _, p := range parts {
		if p.Offset >= f.Offset && p.Offset < f.Offset+f.Size && p.Pack == pack {
			content = append(content, p.Data...)
		}
	}
	return content
}

// Close deletes the files that Done has not kept.
func (u *Upload) Close() {
	if u == nil {
		return
	}
	for _, d := range u.drafts {
		d.discard()
	}
}
