package fetch

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A response may list an aborted transaction more than once. The client library removes only one entry
// at the abort marker, and then drops the producer's committed records in the rest of that response.

// abortedTransactions holds, by producer id, the first offsets of the aborted transactions whose
// markers have not been passed, in ascending order.
type abortedTransactions map[int64][]int64

func newAbortedTransactions(listed []kmsg.FetchResponseTopicPartitionAbortedTransaction) abortedTransactions {
	a := abortedTransactions{}
	for _, t := range listed {
		a[t.ProducerID] = append(a[t.ProducerID], t.FirstOffset)
	}
	for _, offsets := range a {
		slices.Sort(offsets) // The protocol promises no order.
	}
	return a
}

func (a abortedTransactions) covers(producer, offset int64) bool {
	offsets := a[producer]
	return len(offsets) > 0 && offsets[0] <= offset
}

// end removes all entries that an abort marker at an offset ends.
func (a abortedTransactions) end(producer, offset int64) {
	for a.covers(producer, offset) {
		a[producer] = a[producer][1:]
	}
}

// isAbortKey reports whether the key of a control record is that of an abort marker. The key has a
// version and a type of two bytes each.
func isAbortKey(key []byte) bool { return len(key) >= 4 && key[2] == 0 && key[3] == 0 }

// RemoveRepeatedAborts prepares a response for kgo.ProcessFetchPartition.
func RemoveRepeatedAborts(p *kmsg.FetchResponseTopicPartition) {
	seen := map[[2]int64]bool{}
	p.AbortedTransactions = slices.DeleteFunc(p.AbortedTransactions, func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
		key := [2]int64{t.ProducerID, t.FirstOffset}
		repeated := seen[key]
		seen[key] = true
		return repeated
	})
}

// AbortCheck finds the gaps in the polled offsets of one partition where the client may have dropped
// committed records. A fetch that begins at such a gap is after the abort marker, so its response does
// not list that transaction. The client must keep control records.
type AbortCheck struct {
	// doubtfulEnd is true if the client may have dropped committed records after the last polled record.
	doubtfulEnd bool
}

// Trusted returns the number of the records of a response that precede the first such gap. If those are
// not all, the caller must fetch again from the gap. next is the offset after the records of earlier polls.
func (c *AbortCheck) Trusted(p kgo.FetchPartition, next int64) int {
	records := p.Records
	if len(records) == 0 {
		return 0
	}
	doubtfulStart := c.doubtfulEnd
	c.doubtfulEnd = false
	if doubtfulStart && records[0].Offset > next {
		return 0
	}
	marker := firstDoubtfulAbort(records)
	for i := marker + 1; i < len(records); i++ {
		if records[i].Offset > records[i-1].Offset+1 {
			return i
		}
	}
	c.doubtfulEnd = marker < len(records) && records[len(records)-1].Offset+1 < p.LastStableOffset
	return len(records)
}

// firstDoubtfulAbort returns the index of the first abort marker that may have hidden committed records, or
// len(records). A marker has hidden none if its producer's next transaction is delivered, or is aborted too.
func firstDoubtfulAbort(records []*kgo.Record) int {
	first, lastAbort := len(records), map[int64]int{}
	for i, r := range records {
		switch {
		case !r.Attrs.IsTransactional():
		case !r.Attrs.IsControl():
			delete(lastAbort, r.ProducerID)
		case isAbortKey(r.Key):
			lastAbort[r.ProducerID] = i
		default:
			if marker, ok := lastAbort[r.ProducerID]; ok {
				first = min(first, marker)
			}
		}
	}
	for _, marker := range lastAbort {
		first = min(first, marker)
	}
	return first
}
