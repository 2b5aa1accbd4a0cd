//go:build long

package registry

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// payment is the job's input record. The topic holds two versions of its schema.
type payment struct {
	Order    string `avro:"order,alias=id"`
	Amount   int64  `avro:"amount"`
	Currency string `avro:"currency,default=EUR"`
}

const (
	firstPayment  = `{"type":"record","name":"com.example.Payment","fields":[{"name":"id","type":"string"},{"name":"amount","type":"int"}]}`
	secondPayment = `{"type":"record","name":"com.example.Payment","fields":[
		{"name":"order","type":"string","aliases":["id"]},{"name":"amount","type":"long"},
		{"name":"currency","type":"string","default":"EUR"},{"name":"note","type":["null","string"],"default":null}]}`
)

// broker is a cluster with a topic to read and one to write.
type broker struct {
	*testing.T
	servers []string
	client  *kgo.Client
}

func newBroker(t *testing.T) *broker {
	t.Helper()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "in", "out"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return &broker{t, fake.ListenAddrs(), client}
}

func (b *broker) put(value []byte) {
	b.Helper()
	if err := b.client.ProduceSync(b.Context(), &kgo.Record{Topic: "in", Value: value}).FirstErr(); err != nil {
		b.Fatal(err)
	}
}

// fill writes half of the payments with each of the two schema ids, and returns them as the job
// should read them.
func (b *broker) fill(n, first, second int) (want []payment) {
	b.Helper()
	for i := range n {
		p := payment{fmt.Sprintf("%03d", i), int64(i), "EUR"}
		if i < n/2 {
			b.put(record(b.T, first, firstPayment, map[string]any{"id": p.Order, "amount": int32(i)}))
		} else {
			p.Currency = "CHF"
			b.put(record(b.T, second, secondPayment, map[string]any{"order": p.Order, "amount": p.Amount, "currency": "CHF", "note": "x"}))
		}
		want = append(want, p)
	}
	return want
}

// written returns n payments from the output topic, which must all have the given schema id.
func (b *broker) written(ctx context.Context, n int, schema *avro.Schema, id int) (got []payment) {
	b.Helper()
	for len(got) < n && ctx.Err() == nil {
		b.client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			var p payment
			if !slices.Equal(r.Value[:headerSize], prefix(id)) {
				b.Errorf("%x does not begin with %x", r.Value, prefix(id))
			} else if _, err := schema.Decode(r.Value[headerSize:], &p); err != nil {
				b.Error(err)
			}
			got = append(got, p)
		})
	}
	slices.SortFunc(got, func(a, b payment) int { return strings.Compare(a.Order, b.Order) })
	return got
}

// copyJob runs a job that copies payments exactly once.
func (b *broker) copyJob(ctx context.Context, r *Registry, restart checkpoint.Restart, opts ...kafka.SourceOption) error {
	b.Helper()
	return b.newJob(r, restart, opts...).Run(ctx)
}

func (b *broker) newJob(r *Registry, restart checkpoint.Restart, opts ...kafka.SourceOption) *local.Job {
	b.Helper()
	values := newAvro[payment](b.T, r, Subject("out-value"))
	to := kafka.Brokers(b.servers...)
	return jobtest.Job(b.T, local.Options{
		Parallelism: 2,
		Checkpoint:  checkpoint.Options{Dir: "memory:", Interval: 10 * time.Millisecond},
		Restart:     restart,
	}, func(j *stream.Job) {
		in := stream.From(j, "in", kafka.Source("in", values, append(opts, to, kafka.Until(kafka.Latest()))...))
		stream.To(in, "out", kafka.Sink("out", values, to, kafka.ExactlyOnce("copy")))
	})
}

func seeded(t *testing.T) *server {
	s := newServer(t)
	s.SeedSchema("in-value", 1, 1, sr.Schema{Schema: firstPayment})
	s.SeedSchema("in-value", 2, 2, sr.Schema{Schema: secondPayment})
	return s
}

func limit(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// The schema changes in the middle of the topic, and the registry is unavailable when the job
// starts and again when it first writes. The job continues when the registry is back, and skips
// only records that are not in the registry's wire format.
func TestJobFromAvroToAvro(t *testing.T) {
	const n = 200
	b, s, ctx := newBroker(t), seeded(t), limit(t)
	b.put([]byte(`{"order":"json"}`))
	want := b.fill(n, 1, 2)
	var reads, writes atomic.Int64
	s.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		asked := &reads
		if r.Method == http.MethodPost {
			asked = &writes
		}
		if asked.Add(1) <= 3 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		}
		return false
	})
	restart := checkpoint.FixedDelay{Attempts: 100, Delay: time.Millisecond}
	if err := b.copyJob(ctx, s.client(), restart, kafka.SkipUndecodable()); err != nil {
		t.Fatal(err)
	}
	kept, ok := s.GetSchema("out-value", 1)
	if !ok || s.SubjectExists("in-value") == false {
		t.Fatal("the schema was not registered")
	}
	got := b.written(ctx, n, avro.MustParse(kept.Schema.Schema), kept.ID)
	if !slices.Equal(got, want) {
		t.Errorf("%d payments, want %d, each once: %v", len(got), n, got)
	}
	if reads.Load() <= 3 || writes.Load() != 4 {
		t.Errorf("asked %d times for schemas, %d times to register", reads.Load(), writes.Load())
	}
}

func TestJobFailsAtUnknownID(t *testing.T) {
	b, s := newBroker(t), seeded(t)
	b.put(record(t, 9, firstPayment, map[string]any{"id": "a", "amount": int32(1)}))
	err := b.copyJob(limit(t), s.client(), checkpoint.None{})
	expect.Error(t, err, "cannot decode record in[", "at offset 0", "get schema 9", "kafka.SkipUndecodable")
}

// A refused registry login is fatal, because a restart would not help.
func TestJobEndsAtRefusedLogin(t *testing.T) {
	b, s := newBroker(t), seeded(t)
	b.fill(1, 1, 2)
	s.answer(http.StatusUnauthorized)
	restart := checkpoint.FixedDelay{Attempts: 1 << 30, Delay: time.Millisecond}
	err := b.copyJob(limit(t), s.client(), restart, kafka.SkipUndecodable())
	expect.Error(t, err, "kafka source: decode in[", "401 Unauthorized", "check sr.BasicAuth")
}

// The events pass between processes and through state. The unknown type is skipped without an option of the source.
func TestJobCopiesSeveralTypes(t *testing.T) {
	b, s, ctx := newBroker(t), newServer(t), limit(t)
	s.SeedSchema("frozen", 1, 1, sr.Schema{Schema: frozenSchema})
	for n := range int64(3) {
		b.put(record(t, 1, frozenSchema, Deposited{"k", n}))
	}
	want := s.roundTripEvents(AvroOneOf[accountEvent], RecordNameStrategy())
	for _, value := range slices.Concat(want, want) {
		b.put(value)
	}
	events, err := AvroOneOf[accountEvent](s.client(), RecordNameStrategy(), SkipUnknownTypes())
	expect.NoError(t, err)
	var log strings.Builder
	metrics := prometheus.NewRegistry()
	expect.NoError(t, runner.Run(ctx, "copy", func(j *stream.Job) {
		in := stream.From(j, "in", kafka.Source("in", events, kafka.Brokers(b.servers...), kafka.Until(kafka.Latest())))
		byType := stream.KeyBy(in, func(e accountEvent) string { return fmt.Sprint(e.Deposited, e.Withdrawn) })
		stored := stream.Reduce(byType, "first", func(first, _ accountEvent) accountEvent { return first })
		stream.To(stored, "out", kafka.Sink("out", events, kafka.Brokers(b.servers...)))
	}, runner.WithOption("pipeline.check-wire", "true"), runner.WithRegisterer(metrics),
		runner.WithLogger(slog.New(slog.NewTextHandler(&log, nil)))))
	counts := map[string]int{}
	for n := 0; n < 2*len(want) && ctx.Err() == nil; {
		for _, r := range b.client.PollFetches(ctx).Records() {
			counts[string(r.Value)]++
			n++
		}
	}
	for _, value := range want {
		if counts[string(value)] != 2 {
			t.Errorf("%q was written %d times, want twice", value, counts[string(value)])
		}
	}
	if strings.Count(log.String(), "bank.Frozen") != 1 || strings.Contains(log.String(), "records were skipped") {
		t.Errorf("want the skipped type once in the log, and no other warning about it:\n%s", &log)
	}
	families, err := metrics.Gather()
	expect.NoError(t, err)
	sums := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			sums[family.GetName()] += m.GetCounter().GetValue()
		}
	}
	for name, want := range map[string]float64{"weir_dropped_records_total": 3, "weir_unexpected_skips_total": 0} {
		if got, ok := sums[name]; !ok || got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
}

// Each run has a new codec, as a new process would.
func TestRestartKeepsTheTypeOfASource(t *testing.T) {
	b, s, dir := newBroker(t), newServer(t), t.TempDir()
	records := s.roundTripEvents(AvroOneOf[accountEvent], RecordNameStrategy())
	var read atomic.Int64
	run := func(parallelism int, opts ...Option) error {
		values := newAvro[movement](t, s.client(), opts...)
		return runner.Run(limit(t), "deposits", func(j *stream.Job) {
			in := stream.From(j, "in", kafka.Source("in", values, kafka.Brokers(b.servers...), kafka.SkipUndecodable()))
			stream.Print(stream.FlatMap(in, func(m movement, _ func(string)) { read.Add(m.N) }), "out")
		}, runner.WithParallelism(parallelism), runner.WithLogger(slog.New(slog.DiscardHandler)),
			runner.WithOption("execution.until-caught-up", "true"), runner.WithOption("execution.checkpointing.dir", dir))
	}
	b.put(records[0])
	expect.NoError(t, run(2))
	expect.NoError(t, run(1)) // A run without records passes the name on.
	b.put(records[1])
	expect.Error(t, run(2), "Withdrawn", "Deposited", "registry.AvroOneOf")
	if read.Load() != 100 {
		t.Errorf("the job has read the amount %d, want only the deposit", read.Load())
	}
	expect.NoError(t, run(2, AcceptRecords("Deposited", "Withdrawn")))
	if read.Load() != 107 {
		t.Errorf("the job has read the amount %d, want both records", read.Load())
	}
}
