package savepoint

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// allEntries returns the entries of all states as text, and the first error.
func allEntries(t *testing.T, blobs storage.Blobs) (string, error) {
	t.Helper()
	s, err := OpenIn(t.Context(), blobs, "saved")
	if err != nil {
		return "", err
	}
	var text strings.Builder
	for _, op := range s.Operators() {
		for _, st := range op.States {
			fmt.Fprintln(&text, op.ID, st.Name)
			for e, err := range s.Entries(t.Context(), op.ID, st.Name) {
				if err != nil {
					return "", err
				}
				fmt.Fprintln(&text, e)
			}
		}
	}
	return text.String(), nil
}

// Reading entries without Verify gives the written values or an error, whichever byte is corrupt.
func TestEntriesAreRightOrAnError(t *testing.T) {
	blobs := mem.New()
	stored(t, blobs, 3, 4)
	want, err := allEntries(t, blobs)
	expect.NoError(t, err)
	expect.NoError(t, blobs.List(t.Context(), "saved", func(name string, _ int64) error {
		good, err := blobs.Get(t.Context(), name)
		expect.NoError(t, err)
		put := func(data []byte) {
			expect.NoError(t, blobs.Put(t.Context(), name, func(w io.Writer) error { _, err := w.Write(data); return err }))
		}
		for i := range good {
			bad := bytes.Clone(good)
			bad[i] ^= 1 << (i % 8)
			put(bad)
			if got, err := allEntries(t, blobs); err == nil && got != want {
				t.Fatalf("%s, byte %d: other entries and no error:\n%s", name, i, got)
			}
		}
		put(good)
		return nil
	}))
}
