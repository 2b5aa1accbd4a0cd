package jetstream

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"
)

const (
	// pullBytes is how much a consumer requests ahead, and inboxBytes how much it holds for its fetcher.
	pullBytes  = 4 << 20
	inboxBytes = 2 << 20
	// messageOverhead stands for the memory of a message besides its data and headers.
	messageOverhead = 256
	heartbeat       = 2 * time.Second
	// consumerLife is how long the server keeps a consumer that requests nothing.
	consumerLife  = time.Minute
	deleteTimeout = 500 * time.Millisecond
)

// delivery is a message with its stream sequence and its time in Unix nanoseconds.
type delivery struct {
	natsjs.Msg
	sequence, time int64
}

// consumer receives the messages of one ephemeral consumer, in order and without a loss in transit. It ends
// at its first error. The library's ordered consumer would replace itself unseen, also on another stream
// of the same name.
type consumer struct {
	js         natsjs.JetStream
	remote     natsjs.Consumer
	pull       natsjs.ConsumeContext
	reconnects uint64
	// arrived has an element if take may have a result.
	arrived chan struct{}

	mu sync.Mutex
	// room is signaled when the inbox is taken or err is set.
	room  sync.Cond
	inbox []delivery
	bytes int
	// received counts the messages, and pending is how many more the server had when it sent the last one.
	received, pending uint64
	err               error
}

func openConsumer(ctx context.Context, conn *connection, stream *natsjs.StreamConfig, from *cursor) (*consumer, error) {
	c := &consumer{arrived: make(chan struct{}, 1)}
	c.room.L = &c.mu
	config := natsjs.ConsumerConfig{
		Description: "Weir source", DeliverPolicy: natsjs.DeliverByStartSequencePolicy, OptStartSeq: uint64(from.Next),
		AckPolicy: natsjs.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: consumerLife,
	}
	if limit := stream.ConsumerLimits.InactiveThreshold; limit > 0 {
		config.InactiveThreshold = min(consumerLife, limit)
	}
	if from.filtered() {
		config.FilterSubject = from.Filter
	}
	err := conn.request(ctx, func(ctx context.Context, js natsjs.JetStream) (err error) {
		c.js, c.reconnects = js, js.Conn().Stats().Reconnects
		if c.remote, err = js.CreateConsumer(ctx, conn.stream, config); err != nil {
			return fmt.Errorf("create a consumer: %w", err)
		}
		created := c.remote.CachedInfo()
		c.pending = created.NumPending
		var window natsjs.PullConsumeOpt = natsjs.PullMaxBytes(max(pullBytes, 2*int(js.Conn().MaxPayload())+pullBytes/4))
		if limit := created.Config.MaxRequestBatch; limit > 0 { // The server refuses a request that limits only bytes.
			window = natsjs.PullMaxMessages(min(limit, natsjs.DefaultMaxMessages))
		}
		c.pull, err = c.remote.Consume(c.receive, window, natsjs.PullHeartbeat(heartbeat),
			natsjs.ConsumeErrHandler(func(_ natsjs.ConsumeContext, err error) { c.fail(err) }))
		return err
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// receive blocks while the inbox is full, which stops the library's requests.
func (c *consumer) receive(m natsjs.Msg) {
	meta, err := m.Metadata()
	size := messageOverhead + len(m.Data())
	for _, values := range m.Headers() {
		for _, v := range values {
			size += len(v)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.bytes >= inboxBytes && c.err == nil {
		c.room.Wait()
	}
	switch {
	case c.err != nil:
		return
	case err != nil:
		c.err = err
	case meta.Sequence.Consumer != c.received+1:
		c.err = errors.New("a message was lost in transit")
	default:
		c.inbox = append(c.inbox, delivery{m, int64(meta.Sequence.Stream), meta.Timestamp.UnixNano()})
		c.bytes, c.received, c.pending = c.bytes+size, c.received+1, meta.NumPending
		if len(c.inbox) > 1 {
			return
		}
	}
	c.signal()
}

func (c *consumer) signal() {
	select {
	case c.arrived <- struct{}{}:
	default:
	}
}

func (c *consumer) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
	}
	c.room.Broadcast()
	c.signal()
}

// take returns the inbox and replaces it with spare. drained is true if the server had no further message.
// An error follows the last message.
func (c *consumer) take(spare []delivery) (messages []delivery, drained bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	messages, c.inbox, c.bytes = c.inbox, spare[:0], 0
	c.room.Broadcast()
	if len(messages) == 0 {
		err = c.err
	}
	return messages, c.pending == 0, err
}

// untaken returns the number of messages that take has not returned, including those on the server.
func (c *consumer) untaken(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	info, err := c.remote.Info(ctx)
	if err != nil {
		return 0, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(0, int64(info.NumPending+info.Delivered.Consumer)-int64(c.received)+int64(len(c.inbox))), nil
}

// interrupted reports whether the client has lost the connection on which the consumer began.
func (c *consumer) interrupted() bool {
	nc := c.js.Conn()
	return !nc.IsConnected() || nc.Stats().Reconnects != c.reconnects
}

func (c *consumer) close(ctx context.Context) {
	closed := c.pull.Closed()
	c.fail(errors.New("the consumer is closed"))
	c.pull.Stop()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deleteTimeout)
	defer cancel()
	info := c.remote.CachedInfo()
	_ = c.js.DeleteConsumer(ctx, info.Stream, info.Name) // Otherwise it expires.
	select {
	case <-closed:
	case <-ctx.Done():
	}
}
