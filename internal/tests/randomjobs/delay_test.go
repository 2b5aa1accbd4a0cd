//go:build long

package randomjobs

import (
	"sync/atomic"
	"time"
)

// delay makes the calls of one kind wait until a time, as a busy machine or a new connection does.
type delay struct{ until atomic.Pointer[time.Time] }

func (d *delay) begin(length time.Duration) { d.until.Store(new(time.Now().Add(length))) }

// end returns the end of the last delay, or the current time if that is later.
func (d *delay) end() time.Time {
	if until := d.until.Load(); until != nil && until.After(time.Now()) {
		return *until
	}
	return time.Now()
}

func (d *delay) wait() {
	if left := time.Until(d.end()); left > 0 {
		<-time.After(left)
	}
}

// slowStart has the delays of a source: of its search for splits, and of its readers before their first record.
type slowStart struct{ listing, opening delay }

// slowDown begins a delay. A short one changes the order of the inputs, and the longest exceeds their timeouts.
func (l *life) slowDown(d *delay) {
	timeout := l.input.timeout
	d.begin(pick(l.random, timeout/40, timeout/6, timeout*5/4))
	l.delays = append(l.delays, d)
}

// slowCall delays the function after one node.
func (l *life) slowCall() { l.slowDown(&l.calls[l.random.IntN(len(l.calls))]) }

// disturbStart makes parts of the next start slow.
func (l *life) disturbStart() {
	if oneIn(l.random, 2) {
		s := pick(l.random, l.input.sources...)
		l.slowDown(pick(l.random, &s.listing, &s.opening))
	}
	if oneIn(l.random, 4) {
		l.slowCall()
	}
	if len(l.pausedSources()) > 0 && oneIn(l.random, 2) {
		l.slowDown(&l.load.opening)
	}
}

// awaitDelays returns when nothing is slow any more.
func (l *life) awaitDelays() {
	for _, d := range l.delays {
		d.wait()
	}
	l.delays = nil
}
