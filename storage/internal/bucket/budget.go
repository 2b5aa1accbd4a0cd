package bucket

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/weirstream/weir/internal/base/memlimit"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/storage"
)

const (
	// Uploads get 1/limitShare of the memory limit, as Kafka sources do: 256 MiB of 4 GiB. They get at least the parts
	// that one upload needs for its full speed.
	limitShare = 16
	// partsPerCPU bounds the budget on a machine with much memory. Four connections of 50 MB/s carry about as much as one
	// CPU encodes, so more parts would mostly cost memory.
	partsPerCPU = 4
	// assumedLimit applies on systems that report no limit.
	assumedLimit = 4 << 30
	// A caller that takes idleTime to produce activeBytes is idle. At 0.5 MiB a second it is far slower than any
	// snapshot or copy, and may be waiting for another upload.
	idleTime    = 2 * time.Second
	activeBytes = 1 << 20
)

// processBudget is shared by all storages and jobs, because they share the memory limit.
var processBudget = sync.OnceValue(func() *budget { return newBudget(memlimit.Limit(), runtime.GOMAXPROCS(0)) })

// budget bounds the memory of large uploads, in units of partSize. Uploads get it in the order of their requests.
type budget struct {
	parts int64
	free  *semaphore.Weighted
	// buffers holds values of the type *[partSize]byte.
	buffers sync.Pool
	// memory and cpus are the resources from which parts follows.
	memory, cpus int64
	// slots maps the memory of a slot to its *budget. A worker process has one entry.
	slots sync.Map
}

func newBudget(memoryLimit int64, cpus int) *budget {
	if memoryLimit == 0 {
		memoryLimit = assumedLimit
	}
	parts := min(max(memoryLimit/limitShare/partSize, concurrency), partsPerCPU*int64(cpus))
	return &budget{
		parts: parts, free: semaphore.NewWeighted(parts), memory: memoryLimit, cpus: int64(cpus),
		buffers: sync.Pool{New: func() any { return new([partSize]byte) }},
	}
}

// within returns the budget of the cluster's slot to which ctx belongs, or else b. The workers of all slots share the
// container, so a slot has its own memory and the same share of the CPUs, rounded up. With 64 GiB and 8 CPUs, a slot
// of 4 GiB gets 4 parts instead of 32.
func (b *budget) within(ctx context.Context) *budget {
	memory := jobcontext.From(ctx).Memory
	if memory <= 0 || memory >= b.memory {
		return b
	}
	cpus := (b.cpus*memory + b.memory - 1) / b.memory
	slot, _ := b.slots.LoadOrStore(memory, newBudget(memory, int(cpus)))
	return slot.(*budget)
}

// reserve waits until so many parts are free, or the whole budget if that is less.
func (b *budget) reserve(ctx context.Context, parts int64) (*reservation, error) {
	parts = min(parts, b.parts)
	if !b.free.TryAcquire(parts) {
		watch := storage.WatchOf(ctx)
		watch.WaitingFor(fmt.Sprintf("the %d MiB of memory for uploads, which unfinished requests hold: "+
			"check the storage's speed, or give the process more memory and CPUs", b.parts*partSize>>20))
		defer watch.WaitingFor("")
		if err := b.free.Acquire(ctx, parts); err != nil {
			return nil, err
		}
	}
	return &reservation{giveBack: sync.OnceFunc(func() { b.free.Release(parts) })}, nil
}

// reservation is the budget for a buffer that the caller of Put fills. It stops counting if that caller is idle. Otherwise
// a goroutine that writes to four open blobs in turn would wait for itself on a budget of three parts.
type reservation struct {
	// giveBack may be called more than once.
	giveBack func()
	// The caller has taken the time waited for its last written bytes.
	waited  time.Duration
	written int
	// expiry runs from pausedAt until the caller is back. It is nil at other times.
	expiry   *time.Timer
	pausedAt time.Time
}

// pause notes that the caller has written n bytes, and that the upload now waits for more.
func (r *reservation) pause(n int) {
	r.written += n
	if r.written >= activeBytes {
		r.written, r.waited = 0, 0
	}
	r.pausedAt = time.Now()
	r.expiry = time.AfterFunc(idleTime-r.waited, r.giveBack)
}

// resume ends a pause, if there is one. A wait for the storage never ends a reservation.
func (r *reservation) resume() {
	if r.expiry != nil {
		r.expiry.Stop()
		r.expiry = nil
		r.waited += time.Since(r.pausedAt)
	}
}
