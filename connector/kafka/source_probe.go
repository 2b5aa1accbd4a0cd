package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/fetch"
	"github.com/weirstream/weir/internal/base/backoff"
)

const (
	// probeInterval is the pause between two rounds of the probe.
	probeInterval = 500 * time.Millisecond
	// probeTimeout bounds each request of the probe.
	probeTimeout = 4 * time.Second
	// fetchedEndLasts is the age up to which the end from a fetch replaces a request of the probe. It
	// covers the default wait of that fetch and of the next one.
	fetchedEndLasts = 1500 * time.Millisecond
	// stuckAfter is how long a lagging partition may make no progress before the probe fetches from
	// it to find the cause.
	stuckAfter = 3 * time.Second
)

// probe asks the leaders for the end offsets of a reader's partitions, on a goroutine
// of its own. The client reports neither empty fetches nor fetches that it retries,
// so the probe is what distinguishes a quiet partition from an unreachable one. It
// also keeps the lag current while the reader is back-pressured.
type probe struct {
	config  *sourceConfig
	client  *kgo.Client
	meter   meter
	limiter *fetch.Limiter // may be nil
	// table is nil unless the source reads a table.
	table *tableReader
	// lastScan is when a scan last found that a partition merely waits. It belongs to the goroutine of the probe.
	lastScan time.Time

	// stop is nil until the goroutine runs. Both fields belong to the fetcher.
	stop    context.CancelFunc
	running sync.WaitGroup

	mu         sync.Mutex
	partitions map[partition]*progress
	// queued counts, by split id, the records that are decoded but not emitted.
	queued map[string]queue
	// initialEnds holds the offsets at which the initial load ends.
	initialEnds map[partition]int64
	// fetchErr is a retriable error that a fetch has returned since the last round.
	fetchErr error
}

// queue is the number of queued records of a partition.
type queue struct {
	part    partition
	records int64
}

// progress is the probe's state for one partition.
type progress struct {
	// Split has the position of the fetcher, which last changed at movedAt.
	Split
	id      string
	movedAt time.Time
	// readable is the offset up to which the reader may read, or unknownOffset.
	readable int64
	// end is the high watermark that a request sent at endAt returned. Records of open
	// transactions are below it: a partition that has such records is not quiet. endAt
	// is zero while the leader does not answer.
	end   int64
	endAt time.Time
	// No record from the position up to emptyTo is ever delivered, as with aborted
	// transactions and compacted batches. deliverable is true if a record at emptyTo is.
	emptyTo     int64
	deliverable bool
}

const unknownOffset = -1

func newProbe(c *sourceConfig, cl consumer, m meter) *probe {
	return &probe{config: c, client: cl.Client, limiter: cl.limiter, meter: m, partitions: map[partition]*progress{}, queued: map[string]queue{}, initialEnds: map[partition]int64{}}
}

// watch adds a partition, or resets it after its position has jumped.
func (p *probe) watch(s Split) {
	p.mu.Lock()
	p.partitions[s.partition()] = &progress{Split: s, id: s.SplitID(), movedAt: time.Now(), readable: unknownOffset}
	p.mu.Unlock()
	if p.stop == nil {
		var ctx context.Context
		ctx, p.stop = context.WithCancel(p.meter.Context())
		p.running.Go(func() { p.run(ctx) })
	}
}

func (p *probe) forget(part partition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.partitions, part)
}

func (p *probe) close() {
	if p.stop != nil {
		p.stop()
		p.running.Wait()
	}
}

// update changes the progress of a partition that is watched, and publishes its lag.
func (p *probe) update(part partition, change func(*progress)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if pr := p.partitions[part]; pr != nil {
		change(pr)
		p.publishLocked(pr)
	}
}

func (p *probe) publishLocked(pr *progress) {
	pending := pr.lag()
	if pending != connector.UnknownGauge {
		pending += p.queued[pr.id].records
	}
	p.meter.SetGauge("pendingRecords", pr.id, pending)
}

// enqueued notes that the fetcher has decoded n records. Behind a slow operator they are most of the lag.
func (p *probe) enqueued(part partition, id string, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queued[id] = queue{part, p.queued[id].records + int64(n)}
}

// emitted notes that the reader has passed on n of the queued records.
func (p *probe) emitted(id string, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.queued[id]
	q.records -= int64(n)
	p.queued[id] = q
	if q.records <= 0 {
		delete(p.queued, id)
	}
	if pr := p.partitions[q.part]; pr != nil {
		p.publishLocked(pr)
	}
}

// moved notes that the fetcher has decoded a partition up to next.
func (p *probe) moved(part partition, next int64) {
	p.update(part, func(pr *progress) {
		if next != pr.Next {
			pr.Next = next
			pr.movedAt = time.Now()
			pr.deliverable = false
		}
	})
}

// fetched notes the readable end that a fetch has returned.
func (p *probe) fetched(part partition, readable int64) {
	p.update(part, func(pr *progress) { pr.readable = max(pr.readable, readable) })
}

// fetchFailed notes an error that the client retries.
func (p *probe) fetchFailed(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fetchErr = err
}

// lag is the number of offsets, those of markers included, that are not decoded yet.
func (pr *progress) lag() int64 {
	end := pr.readable
	if end == unknownOffset {
		return connector.UnknownGauge
	}
	if pr.Stop != NoStop {
		end = min(end, pr.Stop)
	}
	return max(0, end-max(pr.Next, pr.emptyTo))
}

// caughtUp implements splitreader.CatchUpReporter for a split at its emitted position.
func (p *probe) caughtUp(s Split) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	pr := p.partitions[s.partition()]
	if pr == nil || s.Next < pr.Next || max(pr.Next, pr.emptyTo) < pr.end {
		return time.Time{}
	}
	return pr.endAt
}

// probeError is a failure with the address of the broker.
type probeError struct {
	address string
	err     error
}

func (p *probe) run(ctx context.Context) {
	retry := connector.NewRetry(ctx, "reading from Kafka")
	for backoff.Sleep(ctx, probeInterval) {
		p.config.WarnIfThrottled(ctx)
		if failure := p.round(ctx); failure != nil {
			retry.Failed(failure.address, failure.err)
		} else {
			retry.Succeeded()
		}
		p.warnIfTransactionDelays(ctx)
	}
}

// round probes every partition once. It returns one of the failures, or nil.
func (p *probe) round(ctx context.Context) *probeError {
	began, all := time.Now(), p.takeFetchedEnds()
	ends, failure := p.listEnds(ctx, all, false)
	var lagging []progress
	for _, pr := range all {
		if end, ok := ends[pr.partition()]; ok && end > pr.Next && !p.config.readUncommitted {
			lagging = append(lagging, pr)
		}
	}
	stable, stableFailure := p.listEnds(ctx, lagging, true)
	for _, before := range all {
		end, ok := ends[before.partition()]
		readable := end
		if ok && end > before.Next && !p.config.readUncommitted {
			readable, ok = stable[before.partition()]
		}
		p.update(before.partition(), func(pr *progress) {
			if ok {
				pr.end = end
				pr.endAt = began
				pr.readable = max(pr.readable, readable)
			} else {
				pr.endAt, pr.readable = time.Time{}, unknownOffset
			}
		})
	}
	if p.table != nil {
		p.table.check(ctx, time.Now())
	}
	p.mu.Lock()
	fetchErr := p.fetchErr
	p.fetchErr = nil
	p.mu.Unlock()
	switch {
	case failure != nil:
		return failure
	case stableFailure != nil:
		return stableFailure
	case fetchErr != nil:
		return &probeError{p.config.Addresses(), fetchErr}
	}
	return p.inspectStuck(ctx)
}

// takeFetchedEnds updates the partitions whose ends recent fetches have shown, and returns the others.
func (p *probe) takeFetchedEnds() (others []progress) {
	for _, before := range p.snapshot() {
		end := p.limiter.Direct().LastEnd(before.Topic, before.Partition)
		if time.Since(end.At) > fetchedEndLasts {
			others = append(others, before)
			continue
		}
		p.update(before.partition(), func(pr *progress) {
			if end.At.After(pr.endAt) {
				pr.end = end.HighWatermark
				pr.endAt = end.At
				pr.readable = max(pr.readable, end.Readable)
			}
		})
	}
	return others
}

func (p *probe) snapshot() []progress {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := make([]progress, 0, len(p.partitions))
	for _, pr := range p.partitions {
		all = append(all, *pr)
	}
	return all
}

// listEnds returns the high watermarks, or the last stable offsets, of the partitions
// whose leaders answer.
func (p *probe) listEnds(ctx context.Context, parts []progress, stable bool) (map[partition]int64, *probeError) {
	if len(parts) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrListOffsetsRequest()
	if stable {
		req.IsolationLevel = 1
	}
	byTopic := map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for _, pr := range parts {
		latest := kmsg.NewListOffsetsRequestTopicPartition()
		latest.Partition, latest.Timestamp = pr.Partition, -1
		byTopic[pr.Topic] = append(byTopic[pr.Topic], latest)
	}
	for topic, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: partitions})
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	ends := make(map[partition]int64, len(parts))
	var failure *probeError
	for _, shard := range p.client.RequestSharded(ctx, req) {
		address := p.config.Addresses()
		if shard.Meta.Host != "" {
			address = net.JoinHostPort(shard.Meta.Host, strconv.Itoa(int(shard.Meta.Port)))
		}
		if shard.Err != nil {
			failure = &probeError{address, p.config.Explain(probeTimeout, shard.Err)}
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, answer := range t.Partitions {
				part := partition{t.Topic, answer.Partition}
				if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
					failure = &probeError{address, fmt.Errorf("%s: %w", part, err)}
				} else {
					ends[part] = answer.Offset
				}
			}
		}
	}
	return ends, failure
}

// errNoProgress describes a batch whose length field is corrupt. Before version 1.22.6, the client mistakes it for a
// batch that the fetch size limit has cut off, and fetches it again forever.
var errNoProgress = errors.New("fetches return no complete batch; the log may be corrupt at this offset")

// inspectStuck fetches from lagging partitions that make no progress. Most of them merely wait for
// their turn, and are not inspected again until they have advanced.
func (p *probe) inspectStuck(ctx context.Context) *probeError {
	if !mayScan(p.limiter, p.lastScan) {
		return nil
	}
	var failure *probeError
	for _, pr := range p.snapshot() {
		if pr.deliverable || pr.lag() <= 0 || time.Since(pr.movedAt) < stuckAfter {
			continue
		}
		from := max(pr.Next, pr.emptyTo)
		emptyTo, deliverable, err := p.scan(ctx, pr.Split, from)
		if err != nil {
			failure = &probeError{p.config.Addresses(), fmt.Errorf("%s at offset %d: %w", pr.partition(), from, err)}
			if p.limiter.Strained() {
				break // Each further scan could delay the report by its timeout.
			}
			continue
		}
		p.update(pr.partition(), func(now *progress) {
			if now.Next == pr.Next {
				now.emptyTo, now.deliverable = emptyTo, deliverable
			}
		})
		if deliverable {
			p.lastScan = time.Now()
			break // Under back-pressure no partition advances; one fetch per round is enough.
		}
	}
	return failure
}

// scan fetches once from an offset. It returns the end of the range that has no records to deliver,
// and whether a deliverable record follows.
func (p *probe) scan(ctx context.Context, s Split, from int64) (emptyTo int64, deliverable bool, err error) {
	leader, _, err := p.client.PartitionLeader(s.Topic, s.Partition)
	if err != nil || leader < 0 {
		return from, false, err
	}
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	req := p.config.scanRequest(1)
	req.Topics = append(req.Topics, scanTopic(s, from))
	if from == s.Next || p.limiter.Strained() {
		req.Topics[0].Partitions[0].PartitionMaxBytes = smallScanBytes
	}
	answer, err := p.client.Broker(int(leader)).Request(ctx, req)
	if err != nil {
		return from, false, p.explainScan(err)
	}
	topics := answer.(*kmsg.FetchResponse).Topics
	if len(topics) == 0 || len(topics[0].Partitions) == 0 {
		return from, false, nil
	}
	part := &topics[0].Partitions[0]
	found, next := p.config.parseFetch(s, from, part)
	switch {
	case len(found.Records) > 0, errors.Is(found.Err, kerr.OffsetOutOfRange):
		return from, true, nil // The fetcher deals with both.
	case found.Err != nil:
		return from, false, found.Err
	case next == from && len(part.RecordBatches) > 0:
		return from, false, errNoProgress
	}
	return next, false, nil
}

// explainScan adds the likely cause to the timeout of a scan, whose leader has just answered a smaller request.
func (p *probe) explainScan(err error) error {
	if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	if quota := p.config.Throttled(scanTimeout); quota != nil {
		return fmt.Errorf("%w; %w", err, quota)
	}
	return fmt.Errorf("%w; if the link is too slow for one record batch, raise kgo.RequestTimeoutOverhead in kafka.Client", err)
}
