package state

import (
	"errors"
	"time"

	"github.com/weirstream/weir/internal/state/entry"
)

var errNoTimers = errors.New("state: the engine keeps no timers for this operator")

// Timers sets and deletes the timers of the current key in one time domain.
// There is at most one timer per key, domain and millisecond.
type Timers struct {
	cur    *entry.Cursor
	domain entry.Domain
}

// EventTimers declares timers that fire when the watermark has reached them.
func EventTimers(r *Registry) Timers { return r.timers(entry.EventTime) }

// ProcessingTimers declares timers that fire when the wall clock has reached
// them.
func ProcessingTimers(r *Registry) Timers { return r.timers(entry.ProcessingTime) }

func (r *Registry) timers(d entry.Domain) Timers {
	r.core().DeclareTimers(d)
	return Timers{r.core().Cursor(), d}
}

// Set sets a timer for the current key at the given time, truncated to milliseconds. Setting the
// same timer again has no effect. If the time is in the past, a processing-time timer fires right
// after the current record, and an event-time timer fires when the watermark next advances.
func (t *Timers) Set(at time.Time) error { return t.SetMillis(at.UnixMilli()) }

// Delete deletes the current key's timer at the given time, truncated to milliseconds, if it
// exists.
func (t *Timers) Delete(at time.Time) error { return t.DeleteMillis(at.UnixMilli()) }

// SetMillis is Set with milliseconds since the epoch.
func (t *Timers) SetMillis(at int64) error {
	if err := t.check(); err != nil {
		return err
	}
	t.cur.Timers.Set(t.domain, at)
	return nil
}

// DeleteMillis is Delete with milliseconds since the epoch.
func (t *Timers) DeleteMillis(at int64) error {
	if err := t.check(); err != nil {
		return err
	}
	t.cur.Timers.Delete(t.domain, at)
	return nil
}

func (t *Timers) check() error {
	if t.cur.P == nil {
		return ErrNoKey
	}
	if t.cur.Timers == nil {
		return errNoTimers
	}
	return nil
}
