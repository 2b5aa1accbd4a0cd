package jetstream

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// The sizes of a window, and the least size of a request, in bytes.
	minWindow   = 64 << 10
	firstWindow = 1 << 20
	maxWindow   = 4 << 20
	minPull     = 4 << 10
	// A request that is quicker than quickPull widens the window, and one that is slower than slowPull narrows it.
	quickPull = 750 * time.Millisecond
	slowPull  = 2 * quickPull
)

// window limits the bytes that the consumers of a reader have in flight. Answers, heartbeats and pings wait behind
// those bytes on the connection, so the window follows the speed of the link. It is safe for concurrent use.
type window struct {
	// consumers counts the running consumers.
	consumers atomic.Int64
	// turn has an element while a consumer waits for room, so that small requests do not starve a large request.
	turn chan struct{}
	// freed has an element if there may be more room.
	freed chan struct{}

	mu         sync.Mutex
	size, used int
	// contenders counts the consumers that hold a part of the window or wait for it.
	contenders int
}

func newWindow() *window {
	return &window{size: firstWindow, turn: make(chan struct{}, 1), freed: make(chan struct{}, 1)}
}

// idleShare returns how much a consumer without a backlog may request. Such a request may stay open for long, so it
// reserves nothing. Together, they add at most one window.
func (w *window) idleShare() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(minPull, min(w.size, firstWindow)/int(max(1, w.consumers.Load())))
}

// acquire reserves a fair share, or least bytes if that is more. A request that exceeds the window runs alone.
// The caller must release the result, even if it is 0, which means that ctx has ended.
func (w *window) acquire(ctx context.Context, least int) int {
	w.mu.Lock()
	w.contenders++
	w.mu.Unlock()
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-ctx.Done():
		return 0
	}
	for {
		if bytes := w.reserve(least); bytes > 0 {
			return bytes
		}
		select {
		case <-w.freed:
		case <-ctx.Done():
			return 0
		}
	}
}

func (w *window) reserve(least int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	bytes := max(minPull, least, w.size/w.contenders)
	if w.used > 0 && w.used+bytes > w.size {
		return 0
	}
	w.used += bytes
	return bytes
}

// release frees the reserved bytes of a request. One round of requests at most doubles or halves the window.
func (w *window) release(reserved, received int, took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.used, w.contenders = w.used-reserved, w.contenders-1
	switch {
	case took > slowPull:
		w.size = max(minWindow, w.size-reserved/2)
	case took < quickPull && received >= reserved/4: // A request that stays almost empty says nothing about the link.
		w.size = min(maxWindow, w.size+received)
	}
	select {
	case w.freed <- struct{}{}:
	default:
	}
}
