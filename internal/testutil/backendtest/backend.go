package backendtest

import (
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Backend describes how the suite creates the stores of one backend.
type Backend struct {
	Name string
	// Prepare completes the options of an empty store. Resources that it opens must be closed with
	// the store or at the end of the test.
	Prepare func(t testing.TB, o *heap.Options)
	// Reopen is like Prepare for a store that is restored from native snapshots. Read reads a
	// native snapshot in the canonical format. Both are nil if the backend has no native format. If
	// it has one, Prepare and Reopen must set heap.Options.AlwaysFlush.
	Reopen func(t testing.TB, o *heap.Options, stored []*Stored)
	Read   func(t testing.TB, s *Stored, key codec.Format, fn func(group int, st snapshot.State, count int, data []byte) error)
}

// Stored is a snapshot in the native format of its backend.
type Stored struct {
	Blobs  storage.Blobs
	Dir    string
	Native *snapshot.Native
	Files  map[string]snapshot.File
	Groups keygroup.Range
}

// Heap is the backend that keeps all state in memory.
var Heap = Backend{Name: "heap", Prepare: func(testing.TB, *heap.Options) {}}

// pool returns a pool that must be empty at the end of the test.
func pool(t testing.TB) *memory.Pool {
	p := memory.NewPool(0)
	t.Cleanup(func() {
		if n := p.InUse(); n != 0 {
			t.Errorf("%d bytes of state memory are still in use at the end of the test", n)
		}
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}
