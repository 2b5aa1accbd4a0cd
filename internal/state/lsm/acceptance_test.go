//go:build long

package lsm

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/backendtest"
)

// The suite runs with three memory sizes: almost none, so that nearly everything is read from disk
// and evicted again; some; and enough for all state.
func TestS18SameProgramOnEveryBackend(t *testing.T) {
	for _, b := range []backendtest.Backend{backend("tiny", 1000), backend("small", 400<<10), backend("ample", 64<<20),
		incremental("tiny and incremental", 1000), incremental("small and incremental", 400<<10), incremental("ample and incremental", 64<<20),
		incremental("tiny and parked", 1000), both("parked at last", 100<<10),
		both("small at last", 400<<10), both("less at last", 100<<10), both("ample at last", 64<<20)} {
		t.Run(b.Name, func(t *testing.T) {
			backendtest.Run(t, b, backendtest.Options{Seeds: *seeds, Steps: 120, Brief: !strings.HasPrefix(b.Name, "tiny"), Others: []backendtest.Backend{backendtest.Heap, backend("other", 20<<10)}})
		})
	}
}

// While all state is in memory, snapshots are those of the heap.
func TestDeltasInMemory(t *testing.T) {
	backendtest.RunDeltas(t, both("ample at last", 64<<20), backendtest.Options{Seeds: *seeds, Steps: 150})
}
