package operator

import (
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/sequence"
)

// SetTimer sets a timer for the current key at a time in milliseconds.
func (k *Keyed) SetTimer(domain entry.Domain, at int64) { k.Cursor.Timers.Set(domain, at) }

// Schedule moves the current key's one timer in a domain to at, unless the timer is earlier.
func (k *Keyed) Schedule(domain entry.Domain, at int64) {
	next, set := k.NextTimer(domain)
	if set && next <= at {
		return
	}
	if set {
		k.Cursor.Timers.Delete(domain, next)
	}
	k.SetTimer(domain, at)
}

// NextTimer returns the time of the current key's earliest timer in a domain.
func (k *Keyed) NextTimer(domain entry.Domain) (at int64, ok bool) {
	return k.store.NextTimer(domain)
}

// LaterTimers returns the current key's timers in a domain after the earliest one, in ascending order.
// The result is for reading only, and valid until the key's state or timers change.
func (k *Keyed) LaterTimers(domain entry.Domain) sequence.Int64s {
	return k.store.LaterTimers(domain)
}

// Advance implements stage.Operator.
func (k *Keyed) Advance(wm int64, budget int) (more bool, err error) {
	k.Announce(wm)
	if _, more, err = k.FireTimers(wm, budget); !more {
		k.due.reached(wm)
	}
	return more, err
}

// FireTimers is a step of an advance, for an operator that has other work between its timers. It fires event
// timers up to a time that has been announced, at most budget, and returns their number.
func (k *Keyed) FireTimers(upTo int64, budget int) (fired int, more bool, err error) {
	k.beginTimers(entry.EventTime, upTo)
	fired, more, err = k.store.AdvanceEventTime(upTo, budget, k.fire)
	k.endTimers(more)
	k.running = noUserCode
	if k.clock != nil {
		k.clock.advanced(upTo, more)
	}
	if !more && upTo >= k.Watermark {
		k.releaseExpiry()
	}
	return fired, more, err
}

// EarliestTimer returns a time at or before the earliest event timer of all keys.
func (k *Keyed) EarliestTimer() (at int64, ok bool) { return k.store.Earliest(entry.EventTime) }

// ProcessingTime implements stage.Operator.
func (k *Keyed) ProcessingTime(now int64, budget int) (more bool, err error) {
	if k.Context.Batch { // In batch mode these timers fire only after the input has ended.
		k.store.SealProcessingTimers()
	}
	return k.FireProcessingTimers(now, budget)
}

// FireProcessingTimers is ProcessingTime for an operator that fires its timers itself, also in batch mode.
func (k *Keyed) FireProcessingTimers(now int64, budget int) (more bool, err error) {
	k.beginTimers(entry.ProcessingTime, now)
	_, more, err = k.store.AdvanceProcessingTime(now, budget, k.fire)
	k.endTimers(more)
	k.running = noUserCode
	return more, err
}

// NextProcessingTime implements stage.Operator.
func (k *Keyed) NextProcessingTime() (int64, bool) { return k.store.NextProcessingTimer() }

// EndInput drops the remaining processing-time timers, and counts and logs them.
func (k *Keyed) EndInput() error {
	if n := k.store.DropProcessingTimers(); n > 0 {
		k.Context.Tally(health.TimerDropped).Add(int64(n), nil)
		k.Context.Logger.Info("processing-time timers do not fire, because the input has ended", "timers", n)
	}
	if k.pairs != nil {
		k.pairs.search.Ended = true
	}
	k.publishCounts()
	return nil
}

// beginTimers prepares fireTimer for the timers of a domain up to a time.
func (k *Keyed) beginTimers(domain entry.Domain, upTo int64) {
	k.endDowntime()
	k.domain = domain
	k.running = keyedCode
	k.Context.Current.InTimer = true
	if k.guard != nil {
		k.guard.begin(&k.Cursor, domain, upTo)
	}
}

// endTimers undoes beginTimers. more is true if timers are still due.
func (k *Keyed) endTimers(more bool) {
	k.Context.Current.InTimer = false
	if k.guard != nil {
		k.guard.end(&k.Cursor, more)
	}
}

// fireTimer runs the operator's callback for a timer of the store's current entry.
func (k *Keyed) fireTimer(at int64) error {
	k.timersToTick--
	if k.timersToTick <= 0 {
		k.timersToTick = k.store.Tick()
	}
	k.store.loadKey(k.timerKey)
	k.Context.Current.Timer = at
	if k.clock != nil {
		k.clock.showTimer(k.domain, at, k.maxEventTime)
	}
	if k.guard == nil {
		return k.callTimer(at)
	}
	newest := k.Watermark
	if k.domain == entry.EventTime {
		k.Watermark = k.due.firing(at, newest)
	}
	k.guard.firing = at
	err := k.callTimer(at)
	k.requireIntact()
	k.Watermark = newest
	if err != nil {
		return err
	}
	if err := k.guard.check(); err != nil {
		return k.FailKey(err)
	}
	return nil
}

// callTimer separates the operator's accesses from those of the store, which loads and sweeps other keys between two timers.
func (k *Keyed) callTimer(at int64) error {
	k.downtime.inTimer = true
	err := k.OnTimer(k.timerKey, k.domain, at)
	k.downtime.inTimer = false
	return err
}

// fireOverdue fires the overdue event timers of the bound keys, whose records have these times.
func (k *Keyed) fireOverdue(times []int64) error {
	k.beginTimers(entry.EventTime, k.Watermark)
	for i, ts := range times {
		if k.Windowed && ts > k.Watermark {
			continue
		}
		k.Seek(k.batch.first + i)
		if err := k.fireCurrentKey(); err != nil {
			k.endTimers(true)
			return err
		}
	}
	k.endTimers(true)
	return nil
}

// fireCurrentKey fires the event timers of the current key up to and including the watermark.
func (k *Keyed) fireCurrentKey() error {
	if c := k.clock; c != nil { // Other keys still have earlier timers.
		defer func(fired int64) { c.fired = fired }(c.fired)
	}
	for {
		at, ok := k.store.NextTimer(entry.EventTime)
		if !ok || at > k.Watermark {
			return nil
		}
		k.Cursor.Timers.Delete(entry.EventTime, at)
		if err := k.fireTimer(at); err != nil {
			return err
		}
	}
}
