package stage

import "sync/atomic"

// Gate lets downstream tasks stop the polling of one source subtask. To the source, a closed gate
// is an output without room. The zero value is open, and a gate outlives a restart of its region.
type Gate struct {
	// holders is the number of tasks that keep the gate closed.
	holders atomic.Int32
	source  atomic.Pointer[Waker]
}

// GateControl closes and opens gates, which may be in another process. A holder calls the methods
// alternately, beginning with Close. They do not block.
type GateControl interface {
	Close()
	Open()
}

// Close adds a holder.
func (g *Gate) Close() { g.holders.Add(1) }

// Open removes a holder.
func (g *Gate) Open() {
	if g.holders.Add(-1) > 0 {
		return
	}
	if w := g.source.Load(); w != nil {
		w.Wake()
	}
}

// isClosed is false for a nil gate.
func (g *Gate) isClosed() bool { return g != nil && g.holders.Load() > 0 }
