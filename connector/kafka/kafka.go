// Package kafka reads from and writes to Apache Kafka.
//
// [Source] and [SourceFunc] read topics as an unbounded or bounded stream. Each partition is a
// split, and its offset is stored in checkpoints, not in a consumer group.
//
// [Sink], [KeyedSink] and [SinkFunc] write to topics, at least once by default. With [ExactlyOnce],
// they write in transactions that are committed when the checkpoint that covers them is complete.
// [Transactions] lets tools list, commit and abort these transactions.
// [TopicSink.WriteAhead] is also exactly-once, and survives outages of any length.
//
// The broker addresses and the TLS and SASL settings come from the kafka.* keys of the job's
// configuration, or from [Brokers] and [Client]. The client library is franz-go.
package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/jobcontext"
)

// Record is a Kafka record. The Record passed to a Decoder is valid only during the call, but the
// decoder may retain Key, Value and the header values.
type Record struct {
	Topic     string
	Partition int32
	// Offset is set by the source and ignored by the sink.
	Offset int64
	// Key and Value may be nil; a nil value is a tombstone.
	Key, Value []byte
	Headers    []Header
	// Timestamp is the zero time if the record has none.
	Timestamp time.Time
}

// Header is a header of a record.
type Header struct {
	Key   string
	Value []byte
}

// ClientOption is an option that applies to both sources and sinks.
type ClientOption struct{ apply func(*client) }

func (o ClientOption) source(c *sourceConfig) { o.apply(&c.client) }
func (o ClientOption) sink(c *sinkConfig)     { o.apply(&c.client) }

// Brokers sets the bootstrap servers, as HOST:PORT. An argument may be a comma-separated list, and
// an address may begin with a listener name, as in "PLAINTEXT://a:9092,PLAINTEXT://b:9092". A
// malformed address ends the job at its start.
//
// The default is kafka.bootstrap.servers of the job's configuration, or localhost:9092. If a flag
// or an option of the runner sets that key, the key takes precedence.
func Brokers(servers ...string) ClientOption {
	addresses, err := jobcontext.ParseBrokers(servers...)
	return ClientOption{func(c *client) {
		if err != nil {
			c.err = connector.Fatal(fmt.Errorf("kafka.Brokers: %w", err))
			return
		}
		c.servers, c.serversInCode = addresses, true
	}}
}

// Client passes options to the franz-go client, for example for TLS and SASL. Do not pass options
// that the connector sets itself: isolation level, offsets, transactions and acknowledgements. Do
// not share producer option values between a source and a sink, because the library modifies their
// contents while it creates a client.
//
// kgo.DialTLSConfig and kgo.SASL replace the TLS and SASL settings of the job's configuration.
// kgo.Dialer cannot be combined with TLS from the configuration.
func Client(opts ...kgo.Opt) ClientOption {
	return ClientOption{func(c *client) { c.opts = append(c.opts, opts...) }}
}

// StartTimeout sets how long a starting source or sink waits for the brokers before it fails. It
// also limits the wait for a missing topic, which is 5 s at most. The default is 30 s.
func StartTimeout(d time.Duration) ClientOption {
	return ClientOption{func(c *client) { c.startTimeout = d }}
}

// client holds the settings for connecting to a cluster.
type client struct {
	servers      []string
	opts         []kgo.Opt
	startTimeout time.Duration
	maxPause     time.Duration // longest backoff between tries to end a transaction
	warnAfter    time.Duration // how long a commit may fail before the first warning
	// createMu is held while a client is created: the library modifies slices inside opts, which
	// all subtasks share.
	createMu *sync.Mutex
	connLog  *connectionLog
	// logins is shared by all subtasks and attempts of a source or sink.
	logins *logins

	// serversInCode is true if Brokers has set the servers.
	serversInCode bool
	// configured is true if the job's configuration was applied, or is ignored.
	configured bool
	// err is an invalid option. It is returned when a client is opened.
	err error
}

// idleTimeout is how long an unused connection stays open. Some clients send requests only
// once per checkpoint interval. Brokers wait 10 minutes by default.
const idleTimeout = 9 * time.Minute

func newClientConfig() client {
	return client{servers: []string{"localhost:9092"}, startTimeout: 30 * time.Second, maxPause: time.Second, warnAfter: 10 * time.Second, createMu: &sync.Mutex{}, connLog: &connectionLog{}, logins: &logins{}}
}

// open creates a client from the user's options and opts, which take precedence. It does not
// connect.
func (c *client) open(opts ...kgo.Opt) (*kgo.Client, error) {
	return c.openWith(nil, opts)
}

// openWith is open with defaults that the user's options may change.
func (c *client) openWith(defaults, opts []kgo.Opt) (*kgo.Client, error) {
	if c.err != nil {
		return nil, c.err
	}
	common := []kgo.Opt{
		kgo.ConnIdleTimeout(idleTimeout),
		kgo.SeedBrokers(c.servers...),
		// Discovery and the topic checks need current metadata.
		kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.WithLogger(c.connLog),
		kgo.WithHooks(c.connLog, c.logins),
	}
	all := slices.Concat(common, defaults, c.opts, opts)
	c.createMu.Lock()
	cl, err := kgo.NewClient(all...)
	c.createMu.Unlock()
	if err != nil {
		return nil, connector.Fatal(fmt.Errorf("kafka client for %s: %w", c.addresses(), err))
	}
	return cl, nil
}

func (c *client) addresses() string { return strings.Join(c.servers, ",") }

// unreachable returns the error for a request that has not succeeded within a timeout.
func (c *client) unreachable(within time.Duration, err error) error {
	var missing *missingTopicError
	if errors.As(err, &missing) {
		return fmt.Errorf("%w (waited %v)", err, within)
	}
	if text, ok := c.connLog.recent(within+time.Second, err); ok {
		err = fmt.Errorf("%w (%s)", err, text)
	}
	return fmt.Errorf("kafka at %s did not answer within %v: %w; check that the brokers are running and reachable, that the addresses (kafka.Brokers or kafka.bootstrap.servers) are correct, and that the TLS and SASL settings (kafka.Client or kafka.security.protocol) match the brokers", c.addresses(), within, err)
}

// errStartTimeout is the cause of a context from withStartTimeout whose own timeout has expired.
var errStartTimeout = errors.New("the StartTimeout has expired")

// withStartTimeout returns a context that ends after the StartTimeout.
func (c *client) withStartTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, c.startTimeout, errStartTimeout)
}

// interrupted returns an error if a context from withStartTimeout has ended because its parent has,
// and nil otherwise. Such an end is no evidence about the brokers, but last, the error of the last
// try, may be, so it is included.
func (c *client) interrupted(ctx context.Context, last error) error {
	cause := context.Cause(ctx)
	switch {
	case cause == nil || errors.Is(cause, errStartTimeout):
		return nil
	case last == nil || errors.Is(last, ctx.Err()):
		return fmt.Errorf("the wait for kafka at %s was interrupted: %w", c.addresses(), cause)
	}
	return fmt.Errorf("the wait for kafka at %s was interrupted: %w; before that: %w", c.addresses(), cause, last)
}

// retryError returns the error of a retry loop whose context has ended. last is the error of the
// last try.
func (c *client) retryError(ctx context.Context, last error) error {
	if err := c.interrupted(ctx, last); err != nil {
		return err
	}
	if answer := (*kerr.Error)(nil); errors.As(last, &answer) {
		return fmt.Errorf("after %v kafka at %s still returns: %w", c.startTimeout, c.addresses(), last)
	}
	return c.unreachable(c.startTimeout, last)
}
