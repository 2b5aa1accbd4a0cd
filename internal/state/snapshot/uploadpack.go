package snapshot

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path"
	"slices"
)

// PackWith lets PutData and PutAs keep small files for a pack instead of storing them. The caller must
// then pass Packed to StorePacks.
func (u *Upload) PackWith(p *Packer) { u.packs = p.layout(u.id) }

// Packed returns the content of the files that the upload has kept for packs.
func (u *Upload) Packed() []Packed { return u.packed }

// PutData is like Put for a data file, which may become part of a pack.
func (u *Upload) PutData(ctx context.Context, write func(io.Writer) error) (File, error) {
	return u.PutAs(ctx, u.newName(u.share), write)
}

// PutAs is like PutData, but the caller chooses the name, relative to the snapshot's directory.
func (u *Upload) PutAs(ctx context.Context, name string, write func(io.Writer) error) (f File, err error) {
	whole := name == u.Name()
	if whole {
		defer func() { u.all.large.Store(f.Size > smallFile) }()
	}
	if u.packs == nil || whole && u.all.large.Load() { // Holding the start of a large file would waste memory.
		return u.put(ctx, name, write)
	}
	w := &holdingWriter{packs: u.packs, put: func(write func(io.Writer) error) (File, error) { return u.put(ctx, name, write) }}
	defer w.finish(errUnfinished) // The callback may panic.
	err = write(w)
	switch {
	case w.stream != nil:
		w.finish(err)
		return w.stream.file, w.stream.err
	case err != nil:
		return File{}, fmt.Errorf("%s: %w", path.Join(u.dir, name), err)
	}
	return u.pack(name, w.held), nil
}

var errUnfinished = errors.New("the file was not finished")

// pack adds a file with the given content to the snapshot, as part of a pack.
func (u *Upload) pack(name string, content [][]byte) File {
	f := File{Name: name}
	for _, b := range content {
		f.Size, f.CRC = f.Size+int64(len(b)), crc32.Update(f.CRC, castagnoli, b)
	}
	u.packs.place(&f)
	u.add(f, f.Size)
	u.mu.Lock()
	defer u.mu.Unlock()
	pack, at := f.Stored(), f.Offset
	u.packed = slices.Grow(u.packed, len(content))
	for _, b := range content {
		u.packed = append(u.packed, Packed{pack, at, b})
		at += int64(len(b))
	}
	return f
}

// holdingWriter holds a file in memory for as long as it may be packed. Then it streams the file to
// the storage.
type holdingWriter struct {
	packs *packLayout
	put   func(write func(io.Writer) error) (File, error)
	held  [][]byte
	size  int64
	// stream is nil while the file is held.
	stream *openPut
}

func (w *holdingWriter) Write(p []byte) (int, error) {
	if n := int64(len(p)); w.stream == nil && w.size+n <= smallFile && w.packs.reserve(n) {
		w.held, w.size = appendBlocks(w.held, p), w.size+n
		return len(p), nil
	}
	if w.stream == nil {
		w.stream = beginPut(w.put)
		held := w.held
		w.held = nil
		defer w.packs.reserve(-w.size)
		for _, b := range held {
			if _, err := w.stream.Write(b); err != nil {
				return 0, err
			}
			recycleBlock(b)
		}
	}
	return w.stream.Write(p)
}

// finish ends the stream, if there is one, with the result of the callback. Further calls do nothing.
func (w *holdingWriter) finish(err error) {
	if s := w.stream; s != nil {
		select {
		case s.result <- err:
			<-s.done
		case <-s.done:
		}
	}
}

// openPut is a call of Put whose callback lends its writer to another goroutine and waits for a result.
type openPut struct {
	// to is nil if Put has failed without calling the callback.
	to     io.Writer
	result chan error
	// done is closed when Put has returned file and err.
	done chan struct{}
	file File
	err  error
}

func beginPut(put func(write func(io.Writer) error) (File, error)) *openPut {
	s := &openPut{result: make(chan error), done: make(chan struct{})}
	opened := make(chan io.Writer)
	go func() {
		defer close(s.done)
		s.file, s.err = put(func(to io.Writer) error {
			opened <- to
			return <-s.result
		})
	}()
	select {
	case s.to = <-opened:
	case <-s.done:
	}
	return s
}

func (s *openPut) Write(p []byte) (int, error) {
	if s.to == nil {
		return 0, s.err
	}
	return s.to.Write(p)
}
