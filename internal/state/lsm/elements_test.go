package lsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/spill"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// newElements returns the elements of an empty tier, which is closed at the end of the test.
func newElements(t *testing.T) *elements {
	t.Helper()
	d := open(t, Options{Dir: "state", FS: vfs.NewMem()})
	tier, err := d.Tier("op")
	expect.NoError(t, err)
	t.Cleanup(func() {
		tier.Close()
		expect.NoError(t, d.Close())
	})
	return &tier.elements
}

// elementKey returns distinct keys. Some differ only in trailing zeros, and some only after their heads.
func elementKey(n int) []byte {
	key := fmt.Appendf(spill.GroupKey(n%2), "%s%d", strings.Repeat("x", n/2%3*(headBytes/2-1)), n/12)
	return append(key, make([]byte, n/6%2)...)
}

func expectElements(t *testing.T, e *elements, want map[string]string) {
	t.Helper()
	var keys []string
	got := map[string]string{}
	expect.NoError(t, e.Scan(spill.GroupKey(0), lastKey, func(key, value []byte) bool {
		keys = append(keys, string(key))
		got[string(key)] = string(value)
		return true
	}))
	if !maps.Equal(got, want) || !slices.IsSorted(keys) {
		t.Fatalf("a scan returns %d rows for %d written ones; they differ or are out of order", len(got), len(want))
	}
}

// Reads see the last write, whether it is unsorted, in the indexed batch or committed.
func TestElementsAgreeWithAMap(t *testing.T) {
	const keys, steps = 600, 10_000
	// The rarer the scans and commits, the more often the buffer overflows.
	for _, rarity := range []int{20, 300, 3000} {
		e, want := newElements(t), map[string]string{}
		random := rand.New(rand.NewPCG(1, uint64(rarity)))
		for step := range steps {
			key := elementKey(random.IntN(keys))
			switch n := random.IntN(rarity); {
			case n == 0:
				expectElements(t, e, want)
			case n == 1:
				end := append(slices.Clone(key), '5')
				expect.NoError(t, e.DeleteRange(key, end))
				maps.DeleteFunc(want, func(k, _ string) bool { return string(key) <= k && k < string(end) })
			case n < 5:
				expect.NoError(t, e.Commit())
			case n%4 == 0:
				expect.NoError(t, e.Delete(key, len(want[string(key)])))
				delete(want, string(key))
			default:
				value := fmt.Sprint(step, strings.Repeat(".", random.IntN(1000)))
				expect.NoError(t, e.Put(key, []byte(value)))
				want[string(key)] = value
			}
			for _, key := range [][]byte{key, elementKey(random.IntN(keys))} {
				got, err := e.Get(key)
				expect.NoError(t, err)
				if want := want[string(key)]; string(got) != want {
					t.Fatalf("rarity %d, step %d: %q has %.10q, want %.10q", rarity, step, key, got, want)
				}
			}
		}
		expect.NoError(t, e.Commit())
		expectElements(t, e, want)
	}
}

func TestKeysWithTheSameHashStayApart(t *testing.T) {
	e, first, second := newElements(t), elementKey(0), elementKey(1)
	expect.NoError(t, e.Put(first, []byte("first")))
	e.unsorted.index[maphash.Bytes(e.unsorted.seed, second)] = 0
	if got, err := e.Get(second); got != nil || err != nil {
		t.Errorf("an absent key has %q; error %v", got, err)
	}
	expect.NoError(t, e.Put(second, []byte("second")))
	expectElements(t, e, map[string]string{string(first): "first", string(second): "second"})
}

// Rows that nothing scans stay unsorted until their commit is due. The budget pays until the writes become few.
func TestUnsortedRowsAreWithinTheBudget(t *testing.T) {
	e, value := newElements(t), bytes.Repeat([]byte("v"), 100)
	share, limit := e.tier.disk.Share(), e.unsortedLimit()
	room := share.Room()
	for n := 0; n == 0 || e.IsCollecting(); n++ {
		expect.NoError(t, e.Put(elementKey(n), value))
	}
	if e.batch != nil || e.Uncommitted() < limit/2 {
		t.Errorf("the commit is due at %d of %d bytes; indexed: %t", e.Uncommitted(), limit, e.batch != nil)
	}
	if taken := room - share.Room(); taken < int64(e.Uncommitted()) {
		t.Errorf("%d bytes take only %d from the budget", e.Uncommitted(), taken)
	}
	expect.NoError(t, e.Commit())
	expect.NoError(t, e.Put(elementKey(0), value))
	expect.NoError(t, e.Commit())
	if share.Room() != room {
		t.Errorf("after a small commit the room is %d, want %d", share.Room(), room)
	}
}

func TestUnsortedRowsDrainInOrder(t *testing.T) {
	e, random := newElements(t), rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{1, 2, 20, 2000} {
		for _, i := range random.Perm(n) {
			expect.NoError(t, e.Put(elementKey(i), []byte("row")))
		}
		var keys []string
		expect.NoError(t, e.unsorted.drain(func(w write) error {
			keys = append(keys, string(w.key))
			return nil
		}))
		if !slices.IsSorted(keys) || len(slices.Compact(keys)) != n {
			t.Errorf("%d rows drain as %q", n, keys)
		}
	}
}

// Rows whose sort keys begin alike must be compared byte by byte, which is several times slower.
func TestSortKeysSeparateTheRowsOfFewMaps(t *testing.T) {
	const rows = 1000
	e := newElements(t)
	for i := range rows {
		key := binary.BigEndian.AppendUint64(spill.GroupKey(i%2), uint64(i%4))
		expect.NoError(t, e.Put(fmt.Appendf(key, "order-%03d", i), []byte("row")))
	}
	distinct := map[uint64]bool{}
	for _, k := range e.unsorted.sortKeys() {
		distinct[k>>placeBits] = true
	}
	if len(distinct) != rows {
		t.Errorf("%d rows have %d distinct sort keys", rows, len(distinct))
	}
}

func TestTierThatBeginsWithElementsHasAFilter(t *testing.T) {
	const rows = 1000
	d := open(t, Options{Dir: "state", FS: vfs.NewMem()})
	tier := d.LazyTier("op")
	e := tier.Elements()
	expect.NoError(t, tier.Maintain(rows*cachedKeyBytes))
	for i := range rows {
		expect.NoError(t, e.Put(elementKey(i), []byte("row")))
	}
	expect.NoError(t, e.Commit())
	for i := range 2 * rows {
		row, err := e.Get(elementKey(i))
		if err != nil || (row != nil) != (i < rows) {
			t.Errorf("key %d has the row %q; error %v", i, row, err)
		}
	}
	if tier.filter.misses > rows/10 {
		t.Errorf("%d of %d absent keys were sought in the database", tier.filter.misses, rows)
	}
	tier.Close()
	expect.NoError(t, d.Close())
}
