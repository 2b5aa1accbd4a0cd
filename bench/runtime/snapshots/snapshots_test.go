package main

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/savepoint"
)

func TestFlags(t *testing.T) {
	valid := flags{backend: "lsm", keys: 100, valueBytes: 8, parallelism: 1, during: 1}
	for _, c := range []struct {
		name, changed, restore, updates, want string
		change                                func(*flags)
		extra                                 []string
	}{
		{name: "valid", changed: "1, 10,100", restore: "3,1", updates: "uniform, hot,fixed"},
		{name: "nothing to restore", changed: "1"},
		{name: "more than all", changed: "101", want: "-changed"},
		{name: "no number", restore: "two", want: "-restore"},
		{name: "distribution", updates: "uniform,zipf", want: `"zipf"`},
		{name: "no time", change: func(f *flags) { f.during = 0 }, want: "-during"},
		{name: "arguments", extra: []string{"x"}, want: `"x"`},
		{name: "few keys", change: func(f *flags) { f.keys = 99 }, want: "-keys"},
		{name: "values", change: func(f *flags) { f.valueBytes = 9 }, want: "-value-bytes 9"},
		{name: "backend", change: func(f *flags) { f.backend = "rocksdb" }, want: `-backend "rocksdb"`},
	} {
		f := valid
		if c.change != nil {
			c.change(&f)
		}
		if err := f.complete(c.changed, c.restore, c.updates, c.extra); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

// Each key is written once, and then all keys of the set are updated equally often.
func TestKeysOfASet(t *testing.T) {
	c := newControl(1000)
	seen := map[int64]int{}
	for range 1000 {
		seen[c.key(0)]++
	}
	if len(seen) != 1000 {
		t.Fatalf("%d of 1,000 keys are written", len(seen))
	}
	c.set.Store(10)
	for _, base := range []int64{0, 995} {
		c.base.Store(base)
		clear(seen)
		for range 30 {
			seen[c.key(0)]++
		}
		if len(seen) != 10 {
			t.Errorf("%d keys are updated, want 10", len(seen))
		}
		for k, n := range seen {
			if n != 3 {
				t.Errorf("key %d is updated %d times, want 3", k, n)
			}
		}
	}
}

func TestGeneratedSavepoint(t *testing.T) {
	dir := t.TempDir()
	if err := writeSavepoint(t.Context(), dir, 300_000); err != nil { // some of which share a hash
		t.Fatal(err)
	}
	if r, err := savepoint.Verify(t.Context(), dir+"/"+savepointName, nil); err != nil || len(r.Damage) > 0 || r.Entries != 300_000 {
		t.Errorf("%+v, %v", r, err)
	}
}

// Sorted updates reach each key of a percentage once, and no other.
func TestSortedUpdates(t *testing.T) {
	const keys = 2000
	f := flags{backend: "lsm", memory: 100_000, valueBytes: 8, keys: keys, changed: []int{10, 100}, dir: t.TempDir(), localDir: t.TempDir(), log: slog.New(slog.DiscardHandler)}
	c := newControl(keys)
	c.script.Store(&script{})
	r, err := start(t.Context(), f, c, 2)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.sortedCheckpoints(t.Context(), f, c), r.stop()); err != nil {
		t.Fatal(err)
	}
	s, err := savepoint.Open(t.Context(), filepath.Join(f.dir, "snapshots", "chk-3"))
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]int{}
	for e, err := range s.Entries(t.Context(), "count", "count") {
		if err != nil {
			t.Fatal(err)
		}
		counts[fmt.Sprint(e.Value)]++
	}
	if counts["1"] != 1800 || counts["2"] != 199 { // key 0 fills the pauses
		t.Errorf("keys by their number of updates: %v", counts)
	}
}

// A complete run with few keys, on both backends.
func TestMeasure(t *testing.T) {
	for _, backend := range []string{"heap", "lsm"} {
		f := flags{backend: backend, keys: 2000, valueBytes: 100, parallelism: 2, changed: []int{1, 100}, restore: []int{3, 1},
			updates: []string{"uniform", "fixed"}, during: 20 * time.Millisecond, interval: time.Millisecond, moving: true, dir: t.TempDir(), localDir: t.TempDir(), log: slog.New(slog.DiscardHandler)}
		if backend == "lsm" {
			f.memory = 100_000
			f.rate = 100_000
			f.generated = true
		}
		if err := measure(t.Context(), f); err != nil {
			t.Errorf("%s: %v", backend, err)
		}
	}
}
