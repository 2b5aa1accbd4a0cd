package recovery

import (
	"context"
	"io"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
)

// putFile stores a data file without key groups.
func putFile(ctx context.Context, blobs storage.Blobs, dir, name string) (snapshot.File, error) {
	f := snapshot.File{Name: name}
	err := blobs.Put(ctx, path.Join(dir, name), func(w io.Writer) (err error) {
		f.Size, f.CRC, err = snapshot.NewFileWriter(w, snapshot.None).Close()
		return err
	})
	return f, err
}

// files lists the files below a directory, relative to it.
func files(t *testing.T, blobs storage.Blobs, dir string) (names []string) {
	t.Helper()
	err := blobs.List(t.Context(), dir, func(name string, _ int64) error {
		names = append(names, strings.TrimPrefix(name, dir+"/"))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func wantStrings(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: %q, want %q", what, got, want)
	}
}

func newStore() *mem.Blobs { return mem.New() }
