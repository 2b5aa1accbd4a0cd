//go:build cgo

package lsm

/*
#include <malloc.h>

static void trim(void) {
#ifdef __GLIBC__
	malloc_trim(0);
#endif
}
*/
import "C"

import (
	"fmt"
	"os"
	"time"
)

// trimInterval is how often the resident memory is measured.
const trimInterval = 100 * time.Millisecond

// trimUntil returns the free memory of the C allocator to the system whenever the process has grown by step
// bytes, until stop is closed.
//
// Pebble allocates blocks on whichever thread runs its goroutine. The allocator of glibc has up to eight arenas
// per core, and reuses a freed block only in the arena of that block. Without trimming, each arena therefore
// keeps the largest part of the block cache that it has ever held.
func trimUntil(stop <-chan struct{}, step int64) {
	tick := time.NewTicker(trimInterval)
	defer tick.Stop()
	for least := resident(); ; {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		now := resident()
		if least = min(least, now); now-least >= step {
			C.trim()
			least = resident()
		}
	}
}

// resident returns the resident bytes of the process, or 0 without /proc.
func resident() int64 {
	var size, pages int64
	text, _ := os.ReadFile("/proc/self/statm")
	_, _ = fmt.Sscan(string(text), &size, &pages)
	return pages * int64(os.Getpagesize())
}
