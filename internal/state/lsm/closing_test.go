package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestCloseEndsACompaction(t *testing.T) {
	var tier *Tier
	var writes atomic.Int64
	compacting := make(chan struct{})
	begin := sync.OnceFunc(func() { close(compacting) })
	// The files of bulk loads have other names, so only compactions write tables.
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite && isTable(op.Path) {
			writes.Add(1)
			begin()
			for !tier.health.closing.Load() {
				runtime.Gosched()
			}
		}
		return nil
	}))
	var log bytes.Buffer
	d, err := Open(Options{Dir: "state", FS: fs, Memory: 1 << 20, Stores: 1,
		Logger: slog.New(slog.NewTextHandler(&log, nil))})
	expect.NoError(t, err)
	tier, err = d.Tier("op")
	expect.NoError(t, err)
	for range 6 {
		load, err := tier.Load()
		expect.NoError(t, err)
		for i := range 1000 {
			err = errors.Join(err, load.Put(fmt.Appendf(groupKey(2), "%08d", i), bytes.Repeat([]byte("row "), 250)))
		}
		expect.NoError(t, errors.Join(err, load.Commit()))
	}
	<-compacting
	tier.Close()
	expect.NoError(t, d.Close())
	if writes.Load() > 2 || log.Len() > 0 { // Two compactions may run at once.
		t.Errorf("the compactions have written %d times, and the log has %q", writes.Load(), &log)
	}
}
