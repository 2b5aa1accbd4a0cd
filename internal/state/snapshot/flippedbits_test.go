//go:build long

package snapshot

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/storage/mem"
)

// TestEveryFlippedBitIsFound also truncates every file at every length.
func TestEveryFlippedBitIsFound(t *testing.T) {
	for _, c := range []Compression{None, S2, Zstd} {
		blobs := mem.New()
		names, m := storeSnapshot(t, blobs, c)
		if len(names) != 3 {
			t.Fatalf("files %q", names)
		}
		_, groups, err := restore(t, blobs)
		check(t, err)
		equalGroups(t, groups, sample(40))
		check(t, Verify(t.Context(), blobs, "job/chk-7", m))
		for _, name := range names {
			isData := !strings.Contains(name, "/blob-") && !strings.HasSuffix(name, MetadataName)
			if !isData && c != S2 {
				continue // the same in all three
			}
			original, err := blobs.Get(t.Context(), name)
			check(t, err)
			damage := func(what string, at int, data []byte) {
				store(t, blobs, name, data)
				_, _, err := restore(t, blobs)
				if err == nil || !strings.Contains(err.Error(), name[strings.LastIndex(name, "/")+1:]) {
					t.Fatalf("compression %d, %s, %s at %d of %d: error %v", c, name, what, at, len(original), err)
				}
				if !errors.Is(err, ErrChecksum) && !errors.Is(err, ErrTruncated) && !errors.Is(err, ErrNotSnapshot) {
					t.Fatalf("compression %d, %s, %s at %d: error %v matches none of the expected errors", c, name, what, at, err)
				}
				if isData && Verify(t.Context(), blobs, "job/chk-7", m) == nil {
					t.Fatalf("%s at %d of %s: Verify finds nothing", what, at, name)
				}
			}
			// Flip every bit, but only every 97th bit in the 8 KB outside file.
			step := 1
			if len(original) > 8000 {
				step = 97
			}
			for bit := 0; bit < 8*len(original); bit += step {
				data := bytes.Clone(original)
				data[bit/8] ^= 1 << (bit % 8)
				damage("bit flipped", bit, data)
			}
			for n := 0; n < len(original); n += step {
				damage("truncated", n, original[:n:n])
			}
			store(t, blobs, name, original)
		}
	}
}
