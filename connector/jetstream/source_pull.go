package jetstream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"
)

// A consumer sends its own pull requests, one at a time. The library's Consume needs a fixed window for each consumer
// that holds the largest possible message, and its Fetch drops the messages that a slow link delivers late.

const (
	pullMessages = 32 << 10
	heartbeat    = 2 * time.Second
	// How long the server keeps the request of a consumer with and without a backlog.
	backlogExpiry = 500 * time.Millisecond
	idleExpiry    = 30 * time.Second
)

// pullRequest is a request of the API CONSUMER.MSG.NEXT.
type pullRequest struct {
	Batch     int           `json:"batch"`
	MaxBytes  int           `json:"max_bytes"`
	Expires   time.Duration `json:"expires"`
	NoWait    bool          `json:"no_wait,omitempty"`
	Heartbeat time.Duration `json:"idle_heartbeat,omitempty"`
}

// pull is a request with its results. The consumer's mutex guards the results while the request is current.
type pull struct {
	request pullRequest
	reply   string
	done    chan struct{}

	messages, bytes, largest int
	// heard is true if something has arrived since the last check for silence.
	heard bool
	// more is true if the server had further messages when the request ended.
	more bool
	err  error
}

// observe counts a message or a status, and reports whether it ends the request.
func (p *pull) observe(m *nats.Msg) (ended bool) {
	p.heard = true
	if m.Reply != "" {
		size := m.Size()
		p.messages = p.messages + 1
		p.bytes = p.bytes + size
		p.largest = max(p.largest, size)
		return p.messages >= p.request.Batch || p.bytes >= p.request.MaxBytes
	}
	status, description := m.Header.Get("Status"), strings.ToLower(m.Header.Get("Description"))
	switch {
	case m.Subject != p.reply, status == "100": // It belongs to an earlier request, or is a heartbeat.
		return false
	case status == "404", status == "408", strings.Contains(description, "batch completed"):
	case strings.Contains(description, "exceeds maxbytes"):
		p.more = true
	case status == "503":
		p.err = fmt.Errorf("the consumer is gone: %w", nats.ErrNoResponders)
	default:
		p.err = fmt.Errorf("the server has ended the consumer's request: %s %s", status, description)
	}
	return true
}

// pullAll requests messages until the consumer fails or ctx ends.
func (c *consumer) pullAll(ctx context.Context) error {
	nc, window := c.js.Conn(), c.reader.window
	window.consumers.Add(1)
	defer window.consumers.Add(-1)
	inbox := nc.NewInbox() + "."
	replies, err := nc.Subscribe(inbox+"*", c.receive)
	if err != nil {
		return err
	}
	defer func() { _ = replies.Unsubscribe() }() // It fails only if the connection is closed.

	// least is a guess at the size of a request that the next message fits.
	for number, least := 0, 0; ; number++ {
		if err := c.awaitRoom(); err != nil {
			return err
		}
		p := &pull{reply: inbox + strconv.Itoa(number), done: make(chan struct{})}
		if c.backlog.Load() {
			err = c.pullBacklog(ctx, p, least)
		} else {
			p.request = pullRequest{MaxBytes: window.idleShare(), Expires: idleExpiry, Heartbeat: heartbeat}
			err = c.send(ctx, p)
		}
		if err != nil {
			return err
		}
		if p.messages > 0 {
			least = p.largest + p.largest/8
		} else if p.more {
			least = max(least, 2*p.request.MaxBytes)
		}
		c.backlog.Store(p.more)
	}
}

func (c *consumer) pullBacklog(ctx context.Context, p *pull, least int) error {
	reserved := c.reader.window.acquire(ctx, least)
	began := time.Now()
	defer func() { c.reader.window.release(reserved, p.bytes, time.Since(began)) }()
	if reserved == 0 {
		return ctx.Err()
	}
	p.request = pullRequest{MaxBytes: reserved, Expires: backlogExpiry, NoWait: true}
	return c.send(ctx, p)
}

// send sends a request and waits for its end.
func (c *consumer) send(ctx context.Context, p *pull) error {
	p.request.Batch = pullMessages
	if limit := c.created.Config.MaxRequestBatch; limit > 0 {
		p.request.Batch = min(pullMessages, limit)
	}
	body, _ := json.Marshal(p.request) // Numbers always have an encoding.
	c.setCurrent(p)
	defer c.setCurrent(nil)
	if err := c.js.Conn().PublishRequest(natsjs.DefaultAPIPrefix+"CONSUMER.MSG.NEXT."+c.created.Stream+"."+c.created.Name, p.reply, body); err != nil {
		return err
	}
	// silent counts the intervals in which nothing has arrived.
	for silent := 0; ; {
		select {
		case <-p.done:
			return p.err
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(heartbeat / 2):
		}
		silent++
		switch {
		case c.interrupted():
			return errInterrupted
		case c.heard(p):
			silent = 0
		case silent == silentIntervals && c.congested(ctx):
			silent--
		case silent > silentIntervals:
			return errors.New("the consumer sends neither messages nor heartbeats")
		}
	}
}

// silentIntervals is how many half heartbeats a request may be silent before the consumer checks the connection.
const silentIntervals = 3

// congested sends a request whose answer follows everything that is in flight, and reports whether it has timed out.
func (c *consumer) congested(ctx context.Context) bool {
	_, _, err := c.reader.watch.since(ctx, time.Now())
	return errors.Is(err, context.DeadlineExceeded)
}

func (c *consumer) setCurrent(p *pull) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current = p
}

// heard reports whether something has arrived since its last call.
func (c *consumer) heard(p *pull) (heard bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	heard, p.heard = p.heard, false
	return heard
}
