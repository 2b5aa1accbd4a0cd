package master

import (
	"sync"
)

// gate lets one barrier at a time pass from the enumerators to the sources. An assignment that an
// enumerator makes between its snapshot and the barrier is held back until the barrier has been
// sent. A second barrier in that interval would find the split in neither part of its snapshot, or
// in both. The zero value is ready, and the methods are safe for concurrent use.
type gate struct {
	mu    sync.Mutex
	busy  bool
	queue []func()
}

// enter runs pass now if the gate is free, and otherwise after all earlier callers have left. It
// does not wait. pass must cause exactly one call of leave.
func (g *gate) enter(pass func()) {
	g.mu.Lock()
	g.queue = append(g.queue, pass)
	busy := g.busy
	g.busy = true
	g.mu.Unlock()
	if !busy {
		g.leave()
	}
}

// leave runs the next queued function, or frees the gate.
func (g *gate) leave() {
	g.mu.Lock()
	if len(g.queue) == 0 {
		g.busy = false
		g.mu.Unlock()
		return
	}
	next := g.queue[0]
	g.queue = g.queue[1:]
	g.mu.Unlock()
	next()
}
