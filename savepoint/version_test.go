package savepoint_test

import (
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/internal/base/buildinfo"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/savepoint"
)

func TestCopyRecordsTheVersionThatWroteIt(t *testing.T) {
	old, err := savepoint.Open(t.Context(), "../internal/host/local/testdata/golden/data2-metadata3/heap/chk-1")
	check(t, err)
	before, err := old.Info(t.Context())
	check(t, err)
	after, err := written(t, savepoint.From(old)).Info(t.Context())
	check(t, err)
	if before.Weir != "0.1.0" || after.Weir != buildinfo.Read().Weir {
		t.Errorf("the original records version %q and the copy %q", before.Weir, after.Weir)
	}
}

func TestSnapshotOfALaterReleaseOpensButIsNotCopied(t *testing.T) {
	dir := t.TempDir()
	m := &snapshot.Metadata{Job: "job", Kind: snapshot.Savepoint, Release: snapshot.Release + 1}
	check(t, snapshot.Store(t.Context(), file.New(dir), "later", m))
	later, err := savepoint.Open(t.Context(), filepath.Join(dir, "later"))
	check(t, err)
	err = savepoint.From(later).Write(t.Context(), filepath.Join(dir, "copy"))
	expect.ErrorIs(t, err, savepoint.ErrNewer)
}
