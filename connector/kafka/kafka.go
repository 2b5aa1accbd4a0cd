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
// [MessageSource] and [MessageSink] pass the key and the headers of each record through a job, as a [Message].
//
// The broker addresses and the TLS and SASL settings come from the kafka.* keys of the job's
// configuration, or from [Brokers] and [Client]. The client library is franz-go.
package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/internal/jobcontext"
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
	// Timestamp is the zero time if the record has none. A source takes it from the header
	// HeaderEventTime, if the record has that header.
	Timestamp time.Time
}

// Header is a header of a record.
type Header struct {
	Key   string
	Value []byte
}

// ClientOption is an option that applies to both sources and sinks.
type ClientOption struct{ apply func(*client.Config) }

func (o ClientOption) source(c *sourceConfig) { o.apply(&c.Config) }
func (o ClientOption) sink(c *sinkConfig)     { o.apply(&c.Config) }

// Brokers sets the bootstrap servers, as HOST:PORT. An argument may be a comma-separated list, and
// an address may begin with a listener name, as in "PLAINTEXT://a:9092,PLAINTEXT://b:9092". A
// malformed address ends the job at its start.
//
// The default is kafka.bootstrap.servers of the job's configuration, or localhost:9092. If a flag
// or an option of the runner sets that key, the key takes precedence.
func Brokers(servers ...string) ClientOption {
	addresses, err := jobcontext.ParseBrokers(servers...)
	return ClientOption{func(c *client.Config) {
		if err != nil {
			c.Err = connector.Fatal(fmt.Errorf("kafka.Brokers: %w", err))
			return
		}
		c.Servers, c.ServersInCode = addresses, true
	}}
}

// Client passes options to the franz-go client, for example for TLS and SASL. Do not pass options
// that the connector sets itself: isolation level, offsets, transactions and acknowledgements. Do
// not share producer option values between a source and a sink, because the library modifies their
// contents while it creates a client.
//
// kgo.DialTLSConfig and kgo.SASL replace the TLS and SASL settings of the job's configuration.
// kgo.ProducerBatchCompression replaces kafka.compression.type, and kgo.ClientID replaces kafka.client.id.
// kgo.Dialer cannot be combined with TLS from the configuration. kgo.OnRebootstrapRequired replaces the return to
// the configured servers.
func Client(opts ...kgo.Opt) ClientOption {
	return ClientOption{func(c *client.Config) { c.Opts = append(c.Opts, opts...) }}
}

// StartTimeout sets how long a starting source or sink waits for the brokers before it fails. It
// also limits the wait for a missing topic, which is 5 s at most. The default is 30 s.
func StartTimeout(d time.Duration) ClientOption {
	return ClientOption{func(c *client.Config) { c.StartTimeout = d }}
}

// OAuthBearer logs in by SASL/OAUTHBEARER, which is also how Amazon MSK accepts IAM
// identities. The function returns a valid token. It is called for each login, from
// any goroutine, so it should cache the token. If it fails, the login is retried like
// a connection that has failed. The login includes kafka.sasl.oauthbearer.extensions
// of the job's configuration.
func OAuthBearer(token func(ctx context.Context) (string, error)) ClientOption {
	if token == nil {
		return ClientOption{func(c *client.Config) { c.Err = invalid("kafka.OAuthBearer needs a function that returns a token") }}
	}
	return ClientOption{func(c *client.Config) { c.UseToken(token) }}
}

// IgnoreJobConfig makes a source or sink ignore the kafka.* keys of the job's
// configuration. Use it for a second cluster, which must not receive the first
// cluster's credentials. A source still shares kafka.source.memory with the others.
func IgnoreJobConfig() ClientOption {
	return ClientOption{func(c *client.Config) { c.Configured = true }}
}

// invalid returns a fatal error for a configuration that no restart can fix.
func invalid(message string) error { return connector.Fatal(errors.New(message)) }
