package lsm

import (
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/state/heap"
)

// ScanHashes finds each row once, whether it scans, seeks, or changes from the scan to seeks.
func TestScanHashesAtEveryDensity(t *testing.T) {
	const hashes = 12_000
	var o heap.Options
	backend("small", 1<<20).Prepare(t, &o)
	defer o.Tier.Close()
	prefix := func(hash int) []byte { return binary.BigEndian.AppendUint32([]byte{0, 0}, uint32(hash)) }
	l, err := o.Tier.Load()
	for hash := range hashes {
		for k := range hash % 3 {
			err = errors.Join(err, l.Put(append(prefix(hash), byte(k)), []byte("row")))
		}
	}
	if err := errors.Join(err, l.Commit()); err != nil {
		t.Fatal(err)
	}
	for _, stride := range []int{1, 7, 50, 61, 1000} {
		var prefixes [][]byte
		var want []int
		for hash := 0; hash < hashes; hash += stride {
			prefixes, want = append(prefixes, prefix(hash)), append(want, hash%3)
		}
		got := make([]int, len(want))
		err := o.Tier.ScanHashes(prefixes, func(i int, _, _ []byte) error { got[i]++; return nil })
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("stride %d: the numbers of rows are %v, want %v; error %v", stride, got, want, err)
		}
	}
}
