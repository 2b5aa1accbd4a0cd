package kafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/internal/jobcontext"
)

// outputContext is the part of a connector.SinkContext that an output uses.
type outputContext interface {
	connector.Counter
	Logger() *slog.Logger
	Subtask() int
	Parallelism() int
}

// output is the part of a writer that is the same with and without transactions. It
// checks records against their topics, creates the producing clients and explains their
// failures.
type output struct {
	ctx     outputContext
	config  *sinkConfig
	chunks  chunkPool
	targets targets
	// deadLetters is nil without DeadLetterTopic.
	deadLetters *target
	// failed is the first failure of a record. No checkpoint may succeed after it.
	failed error

	stalls    stallWatch
	stopWatch context.CancelFunc
	watching  sync.WaitGroup
}

// clientOptions are the options of the client library that the sink must know, as
// kafka.Client may have changed them.
type clientOptions struct {
	batchBytes    func(topic string) int32
	requestBytes  int
	linger        time.Duration
	createsTopics bool
	partitioner   kgo.Partitioner
	// compressor is nil unless a copy can use the client's compressed batches.
	compressor kgo.Compressor
}

// newOutput does not connect. The caller must call start, and finally close.
func newOutput(ctx outputContext, c *sinkConfig) (*output, error) {
	c = c.withJobConfig(ctx.Context())
	o := &output{ctx: ctx, config: c, chunks: chunkPool{free: c.free}, stopWatch: func() {}}
	o.targets = targets{ctx: ctx, config: c, known: map[string]*target{}}
	o.stalls.config, o.stalls.chunks = &c.Config, &o.chunks
	// Options are opaque, so their values are read from a client that is never used.
	cl, err := c.OpenWith(o.producerDefaults(defaultLinger), nil)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	o.targets.options = clientOptions{
		batchBytes:    cl.OptValue(kgo.ProducerBatchMaxBytesFn).(func(string) int32),
		requestBytes:  int(cl.OptValue(kgo.BrokerMaxWriteBytes).(int32)),
		linger:        cl.OptValue(kgo.ProducerLinger).(time.Duration),
		createsTopics: cl.OptValue(kgo.AllowAutoTopicCreation).(bool),
		partitioner:   cl.OptValue(kgo.RecordPartitioner).(kgo.Partitioner),
		compressor:    sharedCompressor(cl),
	}
	if hasDefaultBuffer(cl) {
		subtasks := max(ctx.Parallelism(), 1)
		if jobcontext.From(ctx.Context()).SeparateProcesses {
			subtasks = 1
		}
		o.chunks.limit = inFlightLimit(subtasks, runtime.GOMAXPROCS(0))
	}
	return o, nil
}

const (
	defaultLinger = 5 * time.Millisecond
	// defaultBufferedRecords differs by one from the client's default, which distinguishes it from a value of the user.
	defaultBufferedRecords = 50_000 + 1
)

// hasDefaultBuffer is false if the user has sized the client's buffer, or lets the client hold records for longer.
// A limit of the sink would then slow it down.
func hasDefaultBuffer(cl *kgo.Client) bool {
	hasDefaultSize := cl.OptValue(kgo.MaxBufferedRecords).(int64) == defaultBufferedRecords &&
		cl.OptValue(kgo.MaxBufferedBytes).(int64) == 0
	holdsLonger := cl.OptValue(kgo.ProducerLinger).(time.Duration) > defaultLinger ||
		cl.OptValue(kgo.ManualFlushing).(bool)
	return hasDefaultSize && !holdsLonger
}

// producerDefaults are the options of producing clients that kafka.Client may change.
func (o *output) producerDefaults(linger time.Duration) []kgo.Opt {
	return []kgo.Opt{
		kgo.RecordPartitioner(newPartitioner()),
		kgo.ProducerLinger(linger),
		kgo.MaxBufferedRecords(defaultBufferedRecords),
		kgo.ProducerBatchMaxBytesFn(o.targets.batchBytes),
		kgo.WithLogger(&o.stalls),
		kgo.WithHooks(&o.stalls),
	}
}

// start checks the broker and the topics, and begins to watch for stalls. The client
// admin must stay open as long as the output.
func (o *output) start(admin *kgo.Client, f feature) error {
	apis, err := checkBroker(o.ctx.Context(), &o.config.Config, admin, f)
	if err != nil {
		return fmt.Errorf("kafka sink: %w", err)
	}
	o.targets.admin, o.targets.apis = admin, apis
	if o.config.topic != "" {
		if _, err := o.targets.require(o.config.topic); err != nil {
			return err
		}
	}
	if name := o.config.deadLetterTopic; name != "" {
		if o.deadLetters, err = o.targets.require(name); err != nil {
			return err
		}
		if o.deadLetters.limits.compacted {
			return invalid(fmt.Sprintf("kafka sink: the dead-letter topic %s has cleanup.policy=compact, which refuses records without a key and deletes others; use cleanup.policy=delete", name))
		}
	}
	ctx, cancel := context.WithCancel(o.ctx.Context())
	o.stopWatch = cancel
	o.watching.Go(func() { o.stalls.run(ctx, o.targets.options.linger) })
	return nil
}

// close may be called more than once.
func (o *output) close() {
	o.stopWatch()
	o.watching.Wait()
}

// prepare encodes a batch and returns the records to produce.
func (o *output) prepare(e *encoder, vals []opaque, times []int64) (*chunk, error) {
	if o.failed != nil {
		return nil, o.failed
	}
	c := o.chunks.get(len(vals))
	o.failed = e.batch(c, o.config, vals, times)
	if o.failed == nil {
		o.failed = o.checkChunk(c, func(i int) (any, int64) { return e.elements.Value(e.at(vals, i)), times[i] })
	}
	if o.failed != nil {
		o.chunks.put(c)
		return nil, o.failed
	}
	return c, nil
}

// explain returns the first failure of a record, if there is one, and otherwise err. If
// err is such a failure, explain decides whether it is fatal and adds the remedy.
func (o *output) explain(err error) error {
	if failure, ok := errors.AsType[*produceError](err); ok && o.failed == nil {
		o.failed = o.diagnose(failure)
	}
	if o.failed != nil {
		return o.failed
	}
	return err
}

func (o *output) diagnose(failure *produceError) error {
	if client.HandshakeRemedy(failure) != "" {
		// The client library fails buffered records at the first refused connection. Only
		// further refusals make that fatal.
		r := o.config.NewRetrier(o.ctx.Context(), "connecting to Kafka")
		defer r.End()
		ctx, cancel := o.config.WithStartTimeout(o.ctx.Context())
		defer cancel()
		if err := r.Try(ctx, o.targets.admin.Ping); client.HandshakeRemedy(err) != "" {
			return fmt.Errorf("kafka sink: %w", o.config.Refused(err))
		}
		return failure
	}
	t := o.targets.known[failure.topic]
	if t == nil {
		return client.MarkFatal(failure) // The record is a marker.
	}
	advice := adviceFor(failure, t)
	if advice == "" {
		return client.MarkFatal(failure)
	}
	current, _, err := o.targets.readLimits(t.name)
	switch {
	case err != nil:
		return errors.Join(failure, err)
	case current != t.reported:
		return fmt.Errorf("%w; the settings of the topic have changed, and the next attempt uses the new settings", failure)
	}
	if o.config.writeAhead {
		return recordError(&failure.record, fmt.Errorf("the brokers refuse it, or a record that was sent with it to topic %s: %w; %s", failure.topic, failure.cause, advice))
	}
	return connector.Fatal(fmt.Errorf("%w; %s", failure, advice))
}

// adviceFor returns the remedy for an error with which the brokers reject the content of a batch.
// It returns "" for other errors.
func adviceFor(err error, t *target) string {
	switch {
	case errors.Is(err, kerr.MessageTooLarge), errors.Is(err, kerr.RecordListTooLarge):
		return fmt.Sprintf("the topic's max.message.bytes or segment.bytes is below the sink's limit of %v; "+
			"raise the topic's setting, allow DescribeConfigs on the topic, or lower kgo.ProducerBatchMaxBytes in kafka.Client", t.limits)
	case errors.Is(err, kerr.InvalidTimestamp):
		return "the topic's message.timestamp.after.max.ms or message.timestamp.before.max.ms refuses a timestamp; " +
			"raise the setting, allow DescribeConfigs on the topic, and compare the clocks of the job and the brokers"
	case errors.Is(err, kerr.InvalidRecord):
		return "a topic with cleanup.policy=compact refuses records without a key, and the broker's log names other causes; " +
			"set a key with kafka.KeyedSink, or allow DescribeConfigs on the topic and use kafka.SkipUnwritable"
	}
	return ""
}
