package devbroker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// MaxRecordBytes is the largest size of a record's key and value together. With its framing, such
	// a record is within Kafka's default limit, maxBatchBytes.
	MaxRecordBytes = 1_000_000
	maxBatchBytes  = 1_048_588

	// requestTimeout limits the wait for each answer of the broker.
	requestTimeout = 10 * time.Second
)

// ErrUnreachable is wrapped by the errors of a client whose broker does not answer.
var ErrUnreachable = errors.New("no Kafka broker answers")

// Record is a record of a topic. A nil key or value is Kafka's null.
type Record struct {
	Key, Value []byte
	Partition  int32
	Offset     int64
	Time       time.Time
}

// Client writes and reads the topics of a single broker. It is safe for concurrent use.
type Client struct {
	addr  string
	kafka *kgo.Client
}

// Dial connects to the broker at addr. The caller must close the client.
func Dial(ctx context.Context, addr string) (*Client, error) {
	cl, err := kgo.NewClient(
		kgo.SeedBrokers(addr),
		kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(partitioner)),
		kgo.ProducerBatchMaxBytes(maxBatchBytes),
		kgo.ProducerLinger(0),
		kgo.AlwaysRetryEOF(),       // A broker that closes a new connection is restarting; it never requires TLS or SASL.
		kgo.DisableClientMetrics(), // Close would wait for a broker that has stopped.
		kgo.AllowIdempotentProduceCancellation(),
	)
	if err != nil {
		return nil, err
	}
	c := &Client{addr, cl}
	if err := c.request(ctx, cl.Ping); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close closes the client's connections.
func (c *Client) Close() { c.kafka.Close() }

// request calls do with the request timeout, and names the broker in its error.
func (c *Client) request(ctx context.Context, do func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := do(limited)
	var refusal *kerr.Error
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.As(err, &refusal):
		return fmt.Errorf("the broker at %s refused the request: %w", c.addr, err)
	case limited.Err() != nil:
		return fmt.Errorf("%w at %s within %v", ErrUnreachable, c.addr, requestTimeout)
	}
	return fmt.Errorf("%w at %s: %w", ErrUnreachable, c.addr, err)
}

// partitioner hashes keys as Kafka's Java client does. It distributes records without a key
// round-robin, so that a few records advance event time in all partitions.
func partitioner(topic string) func(*kgo.Record, int) int {
	byKey, next := kgo.StickyKeyPartitioner(nil).ForTopic(topic), -1
	return func(r *kgo.Record, partitions int) int {
		if r.Key != nil {
			return byKey.Partition(r, partitions)
		}
		next = (next + 1) % partitions
		return next
	}
}

// CheckTime returns an error unless t can be the timestamp of a record. Kafka has no negative timestamps, and
// franz-go counts them in nanoseconds.
func CheckTime(t time.Time) error {
	if year := t.UTC().Year(); year < 1970 || year > 2261 {
		return fmt.Errorf("the timestamp %s is outside the years 1970 to 2261", t.Format(time.RFC3339Nano))
	}
	return nil
}

// Produce writes the keys, values and times of records to a topic, and returns how many records the broker
// has acknowledged. The zero time stands for the current time. After an error, the broker may have stored others too.
func (c *Client) Produce(ctx context.Context, topic string, records []Record) (acknowledged int, err error) {
	if err := CheckTopic(topic); err != nil {
		return 0, err
	}
	batch := make([]*kgo.Record, len(records))
	for i, r := range records {
		if size := len(r.Key) + len(r.Value); size > MaxRecordBytes {
			return 0, fmt.Errorf("a record has %d bytes, but the limit is %d", size, MaxRecordBytes)
		}
		if !r.Time.IsZero() {
			if err := CheckTime(r.Time); err != nil {
				return 0, err
			}
		}
		batch[i] = &kgo.Record{Topic: topic, Key: r.Key, Value: r.Value, Timestamp: r.Time}
	}
	err = c.request(ctx, func(ctx context.Context) error {
		results := c.kafka.ProduceSync(ctx, batch...)
		for _, r := range results {
			if r.Err == nil {
				acknowledged++
			}
		}
		return results.FirstErr()
	})
	return acknowledged, err
}
