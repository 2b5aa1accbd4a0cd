//go:build long

package savepoint

import (
	"errors"
	"io"
	"testing"

	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// Ten times as many entries need no more peak memory. Memory that is allocated and released again
// is not counted.
func TestReadingTakesConstantMemory(t *testing.T) {
	peak := func(n int) int {
		blobs := mem.New()
		stored(t, blobs, n, 1) // one key group, so reading group by group does not bound the memory
		s, err := OpenIn(t.Context(), blobs, "saved")
		expect.NoError(t, err)
		places, err := s.locations(t.Context(), &s.meta.Operators[0])
		expect.NoError(t, err)
		sc := places[0].file.Scan(t.Context(), 0, "op")
		defer sc.Close()
		most := 0
		for {
			h, err := sc.Next()
			if errors.Is(err, io.EOF) {
				return most
			}
			expect.NoError(t, err)
			for {
				_, err := sc.Item(h.KeyFormat.Size)
				if errors.Is(err, io.EOF) {
					break
				}
				expect.NoError(t, err)
				_, err = sc.Item(h.State.Format.Size)
				expect.NoError(t, err)
				most = max(most, sc.BufferedBytes())
			}
		}
	}
	few, many := peak(30_000), peak(300_000)
	if many > few+few/4 {
		t.Errorf("%d bytes are held for ten times the entries, %d for one", many, few)
	}
}
