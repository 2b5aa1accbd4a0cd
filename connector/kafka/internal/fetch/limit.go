package fetch

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"math"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/internal/jobcontext"
)

// RecordOverhead is the memory of a fetched record without its key, value and headers.
var RecordOverhead = int64(reflect.TypeFor[kgo.Record]().Size()) + 8

const (
	// The default sizes of fetches differ by one byte from the client's, which distinguishes them
	// from sizes that the user has set.
	defaultFetchBytes     = 50<<20 - 1
	defaultPartitionBytes = 1<<20 + 1
	// initialExpansion is assumed until responses have been measured, and minExpansion at all times.
	initialExpansion = 32
	minExpansion     = 2
	// abandonedAfter is the time after its last batch at which a response without records counts as dropped.
	abandonedAfter = time.Second
)

// ErrNoRoom makes the client drop the rest of a partition's response. The client keeps its
// position before the refused batch, and fetches that batch again.
var ErrNoRoom = errors.New("no memory for another record batch")

// IsRefused reports whether a partition's first batch was not decompressed for lack of room.
func IsRefused(p kgo.FetchPartition) bool { return errors.Is(p.Err, ErrNoRoom) }

// partition identifies a partition of a topic.
type partition struct {
	topic  string
	number int32
}

// Limiter bounds the records in the client of one reader.
//
// The client decompresses whole responses, one from each broker, before they are polled. The limiter
// therefore sizes the requests by the memory that earlier responses have needed. If that estimate is
// too low, it refuses to decompress further batches. An empty client accepts a batch of any size.
//
// The client calls the hooks concurrently. They must never wait for a poll, because changes of the
// assignment wait for them.
type Limiter struct {
	budget       *jobcontext.FetchBudget
	client       *kgo.Client
	decompressor kgo.Decompressor
	direct       *Direct
	pace         *pace
	// minBytes and partitionBytes are the client's options FetchMinBytes and FetchMaxPartitionBytes.
	minBytes, partitionBytes int64
	// partitions is the number of the reader's partitions, of which lagging have a backlog.
	partitions, lagging atomic.Int64
	// completed is a partition whose response is known to be complete, or nil.
	completed atomic.Pointer[partition]
	// large is held while a batch is decompressed, unless batches are known to be small.
	large sync.Mutex

	mu sync.Mutex
	// started is true after Start. byPartition is true if only the sizes of partitions may be limited.
	started, byPartition bool
	// total is the size of the responses of all brokers for which the client has memory.
	total int64
	// parsing holds, by broker, the responses that the client has not buffered yet.
	parsing map[int32]response
	// brokers holds when each broker was last asked, and brokerOf where each partition was last read.
	brokers  map[int32]time.Time
	brokerOf map[partition]int32
	// expansion is the memory per fetched byte, and batch the size of a batch. Both follow an
	// increase at once and a decrease slowly.
	expansion float64
	batch     fetchSize
}

// fetchSize is the size of records in a response, and after they are decompressed and parsed.
type fetchSize struct{ wire, memory int64 }

type response struct {
	fetchSize
	lastBatch time.Time
}

// allowance returns the bytes for each of the three places in which a reader has records: in the
// client, polled, and held for paused splits.
func allowance(b *jobcontext.FetchBudget) int64 { return max(1, b.Share()/3) }

// Defaults returns the options that the user may change. They limit the wait of a fetch, because a newly
// assigned partition is not fetched until the fetch in flight has returned.
func Defaults() []kgo.Opt {
	return []kgo.Opt{kgo.FetchMaxWait(500 * time.Millisecond), kgo.FetchMaxBytes(defaultFetchBytes), kgo.FetchMaxPartitionBytes(defaultPartitionBytes)}
}

// Open opens a client whose memory is bounded by budget. The limiter is nil if the user has
// set kgo.FetchMaxBytes: with a fixed size, refused batches would be fetched many times.
func Open(c *client.Config, budget *jobcontext.FetchBudget, opts ...kgo.Opt) (*kgo.Client, *Limiter, error) {
	defaults := Defaults()
	plain, err := c.OpenWith(defaults, opts)
	if err != nil || plain.OptValue(kgo.FetchMaxBytes).(int32) != defaultFetchBytes {
		return plain, nil, err
	}
	l := &Limiter{
		budget: budget, decompressor: plain.OptValue(kgo.WithDecompressor).(kgo.Decompressor),
		minBytes:       int64(plain.OptValue(kgo.FetchMinBytes).(int32)),
		partitionBytes: int64(plain.OptValue(kgo.FetchMaxPartitionBytes).(int32)),
		pace:           newPace(plain.OptValue(kgo.FetchMaxWait).(time.Duration), plain.OptValue(kgo.RequestTimeoutOverhead).(time.Duration)),
		parsing:        map[int32]response{}, brokers: map[int32]time.Time{}, brokerOf: map[partition]int32{}, expansion: initialExpansion,
	}
	order := &fetchOrder{parts: map[partition]fetchHistory{}}
	l.direct = newDirect(plain, l, order)
	plain.Close() // Only a client shows the values of the user's options. It has not connected.
	cl, err := c.OpenWith(append(defaults, order.options()...), append(opts, kgo.WithDecompressor(l), kgo.WithHooks(l)))
	return cl, l, err
}

// Direct returns the client's Direct, which has the same budget. It returns nil if l is nil, or if the
// user's options or hooks need the client's own fetches.
func (l *Limiter) Direct() *Direct {
	if l == nil {
		return nil
	}
	return l.direct
}

// HeldLimit returns how much memory the records of paused splits may take.
func (l *Limiter) HeldLimit() int64 { return allowance(l.budget) }

// A reader decodes 1/batchesPerShare of its share at a time, within these bounds in bytes. It holds about four such
// batches, and a few for each paused split. Decoded records take several times their encoded size.
const batchesPerShare, minBatchBytes, maxBatchBytes = 16, 32 << 10, 256 << 10

// BatchBytes returns the size of the records at which a decoded batch ends. l may be nil.
func (l *Limiter) BatchBytes() int {
	if l == nil {
		return maxBatchBytes
	}
	return int(min(max(l.budget.Share()/batchesPerShare, minBatchBytes), maxBatchBytes))
}

// Strained reports whether a slow link or a quota has recently limited the fetches. l may be nil.
func (l *Limiter) Strained() bool {
	if l == nil {
		return false
	}
	_, strained := l.pace.common(time.Now())
	return strained
}

// SetLagging sets the number of the reader's partitions that have a backlog.
func (l *Limiter) SetLagging(partitions int64) { l.lagging.Store(partitions) }

// OnNewClient implements kgo.HookNewClient.
func (l *Limiter) OnNewClient(cl *kgo.Client) {
	l.client = cl
	l.budget.Join()
}

// Start must precede each assignment of partitions to the client. The first call sizes the first
// requests, which are small because the numbers of readers and brokers are not known yet.
func (l *Limiter) Start(ctx context.Context, c *client.Config, partitions int) error {
	l.partitions.Store(int64(partitions))
	if l.started {
		return nil
	}
	return c.Await(ctx, "identifying the Kafka cluster", func(ctx context.Context) error {
		metadata, err := kadm.NewClient(l.client).BrokerMetadata(ctx)
		if err != nil {
			return err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		// franz-go's broker for tests omits the aborted transactions of the partition at which a
		// response reaches its limit, so their records would be read as committed.
		l.started, l.byPartition = true, metadata.Cluster == "kfake"
		l.requestLocked(min(allowance(l.budget)/initialExpansion, 64<<10))
		return nil
	})
}

// OnClientClosed implements kgo.HookClientClosed.
func (l *Limiter) OnClientClosed(*kgo.Client) { l.budget.Leave() }

// OnBrokerWrite implements kgo.HookBrokerWrite. A new fetch ends the broker's previous response,
// which may have had only aborted records.
func (l *Limiter) OnBrokerWrite(broker kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key != kmsg.Fetch.Int16() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.brokers[broker.NodeID] = time.Now()
	l.completeLocked(broker.NodeID)
}

// OnBrokerRead implements kgo.HookBrokerRead. It also sees the responses to direct fetches.
func (l *Limiter) OnBrokerRead(broker kgo.BrokerMetadata, key int16, bytes int, _, took time.Duration, err error) {
	if key == kmsg.Fetch.Int16() {
		l.pace.read(broker.NodeID, int64(bytes), took, err == nil, time.Now())
		l.applyPace()
	}
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (l *Limiter) OnBrokerThrottle(broker kgo.BrokerMetadata, delay time.Duration, _ bool) {
	l.pace.throttled(broker.NodeID, delay, time.Now())
	l.applyPace()
}

func (l *Limiter) applyPace() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requestLocked(l.total)
}

// Decompress implements kgo.Decompressor.
func (l *Limiter) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if !l.batchesAreSmall() {
		l.large.Lock()
		defer l.large.Unlock()
	}
	if l.used() >= allowance(l.budget) {
		return nil, ErrNoRoom
	}
	out, err := l.decompressor.Decompress(src, codec)
	if err == nil && oversized(cap(out), len(out)) {
		out = bytes.Clone(out)
	}
	return out, err
}

// batchesAreSmall reports whether a batch from each broker may be decompressed at the same time.
func (l *Limiter) batchesAreSmall() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.batch.memory > 0 && l.batch.memory*int64(len(l.brokers)) <= allowance(l.budget)/2
}

// used returns the memory of the records in the client.
func (l *Limiter) used() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.client.BufferedFetchBytes() + l.client.BufferedFetchRecords()*RecordOverhead
	for _, r := range l.parsing {
		if time.Since(r.lastBatch) < abandonedAfter {
			n += r.memory
		}
	}
	return n
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (l *Limiter) OnFetchBatchRead(broker kgo.BrokerMetadata, topic string, number int32, m kgo.FetchBatchMetrics) {
	if m.NumRecords == 0 {
		return // The batch is refused, empty or before the position.
	}
	wire, memory := wireBytes(m), int64(m.UncompressedBytes)+int64(m.NumRecords)*RecordOverhead
	if m.CompressionType != 0 {
		memory += wire
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.parsing[broker.NodeID]
	l.parsing[broker.NodeID] = response{fetchSize{r.wire + wire, r.memory + memory}, time.Now()}
	l.batch = fetchSize{max(l.batch.wire, wire), max(l.batch.memory, memory)}
	l.brokerOf[partition{topic, number}] = broker.NodeID
	l.completed.Store(nil)
}

// wireBytes returns the size of a batch in a response.
func wireBytes(m kgo.FetchBatchMetrics) int64 { return int64(m.CompressedBytes) + headerBytes }

// OnFetchRecordBuffered implements kgo.HookFetchRecordBuffered. The client buffers a response as a
// whole, and then counts its records itself.
func (l *Limiter) OnFetchRecordBuffered(r *kgo.Record) {
	if p := l.completed.Load(); p != nil && p.number == r.Partition && p.topic == r.Topic {
		return
	}
	p := partition{r.Topic, r.Partition}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.completed.Store(&p)
	l.completeLocked(l.brokerOf[p])
}

// completeLocked sizes the next requests by the response of a broker.
func (l *Limiter) completeLocked(broker int32) {
	r, ok := l.parsing[broker]
	if !ok {
		return
	}
	delete(l.parsing, broker)
	newest := l.brokers[broker]
	maps.DeleteFunc(l.brokers, func(_ int32, asked time.Time) bool { return newest.Sub(asked) > 10*time.Minute })
	measured := float64(r.memory) / float64(r.wire)
	l.expansion = max(minExpansion, measured, math.Sqrt(l.expansion*measured))
	// A third of the allowance is left for errors of the estimate.
	l.requestLocked(int64(float64(allowance(l.budget)) * 2 / 3 / l.expansion))
	l.batch = fetchSize{l.batch.wire - l.batch.wire/16, l.batch.memory - l.batch.memory/16}
}

// requestLocked limits later responses to total bytes from all brokers, as far as the user's options allow.
func (l *Limiter) requestLocked(total int64) {
	l.total = total
	paced, _ := l.pace.common(time.Now())
	l.client.UpdateFetchMaxBytes(l.sizes(total, paced, int64(len(l.brokers)), l.lagging.Load(), l.batch.wire))
}

// sizes returns the limits of a request and of each of its partitions, given the size of a batch. Memory
// allows total bytes from all brokers, and time allows paced bytes from each.
func (l *Limiter) sizes(total, paced, brokers, lagging, batch int64) (request, part int32) {
	total = min(total, paced*max(1, brokers))
	perBroker := total / max(1, brokers)
	// Small parts of many partitions keep their event times close. A part has several batches,
	// because the broker fills it up with a truncated batch.
	perPartition := max(total/max(1, lagging), 8*batch)
	if l.byPartition {
		perBroker, perPartition = defaultFetchBytes, total/max(1, l.partitions.Load())
	}
	least := max(1, 2*l.minBytes) // A broker delays a response that is below minBytes.
	perBroker = min(max(perBroker, least), defaultFetchBytes)
	perPartition = min(max(perPartition, least), perBroker, defaultPartitionBytes)
	if l.partitionBytes != defaultPartitionBytes {
		perPartition = l.partitionBytes
	}
	return int32(perBroker), int32(perPartition)
}
