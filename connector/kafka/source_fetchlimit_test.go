//go:build long

package kafka

import (
	"cmp"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/kafka/internal/fetch"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/jobcontext"
)

// fill writes n records with one value to each partition, in batches of about batch bytes.
func (c *cluster) fill(topic string, partitions int32, n int, value []byte, batch int32, codec kgo.CompressionCodec) {
	c.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.servers...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(batch))
	if err != nil {
		c.Fatal(err)
	}
	defer cl.Close()
	var records []*kgo.Record
	for p := range partitions {
		for range n {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: value})
		}
	}
	if err := cl.ProduceSync(c.deadline(), records...).FirstErr(); err != nil {
		c.Fatal(err)
	}
}

// limited is a fetcher with a budget. It checks that each offset arrives once and in order.
type limited struct {
	*cluster
	*fetcher
	ids  []string
	next map[string]int64
	// total counts the records that were read, and peak is the most bytes that waited for decoding.
	total, peak int64
}

func newLimited(c *cluster, budget int64, topics ...string) *limited {
	c.Helper()
	return newLimitedWith(c, budget, Client(), topics...)
}

func newLimitedWith(c *cluster, budget int64, option SourceOption, topics ...string) *limited {
	c.Helper()
	src := SourceFunc(topics[0], func(r *Record, emit func(int64, int64)) error { emit(r.Offset, 0); return nil }, c.brokers(), option)
	cl, limiter, err := fetch.Open(&src.config.Config, jobcontext.NewFetchBudget(budget, 0), append(src.config.consumerOptions(), fetch.Pools(true))...)
	if err != nil {
		c.Fatal(err)
	}
	l := &limited{cluster: c, next: map[string]int64{}}
	l.fetcher = newFetcher(&src.config, consumer{cl, c.Context(), limiter}, src.decode(nil), &connectortest.Context{}, slog.New(slog.DiscardHandler))
	c.Cleanup(func() { l.Close() })
	listed, err := l.checker.adm.ListTopics(c.deadline(), topics...)
	if err != nil {
		c.Fatal(err)
	}
	for _, topic := range topics {
		for p := range listed[topic].Partitions {
			s := Split{Topic: topic, TopicID: listed[topic].ID, Partition: p, Stop: NoStop}
			l.ids = append(l.ids, s.SplitID())
			if err := l.HandleSplits([]Split{s}); err != nil {
				c.Fatal(err)
			}
		}
	}
	return l
}

// step reads one batch, and returns its split.
func (l *limited) step() string {
	l.Helper()
	var b splitreader.Batch[int64]
	if err := l.Fetch(l.deadline(), eraseBatch(&b)); err != nil {
		l.Fatalf("at %v: %v", l.next, err)
	}
	for _, offset := range b.Vals {
		if offset != l.next[b.Split] {
			l.Fatalf("%s: offset %d, want %d", b.Split, offset, l.next[b.Split])
		}
		l.next[b.Split]++
		l.total++
	}
	waiting := l.poller.client.BufferedFetchBytes()
	for _, u := range l.undecoded {
		if u.batches != nil {
			waiting += u.batches.Bytes()
		}
		for _, rec := range u.records {
			waiting += payloadBytes(rec)
		}
	}
	for _, r := range l.poller.splits {
		waiting += r.heldBytes
	}
	l.peak = max(l.peak, waiting)
	return b.Split
}

func (l *limited) finishWithin(records, bytes int64) {
	l.Helper()
	for l.total < records {
		l.step()
	}
	l.Logf("at most %d bytes waited for decoding", l.peak)
	if l.peak > bytes {
		l.Errorf("want at most %d bytes", bytes)
	}
}

func fakeAndReal(t *testing.T, test func(*cluster)) {
	parallel(t)
	t.Run("fake", func(t *testing.T) { test(newCluster(t)) })
	t.Run("fake with limited responses", func(t *testing.T) { test(newCluster(t, kfake.ClusterID("other"))) })
	t.Run("fake by the client", func(t *testing.T) { test(newCluster(t, kfake.ClusterID("other")).fetchByClient()) })
	t.Run("real", func(t *testing.T) { test(realCluster(t)) })
}

func TestBudgetHoldsWhenTheCompressionRatioJumps(t *testing.T) {
	fakeAndReal(t, func(c *cluster) {
		topic, value := c.topic(8), make([]byte, 8<<10)
		c.fill(topic, 8, 50, value, 32<<10, kgo.NoCompression())
		c.fill(topic, 8, 500, value, 128<<10, kgo.ZstdCompression())
		newLimited(c, 3<<20, topic).finishWithin(8*550, 3<<20)
	})
}

func TestAbortedRecordsStayHiddenWithSmallFetches(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		topic := c.topic(1)
		aborted := c.open(topic, 0, slices.Repeat([]string{string(make([]byte, 100<<10))}, 30)...)
		c.put(topic, 0, "after the aborted records")
		c.abort(aborted)
		l := newLimited(c, 512<<10, topic)
		l.next[l.ids[0]] = 30
		l.finishWithin(1, 512<<10)
	})
}

func TestBatchesAboveTheBudgetPassFromEveryBroker(t *testing.T) {
	const brokers, size = 12, 512 << 10
	bothFetches(t, func(c *cluster) {
		topic := c.topic(brokers)
		for p := range int32(brokers) {
			c.move(topic, p, p)
		}
		c.fill(topic, brokers, 4, make([]byte, size), size+1024, kgo.ZstdCompression())
		newLimited(c, 1, topic).finishWithin(brokers*4, (brokers-4)*size)
	}, kfake.NumBrokers(brokers))
}

func TestPartitionsAdvanceTogetherWithSmallFetches(t *testing.T) {
	fakeAndReal(t, func(c *cluster) {
		small := c.topic(7)
		large := c.topic(2)
		value := make([]byte, 1<<10)
		// The last partition of each topic stays empty, and the large batches exceed every fetch.
		c.fill(small, 6, 1000, value, 8<<10, kgo.NoCompression())
		c.fill(large, 1, 1000, value, 64<<10, kgo.NoCompression())
		l := newLimited(c, 256<<10, small, large)
		for l.next[l.step()] < 1000 {
			continue
		}
		for _, n := range l.next {
			if len(l.next) != 7 || n < 200 {
				c.Fatalf("the positions are %v when the first partition ends", l.next)
			}
		}
		l.finishWithin(7000, 256<<10)
	})
}

func TestPausedSplitsStayWithinTheBudgetAndLoseNothing(t *testing.T) {
	fakeAndReal(t, func(c *cluster) {
		const partitions, n = 8, 100
		topic := c.topic(partitions)
		c.fill(topic, partitions, n, make([]byte, 16<<10), 900<<10, kgo.ZstdCompression())
		l := newLimited(c, 3<<20, topic)
		var paused []string
		for range partitions {
			id := l.step()
			if slices.Contains(paused, id) {
				c.Fatalf("the paused split %s was decoded", id)
			}
			paused = append(paused, id)
			l.PauseSplits([]string{id}, nil)
		}
		l.PauseSplits(nil, paused)
		l.finishWithin(partitions*n, 4<<20) // Each allowance may be exceeded by a batch.
	})
}

// As with watermark alignment, only the split that is furthest behind is certain to run.
func TestRandomPausesLoseNothing(t *testing.T) {
	fakeAndReal(t, func(c *cluster) {
		const partitions, n = 4, 100
		topic, random := c.topic(partitions), rand.New(rand.NewPCG(1, 2))
		c.fill(topic, partitions, 2*n, make([]byte, 32<<10), 900<<10, kgo.ZstdCompression())
		l := newLimited(c, 3<<20, topic)
		for l.total < partitions*n {
			slices.SortFunc(l.ids, func(a, b string) int { return cmp.Compare(l.next[a], l.next[b]) })
			running := 1 + random.IntN(2)
			l.PauseSplits(l.ids[running:], l.ids[:running])
			l.step()
		}
	})
}

func TestReadersOfAllSourcesShareTheBudget(t *testing.T) {
	parallel(t)
	c, budget := newCluster(t), jobcontext.NewFetchBudget(0, 16*600)
	ctx := &connectortest.Context{Ctx: jobcontext.With(t.Context(), func(v *jobcontext.Values) { v.Kafka = &jobcontext.Kafka{Fetches: budget} })}
	a, b := Source(c.topic(1), text{}, c.brokers()), Source(c.topic(1), text{}, c.brokers(), IgnoreJobConfig())
	for i, src := range []*TopicSource[string]{a, a, b} {
		r, err := connectortest.StartSource(src, 1, nil, ctx)
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if got := budget.Share(); got != int64(600/(i+1)) {
				t.Errorf("each of %d readers has %d of 600 bytes", i+1, got)
			}
			r.Close()
		}()
	}
}

type countingDecompressor struct{ calls atomic.Int64 }

func (d *countingDecompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	d.calls.Add(1)
	return kgo.DefaultDecompressor().Decompress(src, codec)
}

func TestFetchOptionsOfTheUserApply(t *testing.T) {
	parallel(t)
	for name, test := range map[string]struct {
		option kgo.Opt
		holds  func(*kmsg.FetchRequest) bool
	}{
		"FetchMaxBytes":          {kgo.FetchMaxBytes(50 << 20), func(r *kmsg.FetchRequest) bool { return r.MaxBytes == 50<<20 }},
		"FetchMaxPartitionBytes": {kgo.FetchMaxPartitionBytes(3 << 20), func(r *kmsg.FetchRequest) bool { return r.Topics[0].Partitions[0].PartitionMaxBytes == 3<<20 }},
		"FetchMinBytes":          {kgo.FetchMinBytes(200 << 10), func(r *kmsg.FetchRequest) bool { return r.MinBytes == 200<<10 && r.MaxBytes > r.MinBytes }},
	} {
		c, decompressor := newCluster(t), &countingDecompressor{}
		topic := c.topic(1)
		c.fill(topic, 1, 10, make([]byte, 1<<10), 4<<10, kgo.SnappyCompression())
		c.fake.ControlKey(kmsg.Fetch.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			if r := req.(*kmsg.FetchRequest); r.MaxWaitMillis == 20 && len(r.Topics) > 0 && !test.holds(r) {
				t.Errorf("%s: the request is %+v", name, r)
			}
			return nil, nil, false
		})
		options := Client(test.option, kgo.WithDecompressor(decompressor), kgo.FetchMaxWait(20*time.Millisecond))
		if got := c.read(Source(topic, text{}, c.brokers(), Until(Latest()), options), 1); len(got) != 10 || decompressor.calls.Load() == 0 {
			t.Errorf("%s: %d of 10 records, and %d calls of the decompressor", name, len(got), decompressor.calls.Load())
		}
	}
}
