package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/spill"
)

// One large collection among many small ones must get most samples, in all its parts.
func TestSampleFollowsTheBytes(t *testing.T) {
	d, err := Open(Options{Dir: "state", FS: vfs.NewMem(), Memory: 16 << 20, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	tier := d.LazyTier("op")
	defer tier.Close()
	table, from, to := tier.Elements(), spill.GroupKey(0), spill.GroupKey(1)
	if key, err := table.Sample(from, to); key != nil || err != nil {
		t.Fatalf("an empty table gives %q, error %v", key, err)
	}
	value := bytes.Repeat([]byte{1}, 100)
	for i := range 200 {
		err = errors.Join(err, table.Put(fmt.Appendf(spill.GroupKey(0), "%03d/", i), value))
	}
	for i := range 10_000 {
		err = errors.Join(err, table.Put(fmt.Appendf(spill.GroupKey(0), "077/%04d", i), value))
	}
	if err := errors.Join(err, table.Commit(), tier.flushAndWait()); err != nil {
		t.Fatal(err)
	}
	var tenths [10]int
	for range 1000 {
		key, err := table.Sample(from, to)
		if err != nil {
			t.Fatal(err)
		}
		if rest, ok := bytes.CutPrefix(key[len(from):], []byte("077/")); ok && len(rest) > 0 {
			tenths[rest[0]-'0']++
		}
	}
	for _, n := range tenths {
		if n < 30 { // About 90 are expected, and chance gives fewer than 30 less than once in a billion.
			t.Fatalf("of 1,000 samples, the tenths of the large collection get %v", tenths)
		}
	}
}
