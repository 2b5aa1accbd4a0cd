package jobcontext

import (
	"runtime"
	"sync/atomic"
)

// FetchBudget divides the memory for fetched records evenly among the readers of a process. A
// reader never borrows from another, so a back-pressured reader cannot stall the rest. Any goroutine
// may use a FetchBudget.
type FetchBudget struct {
	bytes   int64
	readers atomic.Int64
}

// NewFetchBudget returns a budget of so many bytes. If bytes is 0, the budget is the default for a
// process with the available bytes of memory, which are 0 if they are unknown.
func NewFetchBudget(bytes, available int64) *FetchBudget {
	if bytes == 0 {
		bytes = max(64<<20, int64(runtime.GOMAXPROCS(0))*16<<20)
		if available > 0 {
			bytes = min(bytes, available/16)
		}
	}
	return &FetchBudget{bytes: bytes}
}

// Join adds a reader.
func (b *FetchBudget) Join() { b.readers.Add(1) }

// Leave removes a reader.
func (b *FetchBudget) Leave() { b.readers.Add(-1) }

// Share returns the bytes that each reader may currently hold.
func (b *FetchBudget) Share() int64 { return b.bytes / max(1, b.readers.Load()) }
