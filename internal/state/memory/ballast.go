package memory

import (
	"context"
	"os"
	"runtime"
	"runtime/metrics"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
)

const (
	// maxBallast is the size of a ballast, unless that exceeds 1/ballastShare of a memory limit.
	maxBallast   = 32 << 20
	ballastShare = 32
	// frequentCycles is the number of collections between two checks that is too high. A Kafka source with bounded
	// fetches has a small heap, and spends a fifth of its time on collections until it has a ballast.
	frequentCycles = 10
)

// Ballast keeps the garbage collector from running continuously on a small heap.
//
// The collector runs whenever the heap has doubled. State is not on the heap, so a job may have a
// live heap of a few megabytes while it decodes hundreds of megabytes per second. A Ballast then
// holds an unused allocation, which raises the threshold without changing a setting of the process.
// It does nothing if the environment sets GOGC.
type Ballast struct {
	cycles uint64
	limit  int64
	held   []byte
}

// HoldBallast allocates a ballast once the heap is small and is collected often, and holds it until ctx ends.
// limit is the result of Limit. The first checks come early, so that short jobs gain too.
//
// restoring, which may be nil, reports whether the job has been restoring state since the previous call. Such collections
// do not count, or a restarted job would keep a ballast that it did not need before.
func HoldBallast(ctx context.Context, limit int64, restoring func() bool) {
	if os.Getenv("GOGC") != "" {
		return
	}
	b := &Ballast{cycles: readCollector().cycles, limit: limit}
	for wait := time.Second / 4; b.held == nil && backoff.Sleep(ctx, wait); wait = min(2*wait, time.Second) {
		if restoring != nil && restoring() {
			b.cycles = readCollector().cycles
			continue
		}
		b.observe(readCollector())
	}
	<-ctx.Done()
	runtime.KeepAlive(b.held)
}

func (b *Ballast) observe(c collector) {
	size := min(maxBallast, c.limit/ballastShare)
	if b.limit > 0 {
		size = min(size, uint64(b.limit)/ballastShare)
	}
	collectsOften := c.cycles-b.cycles >= frequentCycles
	// The live heap includes the ballast of another job in this process.
	isHeapSmall := c.live < size
	if collectsOften && isHeapSmall {
		b.held = make([]byte, size)
	}
	b.cycles = c.cycles
}

// collector describes the garbage collector: its completed cycles, the live bytes, and GOMEMLIMIT.
type collector struct{ cycles, live, limit uint64 }

func readCollector() collector {
	samples := []metrics.Sample{{Name: "/gc/cycles/automatic:gc-cycles"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(samples)
	return collector{samples[0].Value.Uint64(), samples[1].Value.Uint64(), samples[2].Value.Uint64()}
}
