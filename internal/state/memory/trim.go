package memory

import "time"

// This file returns the pool's free memory to the system. Memory that is needed again must be faulted in again, and
// then has no huge pages. Windows free most of a job's state at each end, so the pool first waits to see whether the
// memory is needed. That costs no room in the budget, because free memory serves every store.

const (
	// The pool is trimmed only by more than 1/trimShare of its memory.
	trimShare = 8
	// trimDelay is the time for which TrimLater waits. A job whose windows are longer pays for each of them, but a
	// gigabyte takes about a second of CPU time, so it loses at most a few percent of a core.
	trimDelay = 30 * time.Second
)

// delayedTrim is the state of TrimLater. The pool's lock guards it.
type delayedTrim struct {
	// timer is nil unless a trim is planned.
	timer *time.Timer
	// needed is the most memory that has been in use since then.
	needed int64
}

// Trim returns the free memory to the system if there is much of it. Call it after freeing memory that is needed
// outside the pool.
func (p *Pool) Trim() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hasMuchBeyond(p.inUse) {
		p.returnFree(int(p.carved - p.inUse))
	}
}

// TrimLater is like Trim, but returns only the memory that stays free for trimDelay. That happens within twice this
// time, without a further call. Call it after freeing the memory of a peak.
func (p *Pool) TrimLater() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.planTrim()
}

func (p *Pool) planTrim() {
	if p.trim.timer == nil && p.hasMuchBeyond(p.inUse) {
		p.trim = delayedTrim{timer: time.AfterFunc(trimDelay, p.trimUnneeded), needed: p.inUse}
	}
}

// trimUnneeded is the function of the timer.
func (p *Pool) trimUnneeded() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.trim.timer = nil
	if p.hasMuchBeyond(p.trim.needed) {
		p.returnFree(int(p.carved - p.trim.needed))
	}
	// Memory that was freed during the wait gets a wait of its own.
	p.planTrim()
}

// hasMuchBeyond reports whether the memory that the pool holds beyond needed bytes is worth returning.
func (p *Pool) hasMuchBeyond(needed int64) bool {
	return canReturn && !p.closed && p.carved-needed > max(p.carved/trimShare, minReturned)
}
