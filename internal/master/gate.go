package master

import (
	"sync"
)

// gate lets one barrier at a time pass from the enumerators to the sources.
// What an enumerator assigns between its snapshot and the barrier waits until
// the barrier has passed; a second barrier that came between would find that
// assignment in neither part of its snapshot, or in both.
type gate struct {
	mu    sync.Mutex
	busy  bool
	queue []func()
}

// enter runs pass, at once or when those before have left.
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

// leave lets the next one in.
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
