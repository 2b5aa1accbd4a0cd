package lsm

import (
	"errors"
	"flag"
	"log/slog"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/backendtest"
)

// seeds is how many random runs there are of each kind.
var seeds = flag.Int("seeds", 1, "random runs of each kind")

// manyStores is a number of stores whose databases are parked.
const manyStores = 8

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// backend is lsm with an amount of memory per store. It parks its databases if its name contains "parked".
func backend(name string, bytes int64) backendtest.Backend {
	disk := func(t testing.TB) *Disk {
		stores := 1
		if strings.Contains(name, "parked") {
			stores = manyStores
		}
		d, err := Open(Options{Dir: t.TempDir(), Memory: bytes, Stores: stores, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		if bytes == 1000 {
			d.slowRead = 0 // use several readers whenever there are enough keys
		}
		t.Cleanup(func() {
			if err := d.Close(); err != nil {
				t.Error(err)
			}
		})
		return d
	}
	return backendtest.Backend{Name: name, Prepare: func(t testing.TB, o *heap.Options) {
		d := disk(t)
		o.Tier, o.Share, o.Turn = d.LazyTier(o.Operator), d.Share(), d.Turn
	}}
}

// incremental is a backend whose snapshots are stored as files.
func incremental(name string, bytes int64) backendtest.Backend {
	b := backend(name, bytes)
	prepare := b.Prepare
	b.Prepare = func(t testing.TB, o *heap.Options) {
		prepare(t, o)
		o.AlwaysFlush = true
	}
	stored := func(t testing.TB, s *backendtest.Stored) *Stored {
		n, err := NewStored(s.Blobs, s.Dir, s.Native, s.Files, s.Groups)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	b.Reopen = func(t testing.TB, o *heap.Options, all []*backendtest.Stored) {
		prepare(t, o)
		d := o.Tier.(*Tier).disk
		o.Tier.Close()
		var from []*Stored
		for _, s := range all {
			from = append(from, stored(t, s))
		}
		tier, err := d.Reopen(t.Context(), o.Operator, o.Range, from)
		if err != nil {
			t.Fatal(err)
		}
		o.Tier, o.Stored, o.Filled, o.AlwaysFlush = tier, tier.Stored(), true, true
	}
	b.Read = func(t testing.TB, s *backendtest.Stored, key codec.Format, fn func(int, snapshot.State, int, []byte) error) {
		v, err := OpenSnapshot(t.Context(), stored(t, s))
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(v.Sections(s.Groups, key, s.Native.States, fn), v.Close()); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// both is a backend whose snapshots are stored as deltas while all state is in memory, and as
// native files after that.
func both(name string, bytes int64) backendtest.Backend {
	b := incremental(name, bytes)
	prepare := b.Prepare
	b.Prepare = func(t testing.TB, o *heap.Options) {
		prepare(t, o)
		o.Incremental = true
	}
	return b
}

// eachKey makes each of n consecutive keys current in turn, starting at first.
func eachKey(s *heap.Store[int64], first, n int64, fn func(k int64)) {
	h, _ := keygroup.NewHasher[int64]()
	for k := first; k < first+n; k++ {
		s.Bind([]int64{k}, []uint32{h.Hash(k)})
		s.Seek(0)
		fn(k)
		s.Release()
	}
}
