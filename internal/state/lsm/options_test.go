package lsm

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// A compaction rewrites whole tables, and the next checkpoint uploads them. So no table may hold much of the state.
func TestCompactionsDivideTheStateIntoTables(t *testing.T) {
	const rows, rowBytes, loads = 6000, 4 << 10, 2
	d := open(t, Options{Dir: "state", FS: vfs.NewMem(), Incremental: true})
	defer func() { expect.NoError(t, d.Close()) }()
	tier, err := d.Tier("op")
	expect.NoError(t, err)
	defer tier.Close()
	// The loads overlap, so the compaction cannot just move their files.
	row := make([]byte, rowBytes)
	for first := range loads {
		load, err := tier.Load()
		expect.NoError(t, err)
		for i := first; i < rows; i += loads {
			expect.NoError(t, load.Put(fmt.Appendf(groupKey(0), "%08d", i), row))
		}
		expect.NoError(t, load.Commit())
	}
	expect.NoError(t, tier.db.Compact(t.Context(), groupKey(0), lastKey, false))
	levels, err := tier.db.SSTables()
	expect.NoError(t, err)
	var largest uint64
	for _, tables := range levels {
		for _, table := range tables {
			largest = max(largest, table.Size)
		}
	}
	if largest == 0 || largest > rows*rowBytes/2 {
		t.Errorf("the largest table has %d of %d bytes", largest, rows*rowBytes)
	}
}
