package download

import (
	"context"
	"errors"
	"io/fs"
	"syscall"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/localdisk"
)

// verifyBytes is the size of a read that verifies a link. It fits the processor's cache, in which the bytes are
// unmasked and summed.
const verifyBytes = 256 << 10

// takeFromCopy makes a table available as a verified link to the local copy. If it reports false without an error, the
// caller must read and write the table. A read through the copy then also replaces a damaged file there.
func (p *pass) takeFromCopy(ctx context.Context, name string, f *keptFile) (linked bool, err error) {
	if p.linksFail.Load() || p.kept.discarded.Load() {
		return false, nil
	}
	link := func(to string) (localdisk.Mask, error) { return p.Copy.Link(f.File, to) }
	err = p.kept.reader.tables.Link(f.File, link)
	isNew := errors.Is(err, fs.ErrNotExist) && p.Copy.HasRoom
	if isNew { // The copy keeps what it reads from the storage, so the table is written only once.
		if err := p.verify(ctx, name, f.File); err != nil {
			return false, err
		}
		err = p.kept.reader.tables.Link(f.File, link)
	}
	if err != nil {
		p.noteFailedLink(err, isNew)
		return false, nil // The local disk causes no error.
	}
	if !p.verifyLink(ctx, f) {
		return false, ctx.Err()
	}
	if p.OnRead != nil && !isNew {
		p.OnRead(f.Size)
	}
	p.kept.add(f)
	return true, nil
}

// noteFailedLink ends the attempts to link, unless the failure concerns only one file. isNew is true if the copy should
// just have written that file.
func (p *pass) noteFailedLink(err error, isNew bool) {
	if !isNew && !errors.Is(err, syscall.EXDEV) && !errors.Is(err, fs.ErrPermission) {
		return
	}
	if !p.linksFail.Swap(true) {
		p.kept.reader.log.Info("the restore copies the tables of the local copy, because it cannot link them; it is "+
			"faster if execution.checkpointing.local-copy-dir and state.backend.lsm.dir are on one mount", "cause", err)
	}
}

// verifyLink reports whether a linked table has the checksum in _metadata, and sets its sums. It reads the link and not
// the copy, which would hide damage by reading the storage.
func (p *pass) verifyLink(ctx context.Context, f *keptFile) bool {
	sums := localdisk.Sums{Blocks: blocks}
	buffer := make([]byte, min(verifyBytes, f.Size))
	for sums.Size < f.Size {
		chunk := buffer[:min(verifyBytes, f.Size-sums.Size)]
		if ctx.Err() != nil || p.kept.reader.tables.ReadAt(f.File, chunk, sums.Size) != nil {
			return false
		}
		_, _ = sums.Write(chunk) // It cannot fail.
	}
	f.sums = sums.Table()
	return sums.CRC == f.CRC
}

// verify compares the checksum of a file without keeping it.
func (p *pass) verify(ctx context.Context, name string, f snapshot.File) error {
	return snapshot.ReadFile(ctx, p.Blobs, name, f, func([]byte) error { return nil })
}
