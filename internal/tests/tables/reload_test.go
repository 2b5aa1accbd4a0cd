//go:build long

package tables

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

const reloading = "reloading the table"

func TestNewestRowWinsInATopicThatHasGrown(t *testing.T) {
	t.Parallel()
	l := newLedgerLog(t, "", 2, forever)
	for n := range int64(50) {
		l.write(0, 300, n+1)
	}
	l.grow()
	l.write(0, 200, 999)
	l.write(200, 300, 0)
	j := l.newJob()
	j.start(readAs[ledgerRow])
	j.expectView(l.rows)
	l.grow()
	l.write(100, 250, 1000)
	j.finish(l.rows)
	j.expectNoWarning()
}

func TestReloadDeletesOnlyTheRowsWhoseTombstonesHaveExpired(t *testing.T) {
	t.Parallel()
	onBrokers(t, func(t *testing.T, addr string) {
		l := newLedgerLog(t, addr, 3, "1")
		l.write(0, 30, 1)
		l.compact()
		j := l.newJob()
		j.out = collect.New[table.Upsert[string, ledgerRow]]() // It would also receive a row that changes and changes back.
		j.run(readAs[ledgerRow], l.rows)
		l.write(0, 10, 0)
		l.compact()
		if n := j.run(readAs[ledgerRow], l.rows); n != 10 || !j.logged(reloading) {
			t.Errorf("the sink has received %d upserts, want 10 deletions after a reload", n)
		}
		j.expectNoWarning()
	})
}

// The old records of moved keys stay in their partitions after the tombstones have expired.
func TestReloadRevivesNoDeletedRow(t *testing.T) {
	t.Parallel()
	l := newLedgerLog(t, "", 1, "1")
	l.write(0, 30, 1)
	l.grow()
	l.write(0, 30, 2)
	j := l.newJob()
	j.start(readAs[ledgerA])
	l.write(0, 10, 0)
	j.finish(l.seenWith(1))
	l.write(10, 20, 0)
	l.compact()
	j.run(readAs[ledgerA], l.seenWith(1))
	j.run(readAs[ledgerRow], l.rows)
}

func TestCompactionAloneCausesNoReload(t *testing.T) {
	t.Parallel()
	l := newLedgerLog(t, "", 1, forever)
	l.clock = time.Now().Add(-48 * time.Hour)
	l.write(0, 30, 1)
	j := l.newJob()
	j.run(readAs[ledgerRow], l.rows)
	l.clock = time.Now()
	l.write(0, 30, 2)
	l.write(0, 20, 3)
	l.write(20, 30, 0)
	l.compact() // The partition now starts after the stored offset.
	j.run(readAs[ledgerRow], l.rows)
	if j.logged(reloading) {
		t.Error("the table was reloaded")
	}
	j.expectNoWarning()
}

func TestLongStopWithoutMissingOffsetsCausesNoReload(t *testing.T) {
	t.Parallel()
	l := newLedgerLog(t, "", 2, "1")
	j := l.newJob()
	for n := range int64(3) {
		l.write(0, 30, n+1)
		l.write(0, 10, 0)
		j.run(readAs[ledgerRow], l.rows)
	}
	if j.logged(reloading) {
		t.Error("the table was reloaded")
	}
}

func TestNewFieldOfAKafkaTableHasItsValues(t *testing.T) {
	t.Parallel()
	l := newLedgerLog(t, "", 2, forever)
	l.write(0, 30, 1)
	l.write(0, 20, 2)
	l.write(0, 5, 0)
	// The filter would delete each row that has lost its B, and the result shows no new field.
	withB := func(j *stream.Job, topic string, opts ...kafka.SourceOption) table.Table[string, ledgerRow] {
		rows := table.Filter(readAs[ledgerAB](j, topic, opts...), func(_ string, a ledgerRow) bool { return a.B != 0 })
		return table.Map(rows, func(_ string, a ledgerRow) ledgerRow { return ledgerRow{A: a.A} })
	}
	j := l.newJob()
	j.out = collect.New[table.Upsert[string, ledgerRow]]()
	j.run(readAs[ledgerA], l.seenWith(1))
	l.write(30, 31, 3)
	if n := j.run(withB, l.seenWith(1)); n != 1 {
		t.Errorf("the sink has received %d upserts, want only the new row", n)
	}
	j.run(readAs[ledgerRow], l.rows)
	j.expectNoWarning()
}

type ledgerWithDefault struct {
	A int64
	B int64 `avro:",default=7"`
}

func (a ledgerWithDefault) whole() ledgerRow { return ledgerRow{A: a.A, B: a.B} }

func TestNewFieldNeedsADefaultIfRetentionHasDeletedRows(t *testing.T) {
	t.Parallel()
	migrated := func(j *stream.Job, topic string, opts ...kafka.SourceOption) table.Table[string, ledgerRow] {
		in := table.From(j, "in", kafka.TableSource(topic, codec.String(), codec.JSON[ledgerAB](), opts...),
			stream.MigrateRecords(func(a ledgerA) (ledgerAB, error) { return ledgerAB{a.A, 7}, nil }))
		return table.Map(in, func(_ string, a ledgerAB) ledgerRow { return a.whole() })
	}
	for _, remedy := range []topicProgram{readAs[ledgerWithDefault], migrated} {
		l := newLedgerLog(t, "", 1, forever)
		l.write(0, 2, 1)
		j := l.newJob()
		j.run(readAs[ledgerA], l.seenWith(1))
		l.truncate()
		j.start(readAs[ledgerAB])
		expect.Error(t, j.failure(), "field B is new", "retention has deleted", "default=", "stream.MigrateRecords")

		l.write(2, 3, 1)
		j.start(withVersion(remedy))
		j.finish(ledgerRows{"0": {A: 1, B: 7}, "1": {A: 1, B: 7}, "2": {A: 1, B: 2}})
	}
}

// withVersion has the effect of another executable, which computes the derived tables again.
func withVersion(p topicProgram) topicProgram {
	return func(j *stream.Job, topic string, opts ...kafka.SourceOption) table.Table[string, ledgerRow] {
		return table.Filter(p(j, topic, opts...), func(string, ledgerRow) bool { return true }, table.Version(2))
	}
}

func TestGapIsRefusedIfRetentionHasDeletedRows(t *testing.T) {
	t.Parallel()
	l := newLedgerLog(t, "", 1, "1")
	l.write(0, 10, 1)
	j := l.newJob()
	j.run(readAs[ledgerRow], l.rows)
	l.truncate()
	l.write(10, 12, 1)
	j.run(readAs[ledgerRow], l.rows) // There is no gap.

	stale := maps.Clone(l.rows)
	l.write(5, 6, 0)
	l.compact()
	l.truncate() // The in-process broker has moved the start back to that of the first batch.
	j.start(readAs[ledgerRow])
	expect.Error(t, j.failure(), "delete.retention.ms", "retention has deleted", "kafka.OnMissingOffset")

	maps.Copy(stale, l.rows)
	j.source = []kafka.SourceOption{kafka.OnMissingOffset(kafka.GoToEarliest)}
	j.run(readAs[ledgerRow], stale)
}

func TestReloadPassesThroughARateLimit(t *testing.T) {
	t.Parallel()
	l := newLedgerLog(t, "", 2, "1")
	limited := func(j *stream.Job, topic string, opts ...kafka.SourceOption) table.Table[string, ledgerRow] {
		source := kafka.TableSource(topic, codec.String(), codec.JSON[ledgerRow](), opts...)
		return table.From(j, "in", ratelimit.Limit(source, ratelimit.PerSecond(1000)))
	}
	l.write(0, 100, 1)
	j := l.newJob()
	j.run(limited, l.rows)
	l.write(0, 10, 0)
	l.compact()
	j.run(limited, l.rows)
}

// anonymous is a source whose table stores no origins, like that of an earlier release.
type anonymous struct {
	*kafka.TopicSource[table.Upsert[string, ledgerA]]
}

func (a anonymous) SplitCodec() codec.Codec[kafka.Split] {
	return struct{ codec.Codec[kafka.Split] }{a.TopicSource.SplitCodec()}
}

func TestReloadRepairsRowsWithoutOrigins(t *testing.T) {
	t.Parallel()
	earlier := func(j *stream.Job, topic string, opts ...kafka.SourceOption) table.Table[string, ledgerRow] {
		in := table.From(j, "in", anonymous{kafka.TableSource(topic, codec.String(), codec.JSON[ledgerA](), opts...)})
		return table.Map(in, func(_ string, a ledgerA) ledgerRow { return a.whole() })
	}
	for fields, later := range map[int]topicProgram{1: readAs[ledgerA], 3: readAs[ledgerRow]} {
		l := newLedgerLog(t, "", 2, "1")
		l.write(0, 30, 1)
		j := l.newJob()
		j.run(earlier, l.seenWith(1))
		l.write(0, 10, 0)
		l.compact()
		j.run(later, l.seenWith(fields))
	}
}

func TestReloadBeginsAgainAfterAFailure(t *testing.T) {
	t.Parallel()
	l := newLedgerLog(t, "", 3, "1")
	l.write(0, 60, 1)
	j := l.newJob()
	j.run(readAs[ledgerA], l.seenWith(1))
	l.write(0, 10, 0)
	l.compact()
	var calls atomic.Int64
	j.options = []runner.Option{runner.WithOption("restart-strategy.type", "fixed-delay"), runner.WithOption("restart-strategy.fixed-delay.delay", "1 ms")}
	j.run(func(j *stream.Job, topic string, opts ...kafka.SourceOption) table.Table[string, ledgerRow] {
		return table.Filter(readAs[ledgerRow](j, topic, opts...), func(string, ledgerRow) bool {
			if calls.Add(1) == 20 {
				panic("a passing fault")
			}
			return true
		})
	}, l.rows)
	if !j.logged("a passing fault") {
		t.Error("the job has not failed")
	}
}

func TestKafkaTableEqualsItsModel(t *testing.T) {
	t.Parallel()
	onBrokers(t, func(t *testing.T, addr string) {
		for seed := range *seeds {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				l := newLedgerLog(t, addr, 2, "1")
				h := ledgerHistory{rng: rand.New(rand.NewPCG(seed, 0)), log: l, job: l.newJob(), fields: 1}
				h.run([]string{"heap", "lsm"}[seed%2])
			})
		}
	})
}

// ledgerHistory is a random life of a topic and its job.
type ledgerHistory struct {
	rng    *rand.Rand
	log    *ledgerLog
	job    *ledgerJob
	fields int
}

const historyKeys = 60

func (h *ledgerHistory) run(backend string) {
	rounds := 12
	if h.log.fake == nil { // Each compaction takes seconds.
		rounds = 6
	}
	programs := []topicProgram{readAs[ledgerA], readAs[ledgerAB], readAs[ledgerRow]}
	for round := range rounds {
		h.change()
		if round > 0 && h.rng.IntN(3) > 0 {
			h.log.compact()
		}
		if h.fields < len(programs) && h.rng.IntN(4) == 0 {
			h.fields++
		}
		h.job.options = []runner.Option{runner.WithParallelism(1 + h.rng.IntN(3)), runner.WithOption("state.backend.type", backend)}
		h.job.start(programs[h.fields-1])
		switch h.rng.IntN(4) {
		case 0: // The checkpoint may precede the reload, or divide it.
			_, err := h.job.Checkpoint(h.log.t.Context())
			expect.NoError(h.log.t, err)
			h.job.kill()
		case 1:
			h.change()
			h.job.expectView(h.log.seenWith(h.fields))
			h.job.kill()
		default:
			h.change()
			h.job.finish(h.log.seenWith(h.fields))
		}
	}
	h.job.run(programs[h.fields-1], h.log.seenWith(h.fields))
}

// change writes random changes, and may first add a partition.
func (h *ledgerHistory) change() {
	l := h.log
	if h.rng.IntN(6) == 0 {
		l.grow()
	}
	var records []*kgo.Record
	for range 40 {
		key := h.rng.Int32N(historyKeys)
		if h.rng.IntN(3) > 0 {
			records = append(records, l.record(key%l.partitions, fmt.Sprint(key), &ledgerRow{h.rng.Int64N(3), h.rng.Int64N(3), h.rng.Int64N(3)}))
			continue
		}
		// If a tombstone expires before the job has seen its key move, the topic still has the old row. The producer
		// must delete that one too.
		for p := range l.partitions {
			records = append(records, l.record(p, fmt.Sprint(key), nil))
		}
	}
	for batch := range slices.Chunk(records, 20) {
		l.produce(batch...)
	}
}

// BenchmarkKafkaReload reports the time of each kind of reload as a multiple of the initial load. Each time
// includes the start of the job and a checkpoint.
func BenchmarkKafkaReload(b *testing.B) {
	const rows, perWrite = 500_000, 10_000
	l := newLedgerLog(b, "", 8, "1")
	for from := int32(0); from < rows; from += perWrite {
		l.write(from, from+perWrite, 1)
	}
	var load, tombstones, field time.Duration
	deleted := int32(0)
	for b.Loop() {
		j := l.newJob()
		timed := func(p topicProgram) time.Duration {
			began := time.Now()
			j.start(p)
			j.sync()
			_, err := j.Checkpoint(b.Context())
			expect.NoError(b, err)
			took := time.Since(began)
			j.stop()
			return took
		}
		load += timed(readAs[ledgerAB])
		l.write(deleted, deleted+8, 0)
		deleted += 8
		l.compact()
		tombstones += timed(readAs[ledgerAB])
		if !j.logged("unread tombstones") {
			b.Fatal("the table was not reloaded")
		}
		field += timed(readAs[ledgerRow])
	}
	b.ReportMetric(load.Seconds()/float64(b.N), "s/load")
	b.ReportMetric(float64(tombstones)/float64(load), "tombstones/load")
	b.ReportMetric(float64(field)/float64(load), "field/load")
}
