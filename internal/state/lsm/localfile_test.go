package lsm

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/heap"
)

// readersFS counts the files that are open for reading.
type readersFS struct {
	vfs.FS
	open *int
}

type countedReader struct {
	vfs.File
	open *int
}

func (fs readersFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}
	*fs.open++
	return countedReader{f, fs.open}, nil
}

func (r countedReader) Close() error {
	*r.open--
	return r.File.Close()
}

func TestManyLocalFilesNeedFewDescriptors(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fs := readersFS{vfs.NewMem(), new(int)}
	check(fs.MkdirAll("state", 0o777))
	d, err := Open(Options{Dir: "state", FS: fs, Memory: 1 << 20, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
	check(err)
	tier := d.LazyTier("op")
	files := make([]heap.LocalFile, 2*keptFiles)
	for i := range files {
		files[i], err = tier.NewFile()
		check(err)
		check(errors.Join(files[i].Append(fmt.Appendf(nil, "file %04d", i)), files[i].Seal()))
	}
	got := make([]byte, 4)
	for i, f := range files {
		check(f.ReadAt(got, 5))
		if string(got) != fmt.Sprintf("%04d", i) || *fs.open != cap(d.kept) {
			t.Fatalf("file %d has %q, and %d files are open", i, got, *fs.open)
		}
	}
	last := files[len(files)-1]
	check(fs.Remove(last.(*localFile).path))
	if err := last.ReadAt(got, 0); !errors.Is(err, heap.ErrTier) || !errors.Is(err, errUnsafeDir) {
		t.Errorf("the read of a removed file returns %v", err)
	}
	for _, f := range files {
		f.Remove()
	}
	tier.Close()
	if *fs.open != 0 || len(d.kept) != 0 {
		t.Errorf("%d files are still open, and %d count as open", *fs.open, len(d.kept))
	}
	check(d.Close())
}
