//go:build long

package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/storage"
)

type logBatch = writeahead.Batch[*kgo.Record]

// logJob is a minimal engine for a write-ahead sink. It has its own topic and marker topic.
type logJob struct {
	*cluster
	topic, markers string
	key            writeahead.Key
	storage        storage.Blobs
	checkpoint     int64
}

func newLogJob(c *cluster) *logJob {
	topic := c.topic(1)
	return &logJob{
		cluster: c, topic: topic, markers: topic + "-markers", storage: connectortest.NewStorage(),
		key: writeahead.Key{Lineage: fmt.Sprintf("lin%d-%d", time.Now().UnixNano(), topics.Add(1)), Operator: "out"},
	}
}

func (j *logJob) options(opts ...SinkOption) []SinkOption {
	return append([]SinkOption{j.brokers(), quick, MarkerTopic(j.markers)}, opts...)
}

// sink returns a sink whose keys are the first bytes of the values.
func (j *logJob) sink(opts ...SinkOption) *WriteAheadSink[string] {
	return KeyedSink(j.topic, func(v string) []byte { return []byte(v[:1]) }, text{}, j.options(opts...)...).WriteAhead("weir.test")
}

// attempt returns the context of an attempt that follows the last checkpoint.
func (j *logJob) attempt() *connectortest.Context {
	return &connectortest.Context{
		Ctx: j.Context(), JobName: "orders", LineageID: j.key.Lineage, OperatorID: j.key.Operator, AttemptNumber: j.checkpoint + 1,
		Interval: time.Second, Storage: j.storage, FirstCheckpointID: j.checkpoint + 1,
	}
}

// store appends values to the log as one checkpoint. All values have the same event time.
func (j *logJob) store(s *WriteAheadSink[string], eventTime int64, vals ...string) []writeahead.Committable {
	j.Helper()
	w, err := s.NewWriter(j.attempt())
	j.mustWrite(err)
	times := make([]int64, len(vals))
	for i := range times {
		times[i] = eventTime
	}
	j.checkpoint++
	err = errors.Join(w.Write(vals, times), w.Flush(j.Context()))
	committables, failed := w.PreCommit(j.checkpoint)
	j.mustWrite(errors.Join(err, failed, w.Close()))
	return committables
}

func (j *logJob) committer(s *WriteAheadSink[string], ctx *connectortest.Context) connector.Committer[writeahead.Committable] {
	j.Helper()
	c, err := s.NewCommitter(ctx)
	j.mustWrite(err)
	j.Cleanup(func() { j.mustWrite(c.Close()) })
	return c
}

// publish commits in a new attempt.
func (j *logJob) publish(s *WriteAheadSink[string], committables []writeahead.Committable) error {
	j.Helper()
	return j.committer(s, j.attempt()).Commit(j.deadline(), committables)
}

// publisher opens a publisher without the committer, which would repeat failed calls.
func (j *logJob) publisher(s *WriteAheadSink[string]) *publisher {
	j.Helper()
	p, err := openPublisher(j.deadline(), j.attempt(), &s.topics.config)
	j.mustWrite(err)
	j.Cleanup(func() { j.mustWrite(p.Close()) })
	return p.(*publisher)
}

// publishFunc replaces the method Publish of a publisher.
type publishFunc struct {
	*publisher
	publish func(context.Context, *logBatch) error
}

func (p publishFunc) Publish(ctx context.Context, b *logBatch) error {
	return p.publish(ctx, b)
}

func logSinkOf(p writeahead.Publisher[*kgo.Record]) *writeahead.Sink[*kgo.Record] {
	return writeahead.New(logRecordCodec{}, func(context.Context, connector.CommitterContext) (writeahead.Publisher[*kgo.Record], error) {
		return p, nil
	})
}

// publishWith commits in a new attempt, whose first try calls first instead of Publish. It returns
// the error of that try.
func (j *logJob) publishWith(s *WriteAheadSink[string], committables []writeahead.Committable, first func(*publisher, *logBatch) error) (failure error) {
	j.Helper()
	p, tried := j.publisher(s), false
	changed := *s
	changed.log = logSinkOf(publishFunc{p, func(ctx context.Context, b *logBatch) error {
		if tried {
			return p.Publish(ctx, b)
		}
		tried, failure = true, first(p, b)
		return failure
	}})
	j.mustWrite(j.publish(&changed, committables))
	return failure
}

// pausedBeforeCommit returns a try of Publish that calls pause when it has written the records and the marker.
func (j *logJob) pausedBeforeCommit(pause func()) func(*publisher, *logBatch) error {
	return func(p *publisher, b *logBatch) error {
		return p.inSession(j.deadline(), func(s *publishSession) error {
			j.produceAll(s, b)
			pause()
			if err := s.commit(); err != nil {
				return s.addRemedy(err)
			}
			return nil
		})
	}
}

// crashInPublish commits in a new attempt that calls try instead of Publish and then ends. It returns
// the publisher, whose session is as try has left it.
func (j *logJob) crashInPublish(s *WriteAheadSink[string], committables []writeahead.Committable, try func(*publishSession, *logBatch)) *publisher {
	j.Helper()
	p := j.publisher(s)
	ctx, crash := context.WithCancel(j.deadline())
	defer crash()
	crashing := *s
	crashing.log = logSinkOf(publishFunc{j.publisher(s), func(_ context.Context, b *logBatch) error {
		j.wantMarker(p, b.Previous)
		try(p.session, b)
		crash()
		return context.Canceled
	}})
	if err := j.committer(&crashing, j.attempt()).Commit(ctx, committables); !errors.Is(err, context.Canceled) {
		j.Fatalf("got %v, want the crash", err)
	}
	return p
}

// produceAll writes the records and the marker of a batch, and leaves the transaction open.
func (j *logJob) produceAll(s *publishSession, b *logBatch) {
	j.Helper()
	j.mustWrite(errors.Join(s.produceRecords(b.Encoded), s.produceMarker(b.Marker)))
}

// wantPublished checks the committed values of the job's topic once no transaction is open in it.
func (j *logJob) wantPublished(want ...string) {
	j.Helper()
	j.eventually(func() bool { return !j.blocked(j.topic) })
	wantValues(j.T, j.committed(j.topic), want...)
}

// configure changes a setting of the job's topic.
func (j *logJob) configure(key, value string) {
	j.Helper()
	_, err := j.adm.AlterTopicConfigs(j.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, j.topic)
	j.mustWrite(err)
	j.eventually(func() bool { return j.setting(j.topic, key) == value })
}

func (c *cluster) setting(topic, key string) string {
	c.Helper()
	described, err := c.adm.DescribeTopicConfigs(c.Context(), topic)
	c.mustWrite(err)
	for _, setting := range described[0].Configs {
		if setting.Key == key {
			return setting.MaybeValue()
		}
	}
	return ""
}

// markerRecord returns a record of the marker topic.
func (j *logJob) markerRecord(key string, m writeahead.Marker) *kgo.Record {
	j.Helper()
	value, err := encodeMarker(markerValue{Marker: m, Job: "orders"})
	j.mustWrite(err)
	return &kgo.Record{Topic: j.markers, Key: []byte(key), Value: value}
}

// begin writes a record in a transaction of another producer, and returns the function that ends it.
func (j *logJob) begin(r *kgo.Record) (end func(kgo.TransactionEndTry)) {
	j.Helper()
	id := fmt.Sprintf("foreign-%d-%d", time.Now().UnixNano(), topics.Add(1))
	cl, err := kgo.NewClient(kgo.SeedBrokers(j.servers...), kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	j.mustWrite(err)
	j.Cleanup(cl.Close)
	j.mustWrite(errors.Join(cl.BeginTransaction(), cl.ProduceSync(j.deadline(), r).FirstErr()))
	return func(commit kgo.TransactionEndTry) { j.endTransaction(cl, commit) }
}

func (j *logJob) wantMarker(p *publisher, want writeahead.Marker) {
	j.Helper()
	if got, err := p.Marker(j.deadline(), j.key); got != want || err != nil {
		j.Errorf("the marker is %d, want %d: %v", got, want, err)
	}
}
