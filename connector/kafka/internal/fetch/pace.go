package fetch

import (
	"math"
	"sync"
	"time"
)

const (
	// initialPace and minPace are sizes of a response in bytes.
	initialPace, minPace = 256 << 10, 32 << 10
	// longThrottle is the delay by a quota above which responses shrink. The client sends the broker no
	// request of any kind during the delay.
	longThrottle = time.Second
	// strainLasts is how long a slow or throttled response counts. It exceeds the 11 s over which
	// brokers measure a quota by default.
	strainLasts = 20 * time.Second
	// maxExtension bounds brokerPace.extension, and so the time until a dead connection is noticed.
	maxExtension = 5 * time.Minute
)

// pace limits the size of each broker's responses by the time that they take, because the client
// discards a response that is incomplete after maxWait and overhead. Any goroutine may use it.
type pace struct {
	// maxWait and overhead are the client's options FetchMaxWait and RequestTimeoutOverhead.
	maxWait, overhead time.Duration

	mu      sync.Mutex
	brokers map[int32]*brokerPace
}

type brokerPace struct {
	limit                     int64
	slowUntil, throttledUntil time.Time
	// extension is the further time that a response may need. A response has at least one whole batch, so no limit
	// helps if many subtasks share a slow link.
	extension time.Duration
}

func (b *brokerPace) strained(now time.Time) bool {
	return now.Before(b.slowUntil) || now.Before(b.throttledUntil)
}

func newPace(maxWait, overhead time.Duration) *pace {
	return &pace{maxWait: maxWait, overhead: overhead, brokers: map[int32]*brokerPace{}}
}

func (p *pace) brokerLocked(broker int32) *brokerPace {
	if p.brokers[broker] == nil {
		p.brokers[broker] = &brokerPace{limit: initialPace}
	}
	return p.brokers[broker]
}

// read notes the bytes of a response that have arrived. The limit aims at a fifth of the overhead. It
// shrinks only beyond half of the overhead, because a smaller response does not help against latency.
func (p *pace) read(broker int32, bytes int64, took time.Duration, complete bool, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.brokerLocked(broker)
	inTime := int64(min(float64(bytes)*float64(p.maxWait+p.overhead/5)/float64(max(took, 1)), defaultFetchBytes))
	tooSlow := took > p.maxWait+p.overhead/2
	switch {
	case tooSlow:
		b.limit = max(min(b.limit, inTime), minPace)
	case complete && !now.Before(b.throttledUntil):
		// The steps are bounded, because a link may pass a short burst above its rate.
		b.limit = max(b.limit, min(inTime, max(2*b.limit, 8*bytes)))
	}
	wasCutOff := bytes > 0 && !complete
	switch {
	case tooSlow && (bytes >= minPace || wasCutOff):
		b.extension = max(b.extension, min(3*took, maxExtension))
	case complete:
		b.extension /= 2
	}
	if bytes >= minPace && took > p.maxWait+p.overhead/10 {
		b.slowUntil = now.Add(took + strainLasts)
	}
}

// throttled notes that a broker delays the client because of a quota.
func (p *pace) throttled(broker int32, delay time.Duration, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.brokerLocked(broker)
	b.throttledUntil = now.Add(delay + strainLasts)
	if delay > longThrottle {
		b.limit = max(b.limit/int64(1+delay/longThrottle), minPace)
	}
}

// limit returns the size of a response of one broker.
func (p *pace) limit(broker int32) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.brokerLocked(broker).limit
}

// extension returns the time to add to the wait of a request that the broker answers at once. That wait is the only
// part of the client's timeout that can change.
func (p *pace) extension(broker int32) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.brokerLocked(broker).extension
}

// common returns one size for the responses of all brokers, and whether any broker is slow or throttles.
// Only such brokers lower the size, because the limit of a quiet or unreachable broker stays small.
func (p *pace) common(now time.Time) (limit int64, strained bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	least, most := int64(math.MaxInt64), int64(initialPace)
	for _, b := range p.brokers {
		most = max(most, b.limit)
		if b.strained(now) {
			least, strained = min(least, b.limit), true
		}
	}
	return min(least, most), strained
}
