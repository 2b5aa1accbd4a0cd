package storagetest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func listExcept(t *testing.T, b storage.Blobs) {
	for _, name := range []string{"job/chk-1/a", "job/chk-1/ledger/b", "job/chk-10/a", "job/ledger-2/a", "job/note", "job-2/a"} {
		expect.NoError(t, b.Put(t.Context(), name, write("x")))
	}
	expect.NoError(t, b.PutIfAbsent(t.Context(), "job/ledger/1", []byte("x")))
	expect.NoError(t, b.PutIfAbsent(t.Context(), "job/chk-1/_metadata", []byte("xy")))
	for dir, want := range map[string][]string{
		"job":     {"job/chk-1/_metadata=2", "job/chk-1/a=1", "job/chk-1/ledger/b=1", "job/chk-10/a=1", "job/ledger-2/a=1", "job/note=1"},
		"nothing": nil,
	} {
		var got []string
		expect.NoError(t, storage.ListExcept(t.Context(), b, dir, "ledger", func(name string, size int64) error {
			got = append(got, fmt.Sprintf("%s=%d", name, size))
			return nil
		}))
		if !slices.Equal(got, want) {
			t.Errorf("list of %q except ledger: %q, want %q", dir, got, want)
		}
	}
}
