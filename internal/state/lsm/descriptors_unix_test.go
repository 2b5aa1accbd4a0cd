//go:build unix

package lsm

import (
	"errors"
	"fmt"
	"log/slog"
	"syscall"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// Pebble closes evicted tables in the background, and can be 100 behind, so half of a lower limit would not do.
const fewDescriptors = 256

// openWithFewDescriptors lowers a limit of the process, so the test must not be parallel.
func openWithFewDescriptors(t *testing.T) *Disk {
	var usual syscall.Rlimit
	expect.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual))
	expect.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: fewDescriptors, Max: usual.Max}))
	t.Cleanup(func() { expect.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual)) })
	d, err := Open(Options{Dir: t.TempDir(), Memory: 1 << 20, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
	expect.NoError(t, err)
	t.Cleanup(func() { expect.NoError(t, d.Close()) })
	return d
}

func TestTablesRespectTheLimitOfDescriptors(t *testing.T) {
	tier, err := openWithFewDescriptors(t).Tier("op")
	expect.NoError(t, err)
	defer tier.Close()
	const tables = 2 * fewDescriptors
	for i := range tables { // Each load is a table. They do not overlap, so no compaction merges them.
		load, err := tier.Load()
		expect.NoError(t, err)
		expect.NoError(t, load.Put(fmt.Appendf(groupKey(1), "%08d", i), []byte{7}))
		expect.NoError(t, load.Commit())
	}
	rows := 0
	expect.NoError(t, tier.Scan(groupKey(1), func(_, _ []byte) error { rows++; return nil }))
	if rows != tables {
		t.Errorf("the tier has %d rows, want %d", rows, tables)
	}
}

func TestLocalFilesRespectTheLimitOfDescriptors(t *testing.T) {
	tier := openWithFewDescriptors(t).LazyTier("op")
	defer tier.Close()
	for range 2 * fewDescriptors {
		f, err := tier.NewFile()
		expect.NoError(t, err)
		defer f.Remove()
		expect.NoError(t, errors.Join(f.Append([]byte{1}), f.Seal(), f.ReadAt(make([]byte, 1), 0)))
	}
	for range fewDescriptors { // A file stays open until it is sealed.
		f, err := tier.NewFile()
		if errors.Is(err, errFewDescriptors) {
			return
		}
		expect.NoError(t, err)
		defer f.Remove()
	}
	t.Error("the limit had no effect")
}
