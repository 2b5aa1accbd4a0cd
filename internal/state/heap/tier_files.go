package heap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// storedFiles maps the tier's immutable files to their names in checkpoint storage. Concurrent
// snapshots may each upload the same file under a different name.
type storedFiles struct {
	mu    sync.Mutex
	names map[string][]string
}

func (s *storedFiles) init(stored []snapshot.NativeFile) {
	s.names = map[string][]string{}
	for _, f := range stored {
		s.names[f.Local] = []string{f.File}
	}
}

// usable returns an uploaded copy of a local file that the snapshot may refer to. The size and the checksum must
// match too, because every database numbers its files alike: two databases both have a 000005.sst.
func (s *storedFiles) usable(up *snapshot.Upload, local TierFile) (snapshot.File, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range s.names[local.Name] {
		if f, ok := up.Usable(name); ok && f.Size == local.Size && f.CRC == local.CRC {
			return f, true
		}
	}
	return snapshot.File{}, false
}

// put records the storage name of a file, unless the file belongs to a savepoint, which no other
// snapshot may refer to. Only the last few names are kept, because older ones are no longer usable.
func (s *storedFiles) put(local, name string) {
	const most = 8
	if !snapshot.IsShared(name) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	names := append(s.names[local], name)
	s.names[local] = names[max(len(names)-most, 0):]
}

// keep forgets all files except the given ones.
func (s *storedFiles) keep(files []TierFile) {
	there := make(map[string]bool, len(files))
	for _, f := range files {
		there[f.Name] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for local := range s.names {
		if !there[local] {
			delete(s.names, local)
		}
	}
}

// IsInMemory reports whether the snapshot is written from memory alone. A Chain can store such a
// snapshot.
func (f *Frozen) IsInMemory() bool { return f.flush == nil }

// HasFiles reports whether StoreNative can store the snapshot as the tier's files.
func (f *Frozen) HasFiles() bool { return f.flush != nil && f.core.cache.alwaysFlush }

// uploadMiB limits the total size of the files that StoreNative uploads at once, because the client of an
// object storage holds them in memory. A larger file is uploaded alone.
const uploadMiB = 16

// StoreNative stores the snapshot as the tier's files, through up. It reuses files that earlier
// checkpoints uploaded. HasFiles must be true, and FlushDirty(false) must not have been called.
func (f *Frozen) StoreNative(ctx context.Context, up *snapshot.Upload) (*snapshot.Native, error) {
	if err := f.FlushDirty(true); err != nil {
		return nil, err
	}
	files := f.flush.files
	if files == nil {
		return nil, errors.New("cannot store the snapshot as files: it was flushed to be encoded")
	}
	stored := &f.core.cache.stored
	layout := f.core.cache.layout
	n := &snapshot.Native{Format: files.Format(layout), States: layout}
	list := files.List()
	budget := concurrent.NewBudget(uploadMiB)
	err := concurrent.InOrder(ctx, concurrent.Window[TierFile]{Items: storage.MaxRequests}, list,
		func(ctx context.Context, file TierFile) (name string, err error) {
			err = budget.Do(ctx, int(file.Size>>20)+1, func() (err error) {
				name, err = f.storeFile(ctx, up, file)
				return err
			})
			return name, err
		},
		func(file TierFile, name string, err error) error {
			n.Files = append(n.Files, snapshot.NativeFile{Local: file.Name, File: name})
			return err
		})
	if err != nil {
		return nil, fmt.Errorf("snapshot of operator %q: %w", f.core.operator, err)
	}
	// A file that the tier has compacted away is never listed again.
	stored.keep(list)
	return n, nil
}

// storeFile uploads a file, unless the snapshot can refer to an earlier upload, and returns its
// name in storage. It always copies: with a hard link, a change to the local file would also change
// completed checkpoints.
func (f *Frozen) storeFile(ctx context.Context, up *snapshot.Upload, file TierFile) (string, error) {
	stored := &f.core.cache.stored
	write := func(w io.Writer) error {
		r, err := f.flush.files.Open(file.Name)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrTier, err)
		}
		defer r.Close()
		_, err = io.Copy(w, contextReader{ctx, r})
		return err
	}
	if file.Exclusive {
		s, err := up.PutExclusive(ctx, write)
		return s.Name, err
	}
	if s, ok := stored.usable(up, file); ok {
		up.Refer(s)
		return s.Name, nil
	}
	s, err := up.Put(ctx, write)
	if err == nil && file.Immutable {
		stored.put(file.Name, s.Name)
	}
	return s.Name, err
}

// contextReader fails once its context is done. It wraps read errors in ErrTier to distinguish them
// from errors of the destination.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c contextReader) Read(p []byte) (int, error) {
	if c.ctx.Err() != nil {
		return 0, context.Cause(c.ctx)
	}
	n, err := c.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", ErrTier, err)
	}
	return n, err
}
