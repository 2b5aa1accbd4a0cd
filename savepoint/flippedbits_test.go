//go:build long

package savepoint

import (
	"bytes"
	"fmt"
	"io"
	"path"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// TestVerifyFindsEveryFlippedBit flips every bit of a data file and one bit per byte of the
// snapshot's other files. It also truncates the files and appends to the data file.
func TestVerifyFindsEveryFlippedBit(t *testing.T) {
	blobs := mem.New()
	stored(t, blobs, 3, 4)
	r, err := VerifyIn(t.Context(), blobs, "saved", nil)
	expect.NoError(t, err)
	if len(r.Damage) > 0 || r.Entries != 12 || r.Files != 1 {
		t.Fatalf("before: %+v", r)
	}
	files, data := 0, dataFile(t, blobs)
	expect.NoError(t, blobs.List(t.Context(), "saved", func(name string, size int64) error {
		files++
		good, err := blobs.Get(t.Context(), name)
		expect.NoError(t, err)
		found := func(bad []byte, what string) {
			expect.NoError(t, blobs.Put(t.Context(), name, func(w io.Writer) error { _, err := w.Write(bad); return err }))
			if r, err := VerifyIn(t.Context(), blobs, "saved", nil); err == nil && len(r.Damage) == 0 {
				t.Fatalf("%s, %s: nothing is found", name, what)
			}
		}
		for i := range good {
			for bit := range 8 {
				if bit != i%8 && path.Base(name) != data {
					continue // one checksum covers all of it
				}
				bad := bytes.Clone(good)
				bad[i] ^= 1 << bit
				found(bad, fmt.Sprintf("bit %d of byte %d flipped", bit, i))
			}
			if i%7 == 0 {
				found(good[:i], fmt.Sprintf("cut to %d bytes", i))
			}
		}
		if path.Base(name) != snapshot.MetadataName && !strings.Contains(name, "blob-") {
			found(append(bytes.Clone(good), 0), "a byte longer")
		}
		return blobs.Put(t.Context(), name, func(w io.Writer) error { _, err := w.Write(good); return err })
	}))
	if files != 3 {
		t.Errorf("%d files", files)
	}
	expect.NoError(t, blobs.Delete(t.Context(), "saved/"+data))
	if r, err := VerifyIn(t.Context(), blobs, "saved", nil); err != nil || len(r.Damage) == 0 {
		t.Errorf("a missing file: %+v, %v", r, err)
	}
}
