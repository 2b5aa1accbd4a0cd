package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/bench/internal/dist"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// Visit is an input record of the Kafka jobs, and Row is an output record.
type (
	Visit struct {
		Key string `json:"key"`
		TS  int64  `json:"ts"`
		Val int64  `json:"val"`
	}
	Row struct {
		Key string `json:"key"`
		End int64  `json:"end"`
		Sum int64  `json:"sum"`
	}
)

func visitTime(v Visit, _ int64) int64 { return v.TS }
func visitKey(v Visit) string          { return v.Key }
func rowKey(r Row) string              { return r.Key }

const (
	partitions = 4
	disorder   = 2 * time.Second
)

// kafkaFlags are the flags of Kafka jobs.
type kafkaFlags struct {
	servers  string
	rate     int64
	delivery string
	window   time.Duration
}

func (k *kafkaFlags) declare() {
	flag.StringVar(&k.servers, "bootstrap-servers", "localhost:9092", "Kafka jobs: the broker's HOST:PORT")
	flag.Int64Var(&k.rate, "rate", 0, "kafka-copy and kafka-window: measure latency at this many records per second")
	flag.StringVar(&k.delivery, "delivery", "exactly-once", "kafka-copy and kafka-window: exactly-once or at-least-once")
	flag.DurationVar(&k.window, "window", 10*time.Second, "kafka-window: length of windows")
}

// kafkaJob is a job from one topic to another.
type kafkaJob struct {
	flags
	in, out string
	source  []kafka.SourceOption
	sink    []kafka.SinkOption
}

// defaultInterval returns the checkpoint interval of the Kafka jobs. For latency runs the interval
// does not divide common window sizes, because every window would otherwise end at the same
// distance from a checkpoint.
func defaultInterval(rate int64) time.Duration {
	if rate > 0 {
		return 970 * time.Millisecond
	}
	return time.Second
}

func runKafka(ctx context.Context, f flags) (err error) {
	if f.job != "kafka-load" && f.interval == 0 {
		f.interval = defaultInterval(f.kafka.rate)
	}
	if f.kafka.rate > 0 {
		return latency(ctx, f)
	}
	now := strconv.FormatInt(time.Now().UnixMilli(), 10)
	k := newKafkaJob(f, fmt.Sprintf("anchor-in-%d-%d", f.records, f.keys), "weir-out-"+now)
	if f.job == "kafka-load" {
		return load(ctx, f.kafka.servers, k.in, f.records, f.keys)
	}
	if err := checkLoad(ctx, f.kafka.servers, k.in, f.records); err != nil {
		return err
	}
	if hasOutputTopic(f.job) {
		defer func() { err = errors.Join(err, deleteTopic(ctx, f.kafka.servers, k.out)) }()
		if err := createTopic(ctx, f.kafka.servers, k.out); err != nil {
			return err
		}
	}
	r, err := k.throughput(ctx)
	if err != nil {
		return err
	}
	return show(r, k.json)
}

func newKafkaJob(f flags, in, out string) *kafkaJob {
	brokers, hooks := kafka.Brokers(f.kafka.servers), kafka.Client(kgo.WithHooks(f.monitor))
	k := &kafkaJob{flags: f, in: in, out: out, source: []kafka.SourceOption{brokers, hooks}, sink: []kafka.SinkOption{brokers, hooks}}
	if f.kafka.delivery == "exactly-once" {
		k.sink = append(k.sink, kafka.ExactlyOnce(k.out), kafka.TransactionTimeout(10*time.Minute))
	}
	return k
}

// throughput runs the job to the end of the loaded topic.
func (k *kafkaJob) throughput(ctx context.Context) (result, error) {
	k.source = append(k.source, kafka.Until(kafka.Latest()))
	j := stream.NewJob("rate-" + k.job)
	if err := k.build(j); err != nil {
		return result{}, err
	}
	r, _, err := measure(ctx, k.flags, j, k.records)
	return r, err
}

// build defines the job's graph.
func (k *kafkaJob) build(j *stream.Job) error {
	j.Parallelism(k.parallelism)
	var wm []watermark.Strategy[Visit]
	if k.job == "kafka-window" {
		wm = append(wm, watermark.Bounded[Visit](disorder, nil).WithTimestamps(visitTime))
	}
	s := stream.From(j, "in", kafka.Source(k.in, codec.JSON[Visit](), k.source...), wm...)
	switch k.job {
	case "kafka-read":
		discard(s)
	case "kafka-copy":
		k.write(stream.Map(s, func(v Visit) Row { return Row{v.Key, v.TS, v.Val*31 + 7} }))
	case "kafka-window":
		sum := agg.Sum(func(v Visit) int64 { return v.Val })
		k.write(stream.Aggregate(stream.KeyBy(s, visitKey), "sum", window.Tumbling(k.kafka.window), sum,
			func(key string, w window.Span, v int64) Row { return Row{key, w.End, v} }))
	default:
		return fmt.Errorf("unknown job %q", k.job)
	}
	return nil
}

func (k *kafkaJob) write(s stream.Stream[Row]) {
	stream.To(s, "out", kafka.KeyedSink(k.out, kafka.StringKey(rowKey), codec.JSON[Row](), k.sink...))
}

func createTopic(ctx context.Context, servers, topic string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(servers))
	if err != nil {
		return err
	}
	defer cl.Close()
	unlimited := kadm.StringPtr("-1") // keep the records until the topic is deleted
	keep := map[string]*string{"retention.ms": unlimited, "retention.bytes": unlimited}
	_, err = kadm.NewClient(cl).CreateTopic(ctx, partitions, 1, keep, topic)
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", topic, err)
	}
	return nil
}

// deleteTopic deletes the topic of a run, even if ctx is canceled.
func deleteTopic(ctx context.Context, servers, topic string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(servers))
	if err != nil {
		return err
	}
	defer cl.Close()
	_, err = kadm.NewClient(cl).DeleteTopic(ctx, topic)
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return fmt.Errorf("delete topic %s: %w", topic, err)
	}
	return nil
}

// checkLoad fails unless a topic holds n records.
func checkLoad(ctx context.Context, servers, topic string, n int64) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(servers))
	if err != nil {
		return err
	}
	defer cl.Close()
	there, err := recordsIn(ctx, cl, topic)
	return loadError(topic, n, there, err)
}

// loadError returns an error with a remedy if a topic does not hold the expected n records.
func loadError(topic string, n, there int64, err error) error {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("no topic %s: run -job kafka-load with the same -records and -keys", topic)
	case err != nil:
		return fmt.Errorf("count the records of %s: %w", topic, err)
	case there != n:
		return fmt.Errorf("%s holds %d records, not %d: run -job kafka-load with the same -records and -keys", topic, there, n)
	}
	return nil
}

// load fills the topic that the jobs read: the same records, in the same
// partitions, as peers/flink/run.sh kafka-load.
func load(ctx context.Context, servers, topic string, n, keys int64) error {
	if err := createTopic(ctx, servers, topic); err != nil {
		return err
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(servers), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(20*time.Millisecond), kgo.ProducerBatchMaxBytes(256<<10), kgo.MaxBufferedRecords(200_000))
	if err != nil {
		return err
	}
	defer cl.Close()
	switch there, err := recordsIn(ctx, cl, topic); {
	case err != nil:
		return err
	case there == n:
		fmt.Printf("%s is loaded\n", topic)
		return nil
	case there > 0:
		return fmt.Errorf("%s holds %d records, not %d: delete it first", topic, there, n)
	}
	promise, failed := firstFailure()
	for i := int64(0); i < n && ctx.Err() == nil; i++ {
		key := userKey(i, keys)
		cl.Produce(ctx, &kgo.Record{
			Topic: topic, Partition: int32(i % partitions), Key: []byte(key),
			Value: visitJSON(key, 1_700_000_000_000+i/100, i&1023, i),
		}, promise)
	}
	if err := cl.Flush(ctx); err != nil {
		return err
	}
	select {
	case err := <-failed:
		return fmt.Errorf("load %s: %w", topic, err)
	default:
	}
	fmt.Printf("loaded %d into %s\n", n, topic)
	return nil
}

// firstFailure returns a produce callback and a channel that receives the callback's first error.
func firstFailure() (promise func(*kgo.Record, error), failed <-chan error) {
	first := make(chan error, 1)
	return func(_ *kgo.Record, err error) {
		if err != nil {
			select {
			case first <- err:
			default:
			}
		}
	}, first
}

// recordsIn returns the number of records in a topic, excluding deleted records.
func recordsIn(ctx context.Context, cl *kgo.Client, topic string) (int64, error) {
	adm := kadm.NewClient(cl)
	ends, err := sumOffsets(adm.ListEndOffsets(ctx, topic))
	if err != nil {
		return 0, err
	}
	starts, err := sumOffsets(adm.ListStartOffsets(ctx, topic))
	return ends - starts, err
}

func sumOffsets(listed kadm.ListedOffsets, err error) (sum int64, _ error) {
	if err == nil {
		err = listed.Error()
	}
	listed.Each(func(o kadm.ListedOffset) { sum += o.Offset })
	return sum, err
}

// userKey returns the key of record i.
func userKey(i, keys int64) string {
	return "user-" + strconv.FormatUint(dist.Mix64(uint64(i))%uint64(keys), 10)
}

// visitJSON returns a record of about 85 bytes.
func visitJSON(key string, ts, val, i int64) []byte {
	b := make([]byte, 0, 96)
	b = append(b, `{"key":"`...)
	b = append(b, key...)
	b = append(b, `","ts":`...)
	b = strconv.AppendInt(b, ts, 10)
	b = append(b, `,"val":`...)
	b = strconv.AppendInt(b, val, 10)
	b = append(b, `,"url":"/a/quite/ordinary/page/`...)
	b = strconv.AppendInt(b, i%977, 10)
	return append(b, `"}`...)
}
