package liveread

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/state/memory"
)

const (
	// copies counts the copies that every read makes: the encoded and the decoded value.
	copies = 2
	// poolBytes is the memory that all reads share without measuring. docs/jobs/live-reads.md states it.
	poolBytes = 32 << 20
)

// ErrNoMemory is wrapped by the error of a read that does not fit even when no other large read is in progress.
var ErrNoMemory = errors.New("the process has too little free memory for the read")

// budget is the memory of the reads of a process. A read draws on a small pool. If the pool does not
// suffice, the read gets a grant from the memory that is free at that time.
type budget struct {
	pool int64
	// free is memory.Free, and collect returns garbage to the system.
	free    func() (bytes int64, known bool)
	collect func()

	pooled atomic.Int64
	loans  loans

	mu      sync.Mutex
	granted int64
	// returned is closed when a grant ends. It is nil unless a read waits for that.
	returned chan struct{}
}

var processBudget = &budget{pool: poolBytes, free: memory.Free, collect: debug.FreeOSMemory, loans: loans{limit: sync.OnceValue(loanLimit), free: memory.Free}}

// tryGrant grants bytes, or returns a channel that is closed when it is worth trying again. One read may
// take all free memory, but several take at most half of it, so that the job keeps the rest.
func (b *budget) tryGrant(bytes int64) (retry <-chan struct{}, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	free, known := b.free()
	if b.granted > 0 && b.granted+bytes > free/2 {
		if b.returned == nil {
			b.returned = make(chan struct{})
		}
		return b.returned, nil
	}
	if known && bytes > free/2 { // Earlier reads may have left garbage.
		b.collect()
		if free, _ = b.free(); bytes > free {
			return nil, fmt.Errorf("%w: it needs %s, and %s are free; read fewer keys or states at once, give the process more memory, "+
				"or read a snapshot with weir inspect", ErrNoMemory, humanize.BinarySize(bytes), humanize.BinarySize(free))
		}
	}
	b.granted += bytes
	return nil, nil
}

func (b *budget) endGrant(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.granted -= bytes
	if b.returned != nil {
		close(b.returned)
		b.returned = nil
	}
}

// Claim is the memory of one read. The zero value is ready. The reader calls Release when it no longer
// holds the values, or has passed them on to their owner.
//
// A value counts by its stored size. Unless the state has a codec other than Avro, the elements of its slices and maps
// and the targets of its pointers count too. The lsm backend loads a stored value before the claim can check its size.
type Claim struct {
	// Copies is the number of further copies of the stored bytes that the reader needs.
	Copies int64
	// Extra returns the further bytes that the reader needs for a value. It may be nil.
	Extra func(value any) int64

	// budget is nil for the budget of the process.
	budget *budget

	mu sync.Mutex
	// used exceeds pooled plus granted after take has failed.
	used, pooled, granted int64
	released              bool
}

func (c *Claim) source() *budget { return cmp.Or(c.budget, processBudget) }

// take reports whether the claim or the pool covers further bytes. It does not wait.
func (c *Claim) take(bytes int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.released { // The reader has left.
		return false
	}
	c.used += bytes
	if b, lacking := c.source(), c.used-c.pooled-c.granted; lacking > 0 {
		if lacking > b.pool {
			return false
		}
		if b.pooled.Add(lacking) > b.pool {
			b.pooled.Add(-lacking)
			return false
		}
		c.pooled += lacking
	}
	return true
}

// forget undoes take for values that were discarded. The claim keeps the memory for the next values.
func (c *Claim) forget(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.used -= bytes
}

// Release returns the memory. The claim cannot be used again.
func (c *Claim) Release() { c.reset(0, true) }

// reset returns the memory of the claim, and gives it a new grant.
func (c *Claim) reset(grant int64, released bool) {
	c.mu.Lock()
	pooled, granted := c.pooled, c.granted
	c.used = 0
	c.pooled = 0
	c.granted = grant
	c.released = released
	c.mu.Unlock()
	c.source().pooled.Add(-pooled)
	if granted > 0 {
		c.source().endGrant(granted)
	}
}

// run calls read until the claim covers its values. Between two calls it waits for their memory.
func (c *Claim) run(ctx context.Context, read func() answer) ([]any, error) {
	for {
		a := read()
		if a.err != nil {
			return nil, a.err
		}
		if c.Extra != nil && !a.short {
			var extra int64
			for _, v := range a.values {
				extra = max(extra, c.Extra(v)) // The reader handles one value at a time.
			}
			a.bytes, a.short = a.bytes+extra, extra > 0 && !c.take(extra)
		}
		if !a.short {
			return a.values, nil
		}
		if err := c.await(ctx, a.bytes); err != nil {
			return nil, err
		}
	}
}

// await replaces the memory of the claim by a grant. It holds nothing while it waits, so reads cannot
// block each other.
func (c *Claim) await(ctx context.Context, bytes int64) error {
	c.reset(0, false)
	// A collection stops at the piece that does not fit, and a value may grow until the next try.
	bytes += c.source().pool / 8
	for {
		retry, err := c.source().tryGrant(bytes)
		if err != nil {
			return err
		}
		if retry == nil {
			c.reset(bytes, false)
			return nil
		}
		select {
		case <-retry:
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s of memory that other live reads hold: %w", humanize.BinarySize(bytes), context.Cause(ctx))
		}
	}
}
