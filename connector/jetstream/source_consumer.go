package jetstream

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"
)

const (
	// inboxBytes is how much a consumer may hold for its fetcher and still request more.
	inboxBytes = 2 << 20
	// messageOverhead stands for the memory of a message besides its data and headers.
	messageOverhead = 256
	// consumerLife is how long the server keeps a consumer that requests nothing.
	consumerLife  = time.Minute
	deleteTimeout = 500 * time.Millisecond
)

// delivery is a message with its stream sequence and its time in Unix nanoseconds.
type delivery struct {
	*nats.Msg
	sequence, time int64
}

// consumer receives the messages of one ephemeral consumer, in order and without a loss in transit. It ends
// at its first error. The library's ordered consumer would replace itself unseen, also on another stream
// of the same name.
type consumer struct {
	reader *reader
	js     natsjs.JetStream
	remote natsjs.Consumer
	// created is the description of the remote consumer at its creation.
	created    *natsjs.ConsumerInfo
	reconnects uint64
	largeSize  int
	// arrived has an element if take may have a result.
	arrived chan struct{}
	// backlog is true while the consumer fetches messages that are known to exist, or waits for its turn to do so.
	backlog atomic.Bool
	// stop ends the goroutine that pulls, and pulling waits for it.
	stop    context.CancelFunc
	pulling sync.WaitGroup

	mu sync.Mutex
	// room is signaled when the inbox is taken or err is set.
	room  sync.Cond
	inbox []delivery
	bytes int
	// current is the request in flight, or nil.
	current *pull
	// received counts the messages, and pending is how many more the server had when it sent the last one.
	received, pending uint64
	err               error
}

// openConsumer creates a consumer, which requests nothing before start.
func openConsumer(ctx context.Context, r *reader, stream *natsjs.StreamConfig, from *cursor) (*consumer, error) {
	c := &consumer{reader: r, arrived: make(chan struct{}, 1), stop: func() {}}
	c.room.L = &c.mu
	err := r.conn.request(ctx, func(ctx context.Context, js natsjs.JetStream) (err error) {
		c.js, c.reconnects = js, js.Conn().Stats().Reconnects
		c.remote, err = createConsumer(ctx, js, stream, consumerAt(messageQuery{Sequence: from.Next, NextFor: from.Filter}))
		return err
	})
	if err != nil {
		return nil, err
	}
	c.created = c.remote.CachedInfo()
	c.pending, c.largeSize = c.created.NumPending, largeSize(c.js.Conn())
	c.backlog.Store(c.pending > 0)
	return c, nil
}

// consumerAt returns the settings of a consumer that begins with the message that a query selects.
func consumerAt(q messageQuery) natsjs.ConsumerConfig {
	config := natsjs.ConsumerConfig{
		Description: "Weir source", DeliverPolicy: natsjs.DeliverByStartSequencePolicy, OptStartSeq: uint64(q.Sequence),
		AckPolicy: natsjs.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: consumerLife,
	}
	if q.StartTime != nil {
		config.DeliverPolicy, config.OptStartTime = natsjs.DeliverByStartTimePolicy, q.StartTime
	}
	if q.NextFor != allSubjects {
		config.FilterSubject = q.NextFor
	}
	return config
}

// createConsumer adapts the settings to the limits of the stream and of the account.
func createConsumer(ctx context.Context, js natsjs.JetStream, stream *natsjs.StreamConfig, config natsjs.ConsumerConfig) (natsjs.Consumer, error) {
	if limit := stream.ConsumerLimits.InactiveThreshold; limit > 0 {
		config.InactiveThreshold = min(config.InactiveThreshold, limit)
	}
	remote, err := js.CreateConsumer(ctx, stream.Name, config)
	if hasCode(err, codeNoTier) && stream.Replicas > 1 { // The account has at least the tier of its stream.
		config.Replicas = stream.Replicas
		remote, err = js.CreateConsumer(ctx, stream.Name, config)
	}
	if err != nil {
		return nil, fmt.Errorf("create a consumer: %w", err)
	}
	return remote, nil
}

func deleteConsumer(ctx context.Context, js natsjs.JetStream, info *natsjs.ConsumerInfo) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deleteTimeout)
	defer cancel()
	_ = js.DeleteConsumer(ctx, info.Stream, info.Name) // Otherwise it expires.
}

func (c *consumer) start(ctx context.Context) {
	ctx, c.stop = context.WithCancel(ctx)
	c.pulling.Go(func() { c.fail(c.pullAll(ctx)) })
}

// receive handles a message or a status of the server.
func (c *consumer) receive(m *nats.Msg) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return
	}
	if m.Reply != "" { // Only the messages of the stream have a subject for acknowledgments.
		c.err = c.storeLocked(m)
	}
	if p := c.current; p != nil && (c.err != nil || p.observe(m)) {
		c.current, p.more = nil, p.more || p.messages > 0 && c.pending > 0
		close(p.done)
	}
}

func (c *consumer) storeLocked(m *nats.Msg) error {
	if len(c.inbox) == 0 {
		c.signal()
	}
	meta, err := m.Metadata()
	if err != nil {
		return err
	}
	if meta.Sequence.Consumer != c.received+1 {
		return errors.New("a message was lost in transit")
	}
	size := m.Size()
	if size > c.largeSize {
		c.reader.sawLarge.Store(true)
	}
	c.inbox = append(c.inbox, delivery{m, int64(meta.Sequence.Stream), meta.Timestamp.UnixNano()})
	c.bytes = c.bytes + messageOverhead + size
	c.received = c.received + 1
	c.pending = meta.NumPending
	return nil
}

// awaitRoom blocks while the inbox is full. It returns the consumer's error.
func (c *consumer) awaitRoom() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.bytes >= inboxBytes && c.err == nil {
		c.room.Wait()
	}
	return c.err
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

// usable reports whether the consumer can deliver further messages.
func (c *consumer) usable() bool {
	c.mu.Lock()
	failed := c.err != nil
	c.mu.Unlock()
	return !failed && !c.interrupted()
}

// busy reports whether messages are known to be on their way to the fetcher.
func (c *consumer) busy() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.inbox) > 0 || c.backlog.Load()
}

func (c *consumer) close(ctx context.Context) {
	c.fail(errors.New("the consumer is closed"))
	c.stop()
	c.pulling.Wait()
	deleteConsumer(ctx, c.js, c.created)
}
