package kafka

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/internal/base/backoff"
)

// requestOverhead is more than a produce request needs besides its one batch.
const requestOverhead = 1024

// notCreatedYet stands for the number of partitions of a topic that its first record will
// create, as kgo.AllowAutoTopicCreation allows.
const notCreatedYet = math.MaxInt32

// betweenTopicWaits is how long a writer shortens its waits for topics after a full wait was in vain. That takes 5 s,
// so records for 100 missing topics would otherwise hold up all others for 8 minutes.
const betweenTopicWaits = time.Minute

// shortTopicWait outlasts the client's cache of metadata, and the time that a new topic takes to reach all brokers.
const shortTopicWait = 500 * time.Millisecond

// target is a topic that a writer writes to.
type target struct {
	name string
	// missing is not nil if the topic does not exist.
	missing    error
	partitions int32
	// reported are the topic's own limits; limits also reflect the options of the client.
	reported, limits limits
	// checkedIn is the batch in which missing and partitions were read.
	checkedIn int64
	headers   headerBlocks
}

// check returns why the topic can never accept a record, or nil.
func (t *target) check(r *kgo.Record) error {
	switch {
	case t.missing != nil:
		return t.missing
	case r.Partition >= t.partitions:
		return fmt.Errorf("the encoder chose partition %d, but the topic has partitions 0 to %d", r.Partition, t.partitions-1)
	case r.Key == nil && t.limits.compacted:
		return errors.New("it has no key, which the topic's cleanup.policy=compact requires; set a key with kafka.KeyedSink")
	}
	if size := batchSize(r); size > t.limits.maxBytes {
		return fmt.Errorf("it takes %d bytes, but the limit is %v; raise that limit: %w", size, t.limits, kerr.MessageTooLarge)
	}
	return nil
}

// targets looks up and caches the topics of one writer. Only batchBytes may be called
// from another goroutine.
type targets struct {
	ctx     outputContext
	config  *sinkConfig
	options clientOptions
	admin   *kgo.Client
	apis    brokerAPIs
	// batch numbers the batches of the writer.
	batch int64
	// waitedInVain is the end of the last full wait for a topic that stayed missing. waitedIn is the batch of the
	// last such wait of any length.
	waitedInVain time.Time
	waitedIn     int64

	mu    sync.Mutex // Guards the writes to known, and the reads of batchBytes.
	known map[string]*target
}

// batchBytes returns the size of the largest batch that a topic accepts. The client
// library calls it when the first record for the topic is produced.
func (ts *targets) batchBytes(topic string) int32 {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if t := ts.known[topic]; t != nil && t.missing == nil {
		return int32(t.reported.maxBytes)
	}
	return defaultBatchBytes
}

// get returns a topic. If the cached topic is missing or lacks the partition, it asks the
// brokers again, once per batch at most. A missing topic is not an error.
func (ts *targets) get(name string, partition int32) (*target, error) {
	t := ts.known[name]
	if t != nil {
		hasPartition := t.missing == nil && partition < t.partitions
		if hasPartition || t.checkedIn == ts.batch {
			return t, nil
		}
	}
	partitions, missing, err := ts.lookUp(name, t == nil)
	switch {
	case err != nil:
		return nil, fmt.Errorf("kafka sink: topic %s: %w", name, err)
	case missing != nil:
		t = &target{name: name, missing: missing}
	case t == nil || t.missing != nil:
		return ts.add(name, partitions)
	}
	t.partitions, t.checkedIn = partitions, ts.batch
	ts.store(t)
	return t, nil
}

// lookUp is countPartitions. The first lookup of a name waits, because the topic may just have been created. One wait
// serves all records of a batch, and even a short one lets a new topic reach all brokers.
func (ts *targets) lookUp(name string, first bool) (partitions int32, missing, err error) {
	full := first && time.Since(ts.waitedInVain) > betweenTopicWaits
	partitions, missing, err = ts.countPartitions(name, full)
	switch _, absent := errors.AsType[*client.MissingTopicError](missing); {
	case err != nil || !absent:
	case full:
		ts.waitedInVain = time.Now()
		ts.waitedIn = ts.batch
	case first && ts.waitedIn != ts.batch:
		ts.waitedIn = ts.batch
		backoff.Sleep(ts.ctx.Context(), shortTopicWait) // The next call reports the end of the context.
		return ts.countPartitions(name, false)
	}
	return partitions, missing, err
}

func (ts *targets) store(t *target) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.known[t.name] = t
}

// require returns a topic that the options of the sink name. It must exist.
func (ts *targets) require(name string) (*target, error) {
	t, err := ts.get(name, -1)
	if err == nil && t.missing != nil {
		err = connector.Fatal(fmt.Errorf("kafka sink: %w", t.missing))
	}
	return t, err
}

// add reads the limits of an existing topic and caches the topic.
func (ts *targets) add(name string, partitions int32) (*target, error) {
	reported := parseLimits(nil, ts.apis.isKafka4())
	var unreadable, err error
	if partitions != notCreatedYet {
		if reported, unreadable, err = ts.readLimits(name); err != nil {
			return nil, err
		}
	}
	// All subtasks look up the sink's own topic, so one warning is enough.
	if unreadable != nil && (name != ts.config.topic || ts.ctx.Subtask() == 0) {
		ts.ctx.Logger().Warn("the sink cannot read the settings of a topic and assumes Kafka's defaults; allow DescribeConfigs on the topic",
			"topic", name, "max.message.bytes", reported.maxBytes, "error", unreadable)
	}
	t := &target{name: name, partitions: partitions, reported: reported, limits: reported, checkedIn: ts.batch}
	ts.store(t)
	if n := int(ts.options.batchBytes(name)); n != reported.maxBytes {
		t.limits.maxBytes, t.limits.sizeSetting = n, "kgo.ProducerBatchMaxBytes in kafka.Client, which replaces the topic's max.message.bytes"
	}
	if n := ts.options.requestBytes - min(requestOverhead, ts.options.requestBytes/2); n < t.limits.maxBytes {
		t.limits.maxBytes, t.limits.sizeSetting = n, "kgo.BrokerMaxWriteBytes in kafka.Client"
	}
	return t, nil
}

// countPartitions returns the number of partitions of a topic, or why the topic is missing.
func (ts *targets) countPartitions(name string, wait bool) (partitions int32, missing, err error) {
	err = ts.config.Await(ts.ctx.Context(), "looking up a Kafka topic", func(ctx context.Context) error {
		listed, err := kadm.NewClient(ts.admin).ListTopics(ctx, name)
		if err != nil {
			return err
		}
		t, ok := listed[name]
		unknown := !ok || errors.Is(t.Err, kerr.UnknownTopicOrPartition)
		partitions, missing = int32(len(t.Partitions)), nil
		switch {
		case unknown && ts.options.createsTopics && name != ts.config.topic:
			partitions = notCreatedYet
			return nil
		case unknown:
			missing = ts.config.MissingTopics(name)
			if wait {
				return missing
			}
			return nil
		case errors.Is(t.Err, kerr.InvalidTopicException):
			missing = fmt.Errorf("%q is not a valid topic name: %w", name, t.Err)
			return nil
		}
		return t.Err
	})
	if missing != nil && errors.Is(err, missing) {
		err = nil
	}
	return partitions, missing, err
}

// readLimits returns the limits of a topic. If the brokers do not reveal them, it returns
// the defaults and the reason. The error is a failure to reach the brokers.
func (ts *targets) readLimits(name string) (l limits, unreadable, err error) {
	settings := map[string]string{}
	err = ts.config.Await(ts.ctx.Context(), "reading the settings of a Kafka topic", func(ctx context.Context) error {
		if !ts.apis.supports(kmsg.DescribeConfigs) {
			unreadable = errors.New("the broker does not support DescribeConfigs")
			return nil
		}
		described, err := kadm.NewClient(ts.admin).DescribeTopicConfigs(ctx, name)
		if client.IsPermanent(err) && client.HandshakeRemedy(err) == "" {
			unreadable = err // The brokers deny the request, not the connection.
			return nil
		}
		if err != nil {
			return err
		}
		config, err := described.On(name, nil)
		if kerr.IsRetriable(config.Err) {
			return config.Err // This broker may not know a new topic yet.
		}
		unreadable = errors.Join(err, config.Err)
		for _, setting := range config.Configs {
			settings[setting.Key] = setting.MaybeValue()
		}
		inheritRetention(settings, config.Configs)
		return nil
	})
	if err != nil {
		return l, nil, fmt.Errorf("kafka sink: settings of topic %s: %w", name, err)
	}
	return parseLimits(settings, ts.apis.isKafka4()), unreadable, nil
}

// topicSettings returns the settings of a topic by name. It does not retry.
func topicSettings(ctx context.Context, adm *kadm.Client, name string) (map[string]string, error) {
	described, err := adm.DescribeTopicConfigs(ctx, name)
	if err != nil {
		return nil, err
	}
	topic, err := described.On(name, nil)
	settings := map[string]string{}
	for _, c := range topic.Configs {
		settings[c.Key] = c.MaybeValue()
	}
	return settings, errors.Join(err, topic.Err)
}
