package stage

import (
	"cmp"
	"errors"
	"time"
)

// Open opens the operators of a task that the host drives by calling Work, on one goroutine,
// instead of Run. Close must follow, also after an error.
func (t *Task) Open() (err error) {
	defer t.recovered(&err)
	return t.open()
}

// WorkSteps and WorkTimers bound one call of Work: the batches read, and the
// timers fired.
const (
	WorkSteps  = 100
	WorkTimers = WorkSteps * advanceBudget
)

// Work handles control messages, due timers and available input, for at most WorkSteps steps. did
// is true if there was work, in which case there may be more. If did is false, all emitted records
// have been passed on. After an error only Close may be called.
func (t *Task) Work() (did bool, err error) {
	defer t.recovered(&err)
	for range WorkSteps {
		// A message is work too, even if the step after it finds none.
		posted := t.mail.full.Load() || len(t.deferred) > 0
		if err := t.handleMessages(); err != nil {
			return did, err
		}
		now := time.Now()
		o, err := t.step(now)
		if err := cmp.Or(err, t.aborted); err != nil {
			return did, err
		}
		did = did || posted || o == worked
		if o != worked {
			return did, t.flush(flushAll, forced)
		}
	}
	return true, nil
}

// Close closes the operators and returns their errors.
func (t *Task) Close() error {
	var errs []error
	t.close(func(_ *Context, err error) { errs = append(errs, err) })
	return errors.Join(errs...)
}

// Firing names the operator that has due timers and the key whose timer fired last. It returns ""
// if no timer is due.
func (t *Task) Firing() string {
	for i, op := range t.Operators {
		at, has := op.NextProcessingTime()
		firesEventTime := t.advancing && t.at == i
		firesProcessingTime := has && at <= t.Now() && !t.outputClosed() && !t.Batch
		if !firesEventTime && !firesProcessingTime {
			continue
		}
		if w, ok := op.(PanicContext); ok {
			return t.Contexts[i].describeRunning(w, true)
		}
	}
	return ""
}

// NextTimer returns the earliest wall-clock time, in milliseconds, at which a processing-time timer
// or an Asynchronous operator may be due. Calling Work at that time makes progress.
func (t *Task) NextTimer() (millis int64, ok bool) {
	if t.outputClosed() {
		return 0, false
	}
	if t.async != nil {
		if d, due := t.async.Due(); due {
			// Rounding down would name a time at which the operator is not due yet.
			millis = t.Now() + (d + time.Millisecond - 1).Milliseconds()
			ok = true
		}
	}
	if t.Batch {
		return millis, ok
	}
	for _, op := range t.Operators {
		at, has := op.NextProcessingTime()
		isEarliest := !ok || at < millis
		if has && isEarliest {
			millis = at
			ok = true
		}
	}
	return millis, ok
}
