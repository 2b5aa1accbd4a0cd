package fetch

import (
	"sync"
	"time"
)

// PartitionEnd is the end of a partition according to its leader.
type PartitionEnd struct {
	// Readable is the offset up to which the isolation level allows reading.
	HighWatermark, Readable int64
	// At is when the request was sent.
	At time.Time
}

// sessionEnds holds the ends that the responses of sessions have shown.
type sessionEnds struct {
	mu sync.Mutex
	of map[partition]PartitionEnd
}

// note takes the ends from the answer to a request of a session. An incremental response omits a partition
// whose end is unchanged, but a broker that enforces a quota omits any partition.
func (e *sessionEnds) note(a answer) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for p := range a.request.from {
		switch end, known := e.of[p]; {
		case !a.request.incremental() || a.sessionID == 0:
			delete(e.of, p)
		case known && !a.throttled:
			end.At = a.request.at
			e.of[p] = end
		}
	}
	for _, b := range a.batches {
		e.of[partition{b.Topic, b.Partition}] = PartitionEnd{b.highWatermark, b.Readable, a.request.at}
	}
}

func (e *sessionEnds) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.of = map[partition]PartitionEnd{}
}

// LastEnd returns the end of a partition as of the last fetch without a backlog, or the zero value.
// Unlike the other methods, it may be called by any goroutine. d may be nil.
func (d *Direct) LastEnd(topic string, number int32) PartitionEnd {
	if d == nil {
		return PartitionEnd{}
	}
	d.ends.mu.Lock()
	defer d.ends.mu.Unlock()
	return d.ends.of[partition{topic, number}]
}
