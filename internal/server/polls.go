package server

import (
	"context"
	"sync"
	"time"
)

// maxPollPause is the time after its last request at which a client counts as gone. The dashboard pauses for a second.
const maxPollPause = 5 * time.Second

// polls tracks the requests for a document that clients poll. The zero value has seen none.
type polls struct {
	mu   sync.Mutex
	last time.Time
	// next is closed by the next request. It is nil before the first request.
	next chan struct{}
}

// note records a request. Call it before the document is read.
func (p *polls) note() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next != nil {
		close(p.next)
	}
	p.last, p.next = time.Now(), make(chan struct{})
}

// awaitNext waits for one more request, unless no client is polling.
func (p *polls) awaitNext(ctx context.Context) {
	p.mu.Lock()
	last, next := p.last, p.next
	p.mu.Unlock()
	ctx, cancel := context.WithDeadline(ctx, last.Add(maxPollPause))
	defer cancel()
	select {
	case <-next:
	case <-ctx.Done():
	}
}
