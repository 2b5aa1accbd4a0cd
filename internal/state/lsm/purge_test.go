package lsm

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/ordered"
	"github.com/weirstream/weir/internal/state/ordered/memtree"
)

// The first purge must keep the value for a reader, and leaves it in a table that no later write overlaps.
func TestDeletedRowLeavesAnOrderedStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rows, interval = 5000, time.Minute
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		d, err := Open(Options{Dir: "state", FS: vfs.NewMem(), Memory: 1 << 20, Stores: 1, PurgeInterval: interval, Logger: slog.New(slog.DiscardHandler)})
		check(err)
		defer func() { check(d.Close()) }()
		pool := memory.NewPool(0)
		defer pool.Close()
		s := d.Ordered("op", memtree.New(pool, "op"))
		defer s.Close()
		secret := []byte("ann@example.com")
		isStoredAfterPurge := func() (stored bool) {
			<-time.After(interval)
			synctest.Wait()
			dir := s.(*growingStore).Store.(*orderedStore).tier.dir
			names, err := d.fs.List(dir)
			check(err)
			for _, name := range names {
				if isTable(name) {
					f, err := d.fs.Open(d.fs.PathJoin(dir, name))
					check(err)
					data, err := io.ReadAll(f)
					check(err)
					check(f.Close())
					stored = stored || bytes.Contains(data, secret)
				}
			}
			return stored
		}
		check(s.Put([]byte("ann"), secret))
		for i := range rows {
			check(s.Put(fmt.Append(nil, i), make([]byte, 200)))
		}
		before, err := s.Snapshot()
		check(err)
		check(s.Delete([]byte("ann")))
		after, err := s.Snapshot()
		check(err)
		defer after.Close()
		if !isStoredAfterPurge() {
			t.Error("the value is gone although a snapshot has it")
		}
		before.Close()
		if isStoredAfterPurge() {
			t.Error("the value is still in a table")
		}
		now, err := s.Snapshot()
		check(err)
		defer now.Close()
		c, err := now.Walk(ordered.Bounds{}, false)
		check(err)
		n := 0
		for _, _, ok := c.Next(); ok; _, _, ok = c.Next() {
			n++
		}
		if err := c.Close(); err != nil || n != rows {
			t.Errorf("%d rows remain, want %d; error: %v", n, rows, err)
		}
	})
}
