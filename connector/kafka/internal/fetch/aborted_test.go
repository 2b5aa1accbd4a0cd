package fetch

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// someTransactions returns a log with one batch per offset, its aborted transactions by the offset of
// their marker, and the offsets that a client with control records must deliver.
func someTransactions(r *rand.Rand) (log [][]byte, aborted map[int64]kmsg.FetchResponseTopicPartitionAbortedTransaction, want []int64) {
	aborted = map[int64]kmsg.FetchResponseTopicPartitionAbortedTransaction{}
	open := map[int64][]int64{}
	for len(log) < 40 || len(open) > 0 {
		offset, producer := int64(len(log)), r.Int64N(3)
		b, record := kmsg.RecordBatch{FirstOffset: offset, ProducerID: producer, Attributes: transactionalBit}, kmsg.Record{Key: make([]byte, 4)}
		if len(open[producer]) == 0 || r.IntN(3) == 0 {
			open[producer] = append(open[producer], offset)
		} else {
			if r.IntN(2) == 0 {
				aborted[offset] = kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: producer, FirstOffset: open[producer][0]}
			} else {
				record.Key[3], want = 1, append(want, open[producer]...)
			}
			b.Attributes, want = transactionalBit|controlBit, append(want, offset)
			delete(open, producer)
		}
		log = append(log, appendBatch(nil, b, nil, record))
	}
	slices.Sort(want)
	return log, aborted, want
}

func TestAbortCheckFindsAllRecordsThatTheClientDrops(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		log, aborted, want := someTransactions(r)
		var (
			check      AbortCheck
			got        []int64
			from, next int64
		)
		for end := int64(len(log)); from < end; {
			p := &kmsg.FetchResponseTopicPartition{LastStableOffset: end, RecordBatches: slices.Concat(log[from:min(end, from+1+r.Int64N(20))]...)}
			for marker := from; marker < end; marker++ {
				if entry, ok := aborted[marker]; ok {
					for range 1 + r.IntN(3) {
						p.AbortedTransactions = append(p.AbortedTransactions, entry)
					}
				}
			}
			var polled kgo.FetchPartition
			polled, from = kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadCommitted(), KeepControlRecords: true}, p, nil, nil)
			n := check.Trusted(polled, next)
			for _, record := range polled.Records[:n] {
				got, next = append(got, record.Offset), record.Offset+1
			}
			if n < len(polled.Records) {
				from = next
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: got the offsets %v, want %v", seed, got, want)
		}
	}
}
