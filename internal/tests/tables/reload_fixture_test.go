//go:build long

package tables

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// ledgerRow is a row as its topic has it. The programs read one, two or all of its fields.
type ledgerRow struct{ A, B, C int64 }

type (
	ledgerA    struct{ A int64 }
	ledgerAB   struct{ A, B int64 }
	ledgerRows = map[string]ledgerRow
)

func (a ledgerA) whole() ledgerRow   { return ledgerRow{A: a.A} }
func (a ledgerAB) whole() ledgerRow  { return ledgerRow{A: a.A, B: a.B} }
func (a ledgerRow) whole() ledgerRow { return a }

// topicProgram reads a topic into a table.
type topicProgram func(j *stream.Job, topic string, opts ...kafka.SourceOption) table.Table[string, ledgerRow]

func readAs[V interface{ whole() ledgerRow }](j *stream.Job, topic string, opts ...kafka.SourceOption) table.Table[string, ledgerRow] {
	in := table.From(j, "in", kafka.TableSource(topic, codec.String(), codec.JSON[V](), opts...))
	return table.Map(in, func(_ string, v V) ledgerRow { return v.whole() })
}

// ledgerLog is a compacted topic, with the rows that its producer means.
type ledgerLog struct {
	t testing.TB
	// fake is nil for a real broker.
	fake       *kfake.Cluster
	addr, name string
	client     *kgo.Client
	admin      *kadm.Client
	partitions int32
	rows       ledgerRows
	// clock is the timestamp of the last record.
	clock time.Time
}

// forever is a number of milliseconds that no test reaches.
const forever = "86400000"

// newLedgerLog creates the topic on the broker at addr, or on one of its own if addr is "".
func newLedgerLog(t testing.TB, addr string, partitions int32, retention string) *ledgerLog {
	l := &ledgerLog{t: t, addr: addr, name: fmt.Sprint("ledgerRows-", time.Now().UnixNano()), partitions: partitions, rows: ledgerRows{}}
	l.clock = time.Now().Add(-time.Hour)
	settings := map[string]*string{"cleanup.policy": new("compact"), "delete.retention.ms": &retention}
	var err error
	if addr == "" {
		l.fake, err = kfake.NewCluster(kfake.NumBrokers(1))
		expect.NoError(t, err)
		t.Cleanup(l.fake.Close)
		l.addr = l.fake.ListenAddrs()[0]
	} else {
		settings["segment.ms"], settings["min.cleanable.dirty.ratio"], settings["min.compaction.lag.ms"] = new("1000"), new("0"), new(forever)
		settings["segment.index.bytes"] = new("1024")
	}
	l.connect()
	_, err = l.admin.CreateTopic(t.Context(), partitions, 1, settings, l.name)
	expect.NoError(t, err)
	if l.fake == nil {
		l.awaitLastPartition()
	}
	return l
}

func (l *ledgerLog) connect() {
	client, err := kgo.NewClient(kgo.SeedBrokers(l.addr), kgo.DefaultProduceTopic(l.name), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.ProducerLinger(0))
	expect.NoError(l.t, err)
	l.t.Cleanup(client.Close)
	l.client, l.admin = client, kadm.NewClient(client)
}

// onBrokers runs a test on an in-process broker, and on a real one if there is one.
func onBrokers(t *testing.T, test func(t *testing.T, addr string)) {
	t.Run("fake", func(t *testing.T) { test(t, "") })
	if addr := os.Getenv("WEIR_KAFKA"); addr != "" {
		t.Run("real", func(t *testing.T) { test(t, addr) })
	}
}

// record returns the record that sets a row, or deletes it if row is nil.
func (l *ledgerLog) record(partition int32, key string, row *ledgerRow) *kgo.Record {
	l.clock = l.clock.Add(2 * time.Millisecond)
	r := &kgo.Record{Partition: partition, Key: []byte(key), Timestamp: l.clock}
	delete(l.rows, key)
	if row != nil {
		value, err := json.Marshal(row)
		expect.NoError(l.t, err)
		l.rows[key], r.Value = *row, value
	}
	return r
}

func (l *ledgerLog) produce(records ...*kgo.Record) {
	expect.NoError(l.t, l.client.ProduceSync(l.t.Context(), records...).FirstErr())
}

// write sets the rows in [from, to) to a value, or deletes them if that is 0. A key's partition depends on their number.
func (l *ledgerLog) write(from, to int32, n int64) {
	var records []*kgo.Record
	for key := from; key < to; key++ {
		row := &ledgerRow{n, n + 1, n + 2}
		if n == 0 {
			row = nil
		}
		records = append(records, l.record(key%l.partitions, fmt.Sprint(key), row))
	}
	l.produce(records...)
}

func (l *ledgerLog) grow() {
	l.partitions++
	grown, err := l.admin.UpdatePartitions(l.t.Context(), int(l.partitions), l.name)
	expect.NoError(l.t, err)
	expect.NoError(l.t, grown.Error())
	l.awaitLastPartition()
}

// awaitLastPartition writes a record, which a real broker accepts only some time after it has created the partition.
func (l *ledgerLog) awaitLastPartition() {
	l.await("the new partition", func() bool {
		l.client.ForceMetadataRefresh()
		return l.client.ProduceSync(l.t.Context(), l.filler(l.partitions-1)).FirstErr() == nil
	})
}

func (l *ledgerLog) filler(partition int32) *kgo.Record {
	return l.record(partition, fmt.Sprint("filler ", partition), &ledgerRow{1, 1, 1})
}

func (l *ledgerLog) await(what string, condition func() bool) {
	jobtest.Await(l.t.(*testing.T), what, condition)
}

func (l *ledgerLog) set(name, value string) {
	_, err := l.admin.AlterTopicConfigs(l.t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, l.name)
	expect.NoError(l.t, err)
}

// compact compacts the topic. A real broker does that until no tombstone is left.
func (l *ledgerLog) compact() {
	fill := func() (last []*kgo.Record) { // Compaction spares the end of a partition.
		l.clock = l.clock.Add(time.Second) // A real broker then begins a new segment.
		for p := range l.partitions {
			last = append(last, l.filler(p))
		}
		l.produce(last...)
		return last
	}
	if l.fake != nil {
		fill()
		l.fake.Compact()
		return
	}
	l.set("min.compaction.lag.ms", "0")
	l.await("the compaction", func() bool { return !l.hasTombstone(fill()) })
	l.set("min.compaction.lag.ms", forever)
}

// hasTombstone reads each partition up to its last record.
func (l *ledgerLog) hasTombstone(last []*kgo.Record) bool {
	starts := map[int32]kgo.Offset{}
	for p := range l.partitions {
		starts[p] = kgo.NewOffset().AtStart()
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(l.addr), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{l.name: starts}),
		kgo.FetchMaxWait(20*time.Millisecond))
	expect.NoError(l.t, err)
	defer client.Close()
	for len(starts) > 0 {
		fetches := client.PollFetches(l.t.Context())
		expect.NoError(l.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if r.Value == nil {
				return true
			}
			if r.Offset >= last[r.Partition].Offset {
				delete(starts, r.Partition)
			}
		}
	}
	return false
}

// truncate deletes the first record of the first partition, as retention does.
func (l *ledgerLog) truncate() {
	l.set("cleanup.policy", "compact,delete")
	_, err := l.admin.DeleteRecords(l.t.Context(), kadm.OffsetsList{{Topic: l.name, At: 1}}.Offsets())
	expect.NoError(l.t, err)
}

// seenWith returns the rows of a program that reads a number of fields.
func (l *ledgerLog) seenWith(fields int) ledgerRows {
	rows := ledgerRows{}
	for key, a := range l.rows {
		rows[key] = []ledgerRow{{A: a.A}, {A: a.A, B: a.B}, a}[fields-1]
	}
	return rows
}

// ledgerJob is a job on a ledgerLog, in all its runs.
type ledgerJob struct {
	*runner.Handle
	of   *ledgerLog
	dir  string
	view *table.View[string, ledgerRow]
	out  *collect.Sink[table.Upsert[string, ledgerRow]]
	// options are those of the job, and source those of its source.
	options []runner.Option
	source  []kafka.SourceOption

	mu  sync.Mutex
	log strings.Builder
}

func (l *ledgerLog) newJob() *ledgerJob {
	return &ledgerJob{of: l, dir: l.t.TempDir(), out: collect.NewExactlyOnce[table.Upsert[string, ledgerRow]]()}
}

func (j *ledgerJob) Write(line []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.log.Write(line)
}

// logged reports whether any run has logged a text.
func (j *ledgerJob) logged(text string) bool { return strings.Contains(j.logs(), text) }

func (j *ledgerJob) logs() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.log.String()
}

func (j *ledgerJob) start(p topicProgram) {
	t := j.of.t
	j.view = table.NewView[string, ledgerRow]()
	source := append([]kafka.SourceOption{kafka.Brokers(j.of.addr), kafka.DiscoverEvery(50 * time.Millisecond)}, j.source...)
	h, err := runner.Start(context.Background(), "ledgerRows", func(job *stream.Job) {
		rows := p(job, j.of.name, source...)
		table.Serve(rows, "view", j.view)
		table.To(rows, "out", j.out)
	}, slices.Concat([]runner.Option{
		runner.WithParallelism(2), runner.WithLogger(slog.New(slog.NewTextHandler(j, nil))),
		runner.WithOption("execution.checkpointing.dir", j.dir), runner.WithOption("restart-strategy.type", "none"),
	}, j.options)...)
	expect.NoError(t, err)
	j.Handle = h
	t.Cleanup(func() {
		h.Cancel()
		<-h.Done()
	})
}

func (j *ledgerJob) kill() {
	j.Cancel()
	<-j.Done()
}

// failure waits for the job to end, and returns its error.
func (j *ledgerJob) failure() error {
	defer time.AfterFunc(time.Minute, j.Cancel).Stop()
	return j.Wait()
}

func (j *ledgerJob) stop() { expect.NoError(j.of.t, j.Stop(j.of.t.Context())) }

func (j *ledgerJob) sync() {
	j.of.t.Helper()
	ctx, cancel := context.WithTimeout(j.of.t.Context(), time.Minute)
	defer cancel()
	if err := j.view.Sync(ctx); err != nil {
		j.of.t.Fatalf("%v\n%s", err, j.logs())
	}
}

// expectView waits for the job to catch up, and compares its view.
func (j *ledgerJob) expectView(want ledgerRows) {
	t := j.of.t
	t.Helper()
	j.sync()
	rows, err := j.view.Scan(t.Context(), table.Range[string]{Limit: 1000})
	expect.NoError(t, err)
	got := ledgerRows{}
	for _, row := range rows {
		got[row.Key] = row.Value
	}
	if !maps.Equal(got, want) {
		t.Fatalf("the view has\n%v, want\n%v\n%s", got, want, j.logs())
	}
}

// finish is expectView, and then stops the job and compares its destination.
func (j *ledgerJob) finish(want ledgerRows) {
	j.of.t.Helper()
	j.expectView(want)
	j.stop()
	got := ledgerRows{}
	for _, u := range j.out.Values() {
		delete(got, u.Key)
		if u.Value != nil {
			got[u.Key] = *u.Value
		}
	}
	if !maps.Equal(got, want) {
		j.of.t.Fatalf("the destination has\n%v, want\n%v\n%s", got, want, j.logs())
	}
}

// run is start and finish. It returns the number of upserts that the sink has received.
func (j *ledgerJob) run(p topicProgram, want ledgerRows) int {
	j.of.t.Helper()
	before := j.out.Len()
	j.start(p)
	j.finish(want)
	return j.out.Len() - before
}

func (j *ledgerJob) expectNoWarning() {
	j.of.t.Helper()
	if j.logged("level=WARN") {
		j.of.t.Errorf("the job has warned:\n%s", j.logs())
	}
}
