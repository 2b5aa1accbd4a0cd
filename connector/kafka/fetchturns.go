package kafka

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// turnLength is the time after which brokerTurns selects the brokers again.
const turnLength = 100 * time.Millisecond

// brokerTurns lets brokers take turns while a reader has no room for a batch from each. Otherwise
// the slowest broker would always be refused. A broker that sends nothing needs no turn, so a quiet
// or unreachable broker delays the others by one turn at most.
type brokerTurns struct {
	// waiting holds the brokers that must not be asked in this turn.
	waiting map[int32]bool
	// answered holds the brokers that have sent batches in this turn: true if any was accepted.
	answered map[int32]bool
	// refused is true if a whole response was refused in this turn.
	refused    bool
	lastServed map[int32]time.Time
	// width is the number of brokers per turn.
	width int
	ends  time.Time
}

func newBrokerTurns() brokerTurns {
	return brokerTurns{waiting: map[int32]bool{}, answered: map[int32]bool{}, lastServed: map[int32]time.Time{}}
}

// observe notes a response with batches. served is false if all batches were refused.
func (t *brokerTurns) observe(broker int32, served bool, now time.Time) {
	t.answered[broker] = t.answered[broker] || served
	if served {
		t.lastServed[broker] = now
	} else {
		t.refused = true
	}
}

// advance begins the next turn if it is due, and reports whether waiting may have changed.
func (t *brokerTurns) advance(now time.Time) bool {
	if now.Before(t.ends) {
		return false
	}
	changed := t.refused || len(t.waiting) > 0
	if changed {
		served := 0
		for broker, ok := range t.answered {
			if t.waiting[broker] = true; ok {
				served++
			}
		}
		if t.width++; t.refused {
			t.width = max(1, served*3/4)
		}
		queue := slices.SortedFunc(maps.Keys(t.waiting), func(a, b int32) int {
			return cmp.Or(t.lastServed[a].Compare(t.lastServed[b]), cmp.Compare(a, b))
		})
		for _, broker := range queue[:min(t.width, len(queue))] {
			delete(t.waiting, broker)
		}
	}
	clear(t.answered)
	t.refused, t.ends = false, now.Add(turnLength)
	return changed
}

// takeTurns reports a poll to f.turns, and pauses the partitions of the brokers that must wait.
func (f *poller) takeTurns(fetches kgo.Fetches) {
	now := time.Now()
	for i := range fetches {
		var from partition
		served := false
		fetches[i : i+1].EachPartition(func(p kgo.FetchTopicPartition) {
			if len(p.Records) > 0 || isRefused(p.FetchPartition) {
				from, served = partition{p.Topic, p.Partition}, served || len(p.Records) > 0
			}
		})
		if from.topic != "" {
			f.turns.observe(f.leaderOf(from), served, now)
		}
	}
	if !f.turns.advance(now) {
		return
	}
	clear(f.outOfTurn)
	for p := range f.splits {
		if f.turns.waiting[f.leaderOf(p)] {
			f.outOfTurn[p] = true
		}
	}
	f.applyPauses(slices.Collect(maps.Keys(f.splits)))
}

// leaderOf returns the leader of a partition, or -1 if it is unknown.
func (f *poller) leaderOf(p partition) int32 {
	leader, _, _ := f.client.PartitionLeader(p.topic, p.number)
	return leader
}
