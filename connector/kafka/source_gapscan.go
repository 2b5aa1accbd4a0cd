package kafka

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/kafka/internal/fetch"
)

const (
	// quietPeriod is how long a bounded split must deliver no records before it is scanned.
	quietPeriod = 500 * time.Millisecond
	// scanTimeout bounds a round of scans, during which the poller reads nothing else. A scan
	// queues behind the client's own fetch, so the timeout exceeds the longest wait of that fetch.
	scanTimeout = 15 * time.Second
	// strainedScanPause is the time between scans while a slow link or a quota limits the fetches. Most
	// partitions then wait for their turn, and each scan takes bandwidth from them.
	strainedScanPause = 15 * time.Second
	// scanBytes is the maximum number of bytes in the response to a scan.
	scanBytes = 1 << 20
	// smallScanBytes replaces scanBytes for the probe while a slow link or a quota limits the fetches, and until it
	// has found a gap. Under back-pressure every reader scans, and that memory is outside the budget.
	smallScanBytes = 32 << 10
	// scanDecompressed is the number of decompressed bytes at which the scan of a partition ends.
	scanDecompressed = 2 << 20
)

// mayScan reports whether the fetches leave room for another scan after one at the time last.
func mayScan(l *fetch.Limiter, last time.Time) bool {
	return time.Since(last) >= strainedScanPause || !l.Strained()
}

// finishQuietSplits ends the bounded splits that have no deliverable record before their stop
// offset. The client does not report the offsets that it skips: records of aborted transactions,
// and batches that compaction has emptied. So each split that has not advanced since the last round
// is scanned with a separate fetch request.
func (f *poller) finishQuietSplits(ctx context.Context) {
	defer func() { f.lastScan = time.Now() }()
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	for leader, silent := range f.quietByLeader() {
		for len(silent) > 0 && ctx.Err() == nil {
			silent = f.scanGaps(ctx, leader, silent)
		}
	}
}

// quietByLeader returns the bounded, unpaused splits that have not advanced since the last call,
// grouped by partition leader.
func (f *poller) quietByLeader() map[int32][]*activeSplit {
	silent := map[int32][]*activeSplit{}
	for p, r := range f.splits {
		moved := r.Next != r.nextAtScan
		r.nextAtScan = r.Next
		if moved || r.Stop == NoStop || f.isPaused(p) {
			continue
		}
		if leader, _, err := f.client.PartitionLeader(p.topic, p.number); err == nil && leader >= 0 {
			silent[leader] = append(silent[leader], r)
		}
	}
	return silent
}

// scanGaps fetches once from the emptyTo offset of each split. It ends the splits that are empty up
// to their stop offset, and returns the splits that have advanced but need another scan. It ignores
// errors, because the client fetches the same offsets and reports them.
func (f *poller) scanGaps(ctx context.Context, leader int32, silent []*activeSplit) (further []*activeSplit) {
	req := f.config.scanRequest(len(silent))
	names, asked := map[[16]byte]string{}, map[partition]*activeSplit{}
	for _, r := range silent {
		names[r.TopicID], asked[r.partition()] = r.Topic, r
		r.emptyTo = max(r.emptyTo, r.Next)
		topic := scanTopic(r.Split, r.emptyTo)
		topic.Partitions[0].PartitionMaxBytes /= int32(len(silent))
		req.Topics = append(req.Topics, topic)
	}
	answer, err := f.client.Broker(int(leader)).Request(ctx, req)
	if err != nil {
		return nil
	}
	for _, t := range answer.(*kmsg.FetchResponse).Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			r := asked[partition{cmp.Or(t.Topic, names[t.TopicID]), p.Partition}] // A newer response has only the id.
			if r == nil || p.ErrorCode != 0 || !f.skipGap(r, p) {
				continue
			}
			if r.emptyTo < r.Stop {
				further = append(further, r)
				continue
			}
			r.Next = r.Stop
			f.toReport = append(f.toReport, r)
		}
	}
	return further
}

// skipGap advances r.emptyTo past the offsets in a response, and reports whether it has advanced.
// It does not advance if the response has records for the client to deliver.
func (f *poller) skipGap(r *activeSplit, p *kmsg.FetchResponseTopicPartition) bool {
	found, next := f.config.parseFetch(r.Split, r.emptyTo, p)
	hasRecordsToDeliver := len(found.Records) > 0 && found.Records[0].Offset < r.Stop
	if found.Err != nil || next <= r.emptyTo || hasRecordsToDeliver {
		return false
	}
	r.emptyTo = next
	return true
}

// scanRequest returns a fetch request, without topics, for a number of partitions.
func (c *sourceConfig) scanRequest(partitions int) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes = int32(min(partitions, 64) * scanBytes)
	if !c.readUncommitted {
		req.IsolationLevel = 1
	}
	return req
}

// scanTopic returns the part of a fetch request that reads a split from an offset.
func scanTopic(s Split, from int64) kmsg.FetchRequestTopic {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = s.Partition
	p.FetchOffset = from
	p.PartitionMaxBytes = scanBytes
	return kmsg.FetchRequestTopic{Topic: s.Topic, TopicID: s.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}
}

// parseFetch returns the records of a fetch response that the source would emit, and the offset
// after them. It may ignore the end of a response that is large when decompressed.
func (c *sourceConfig) parseFetch(s Split, from int64, p *kmsg.FetchResponseTopicPartition) (kgo.FetchPartition, int64) {
	isolation := kgo.ReadCommitted()
	if c.readUncommitted {
		isolation = kgo.ReadUncommitted()
	}
	fetch.RemoveRepeatedAborts(p)
	found, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
		Offset: from, IsolationLevel: isolation, Topic: s.Topic, Partition: s.Partition,
	}, p, &scanDecompressor{Decompressor: kgo.DefaultDecompressor()}, nil)
	if fetch.IsRefused(found) {
		found.Err = nil
	}
	return found, next
}

// scanDecompressor refuses all batches after the first scanDecompressed bytes.
type scanDecompressor struct {
	kgo.Decompressor
	bytes int
}

func (d *scanDecompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if d.bytes >= scanDecompressed {
		return nil, fetch.ErrNoRoom
	}
	out, err := d.Decompressor.Decompress(src, codec)
	d.bytes += len(out)
	return out, err
}
