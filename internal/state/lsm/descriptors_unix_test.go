//go:build unix

package lsm

import (
	"errors"
	"log/slog"
	"syscall"
	"testing"
)

// The test lowers a limit of the process, so it must not be parallel.
func TestLocalFilesRespectTheLimitOfDescriptors(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const limit = 128
	var usual syscall.Rlimit
	check(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual))
	check(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: usual.Max}))
	defer func() { check(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual)) }()
	d, err := Open(Options{Dir: t.TempDir(), Memory: 1 << 20, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
	check(err)
	defer d.Close()
	tier := d.LazyTier("op")
	defer tier.Close()
	for range 2 * limit {
		f, err := tier.NewFile()
		check(err)
		defer f.Remove()
		check(errors.Join(f.Append([]byte{1}), f.Seal(), f.ReadAt(make([]byte, 1), 0)))
	}
	for range limit { // A file stays open until it is sealed.
		f, err := tier.NewFile()
		if errors.Is(err, errFewDescriptors) {
			return
		}
		check(err)
		defer f.Remove()
	}
	t.Error("the limit had no effect")
}
