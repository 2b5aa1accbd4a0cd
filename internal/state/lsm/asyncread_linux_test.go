package lsm

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// Reads return the same data whether a block is fully, partly or not at all in the page cache.
func TestAsyncReads(t *testing.T) {
	name, data := filepath.Join(t.TempDir(), "1"+tableSuffix), make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	if err := os.WriteFile(name, data, 0o666); err != nil {
		t.Fatal(err)
	}
	var fetches atomic.Int32
	fetches.Store(1)
	f, err := asyncReadFS{vfs.Default, &fetches}.Open(name, vfs.RandomReadsOption)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)); err != nil {
		t.Fatal(err)
	}
	block := make([]byte, 5000)
	for off := 0; off < len(data); off += 3000 {
		want := data[off:min(off+len(block), len(data))]
		if n, err := f.ReadAt(block, int64(off)); !bytes.Equal(block[:n], want) || errors.Is(err, io.EOF) != (n < len(block)) {
			t.Fatalf("at %d: wrong length or contents: %d bytes, want %d; error %v", off, n, len(want), err)
		}
	}
}
