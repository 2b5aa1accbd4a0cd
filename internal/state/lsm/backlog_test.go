package lsm

import (
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/storage/mem"
)

func TestRestoreFinishesTheCompactionsOfShortRuns(t *testing.T) {
	const rows = 2000
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	d, groups := open(t, Options{Dir: t.TempDir(), Incremental: true}), keygroup.Range{First: 0, Last: 3}
	defer func() { must(d.Close()) }()
	old, err := d.openTier("op", d.newDir("op"), forUpdate)
	must(err)
	defer old.Close()
	must(old.db.Close())
	old.options.DisableAutomaticCompactions = true
	old.db, err = pebble.Open(old.dir, old.options)
	must(err)
	for run := range 30 {
		load, err := old.Load()
		must(err)
		for i := range rows {
			err = errors.Join(err, load.Put(fmt.Appendf(groupKey(2), "%08d", i), fmt.Append(nil, "run ", run)))
		}
		must(errors.Join(err, load.Commit()))
	}
	if n := old.db.Metrics().Levels[0].Sublevels; n <= maxRestoredSublevels {
		t.Fatalf("only %d files overlap before the restore", n)
	}
	tier, err := d.Reopen(t.Context(), "op", groups, []*Stored{storeFiles(t, old, mem.New(), 1, groups)})
	must(err)
	defer tier.Close()
	if n := tier.db.Metrics().Levels[0].Sublevels; int(n) >= d.l0Threshold()/2 || len(rowsOf(t, tier)) != rows {
		t.Errorf("%d files overlap, and have %d rows", n, len(rowsOf(t, tier)))
	}
}
