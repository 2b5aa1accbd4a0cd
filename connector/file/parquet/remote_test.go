//go:build long

package parquet

import (
	"slices"
	"testing"

	goparquet "github.com/parquet-go/parquet-go"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/storage"
)

// A file in object storage is read with few requests, each of which covers many pages.
func TestRemote(t *testing.T) {
	const rows, groups, columns = 30_000, 3, 3
	want := visits(rows)
	var faulty *storagetest.Faulty
	scheme := &storagetest.Scheme{Wrap: func(b storage.Blobs) storage.Blobs {
		faulty = storagetest.NewFaulty(b)
		return faulty
	}}
	if err := scheme.Bucket("bucket").PutIfAbsent(t.Context(), "d/f.parquet", written(t, want, rows/groups, goparquet.PageBufferSize(4096))); err != nil {
		t.Fatal(err)
	}
	got, err := read(t, file.Source("d/*.parquet", Format[visit](), file.In(file.Remote(scheme, "test://bucket"))))
	if err != nil || !slices.Equal(keys(got), keys(want)) {
		t.Errorf("%d values, %v", len(got), err)
	}
	// The footer needs a few requests, and each column of a row group needs requests for its
	// dictionary and pages.
	if n := faulty.Calls(storagetest.GetRange); n > 5+groups*columns*2 {
		t.Errorf("%d requests", n)
	}
	if n, _ := scheme.Opened(); n != 0 {
		t.Errorf("%d storages are left open", n)
	}
}
