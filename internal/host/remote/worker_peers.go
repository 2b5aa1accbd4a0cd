package remote

import (
	"context"
	"math"
	"sync/atomic"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/eventtime/alignment"
	"github.com/weirstream/weir/internal/eventtime/frontier"
)

// peers is a subtask's end of the master's sharedTime. It implements alignment.Joiner and
// alignment.Member for a source, and stage.GateControl for a subtask that pauses sources.
type peers struct {
	send  func(report)
	waker *stage.Waker
	// frontier is nil unless the subtask is a source.
	frontier *frontier.Replica
	gate     stage.Gate
	limit    atomic.Int64
}

// newPeers returns the peers of a subtask whose first operator is head, and adds them to c.
func newPeers(send func(report), c *worker.SubtaskConfig, head *graph.Node) *peers {
	p := &peers{send: send, waker: c.Waker}
	p.limit.Store(math.MinInt64)
	c.Peers = &worker.Peers{Alignment: p, Upstream: []stage.GateControl{p}}
	if head.Role == graph.Source {
		p.frontier = frontier.NewReplica(func(c frontier.Change) { send(report{Frontier: &c}) })
		c.Frontier, c.Peers.Gate = p.frontier, &p.gate
	}
	return p
}

// run forwards the event time of a source until ctx ends.
func (p *peers) run(ctx context.Context) {
	if p.frontier == nil {
		return
	}
	for backoff.Sleep(ctx, viewInterval) {
		p.frontier.Flush()
	}
}

// obey applies a command with a View, a Limit or a Pause.
func (p *peers) obey(c *command) {
	switch {
	case c.View != nil:
		p.frontier.Update(*c.View)
	case c.Limit != nil:
		p.limit.Store(*c.Limit)
		p.waker.Wake()
	case c.Pause != nil && *c.Pause:
		p.gate.Close()
	case c.Pause != nil:
		p.gate.Open()
	}
}

func (p *peers) Join(group string, drift int64, _ func()) alignment.Member {
	p.send(report{Alignment: &alignmentChange{Group: group, Drift: drift}})
	return p
}

func (p *peers) Report(watermark int64, idle bool) {
	p.send(report{Alignment: &alignmentChange{Watermark: watermark, Idle: idle}})
}

func (p *peers) Leave()       { p.send(report{Alignment: &alignmentChange{Leave: true}}) }
func (p *peers) Limit() int64 { return p.limit.Load() }
func (p *peers) Close()       { p.send(report{Hold: new(true)}) }
func (p *peers) Open()        { p.send(report{Hold: new(false)}) }
