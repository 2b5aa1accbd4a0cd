package savepoint_test

import (
	"testing"

	"github.com/weirstream/weir/internal/base/buildinfo"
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
