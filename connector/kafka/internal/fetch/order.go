package fetch

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// maxDeficit is the number of bytes by which a partition that was quiet may catch up with the others.
	maxDeficit = 4 << 20
	// waitOrderEvery is the number of requests of which one is ordered by waiting time.
	waitOrderEvery = 16
)

// fetchOrder orders the partitions of fetch requests, because a limited response has room only for
// the first partitions that have records.
//
// Most requests begin with the lagging partition that has delivered the fewest bytes, so that all
// partitions advance at the same rate. The others begin with the partition that has waited longest.
// Every partition thus gets to the beginning, the only place for a batch that exceeds the limits.
type fetchOrder struct {
	mu    sync.Mutex
	parts map[partition]fetchHistory
	// batches counts the batches of all partitions.
	batches int64
}

type fetchHistory struct {
	requests, bytes int64
	// lastBatch is the value of fetchOrder.batches at the partition's last batch.
	lastBatch int64
}

// options returns the options that give a client the order. Within a fetch session, the
// broker would choose the order.
func (o *fetchOrder) options() []kgo.Opt {
	return []kgo.Opt{kgo.DisableFetchSessions(), kgo.ConsumePreferringLagFn(o.order), kgo.WithHooks(o)}
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (o *fetchOrder) OnFetchBatchRead(_ kgo.BrokerMetadata, topic string, number int32, m kgo.FetchBatchMetrics) {
	if m.NumRecords > 0 {
		o.served(partition{topic, number}, wireBytes(m))
	}
}

// served notes that a response had batches of a partition.
func (o *fetchOrder) served(p partition, bytes int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.batches++
	h := o.parts[p]
	h.bytes, h.lastBatch = h.bytes+bytes, o.batches
	o.parts[p] = h
}

// order is a kgo.PreferLagFn.
func (o *fetchOrder) order(lag map[string]map[int32]int64, topics []string, numbers map[string][]int32) ([]string, map[string][]int32) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var requests, most int64
	for topic, ns := range numbers {
		for _, n := range ns {
			h := o.parts[partition{topic, n}]
			requests, most = max(requests, h.requests+1), max(most, h.bytes)
		}
	}
	byWait := requests%waitOrderEvery == 0
	rank := func(topic string, n int32) int64 {
		h := o.parts[partition{topic, n}]
		switch {
		case byWait:
			return h.lastBatch
		case lag[topic][n] == 0 && h.lastBatch > 0:
			return h.bytes + maxDeficit + 1
		}
		return h.bytes
	}
	numbers = maps.Clone(numbers)
	// The partitions of a topic are adjacent in a request. A topic has the rank of its first partition
	// with a backlog, or a quiet partition would keep its topic ahead of all other topics.
	topicRank := make(map[string]int64, len(topics))
	for topic, ns := range numbers {
		for _, n := range ns {
			h := o.parts[partition{topic, n}]
			h.requests, h.bytes = requests, max(h.bytes, most-maxDeficit)
			o.parts[partition{topic, n}] = h
		}
		ns = sortedByRank(ns, func(n int32) int64 { return rank(topic, n) })
		first := slices.IndexFunc(ns, func(n int32) bool { return lag[topic][n] > 0 })
		// The lag of an open transaction cannot be read, so the wait of a topic ends with any batch.
		if first < 0 || byWait {
			first = len(ns) - 1
		}
		numbers[topic], topicRank[topic] = ns, rank(topic, ns[first])
	}
	return sortedByRank(topics, func(topic string) int64 { return topicRank[topic] }), numbers
}

// sortedByRank returns a sorted copy. It calls rank once for each item, because a rank costs lookups in maps.
func sortedByRank[T any](items []T, rank func(T) int64) []T {
	type ranked struct {
		item T
		rank int64
	}
	all := make([]ranked, len(items))
	for i, item := range items {
		all[i] = ranked{item, rank(item)}
	}
	slices.SortFunc(all, func(a, b ranked) int { return cmp.Compare(a.rank, b.rank) })
	sorted := make([]T, len(all))
	for i, r := range all {
		sorted[i] = r.item
	}
	return sorted
}
