package general

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/sequence"
)

// marksFlag is the last event timer of a key that has marks. It is just below the two times at which
// the expiry of a window saturates.
const marksFlag = math.MaxInt64 - 2

// TimerReader reads the timers of the current key.
type TimerReader interface {
	// NextTimer returns the earliest timer.
	NextTimer(domain entry.Domain) (at int64, ok bool)
	// LaterTimers returns the other timers in ascending order. They are valid until a timer changes.
	LaterTimers(domain entry.Domain) sequence.Int64s
}

// Marks records which windows of the current key must fire after a restore has lowered the watermark.
//
// A key's earliest event timer is normally its regular timer: the windows that are due before it have
// fired, and it walks through all later ones. If a window has fired but is ahead of the watermark,
// moving that timer back would repeat the window. The timer then stays, and each earlier window that
// gets a record has a mark, which is a timer that fires only that window. The timers of such a key are
// the marks, the regular timer and marksFlag, in this order, until the regular timer fires.
//
// Every timer before the regular one counts as a mark, so none may be set for an expiry. What expires
// is removed by the key's next timer.
type Marks struct {
	Timers TimerReader
	Cursor *entry.Cursor
}

// regular returns the regular timer of a key that has marks. ok is false for any other key.
func (m *Marks) regular() (at int64, ok bool) {
	switch later := m.Timers.LaterTimers(entry.EventTime); {
	case later.Len == 0 || later.At(later.Len-1) != marksFlag:
		return 0, false
	case later.Len > 1:
		return later.At(later.Len - 2), true
	}
	return m.Timers.NextTimer(entry.EventTime)
}

// InUse reports whether the current key has marks. m may be nil.
func (m *Marks) InUse() bool {
	if m == nil {
		return false
	}
	_, has := m.regular()
	return has
}

// AddTimer returns the ascending timers of a key such that a further window fires, which is due at a time. The
// regular timer reaches a later window by itself, and an earlier window gets a mark.
func AddTimer(timers []int64, at int64) []int64 {
	n := len(timers)
	switch marked := n > 1 && timers[n-1] == marksFlag; {
	case n == 0:
		return append(timers, at)
	case marked && timers[n-2] <= at, !marked && timers[0] <= at:
		return timers
	case !marked:
		timers = append(timers[:0], min(timers[0], marksFlag-1), marksFlag)
	}
	i, found := slices.BinarySearch(timers, at)
	if found {
		return timers
	}
	return slices.Insert(timers, i, at)
}

// Needless reports that a record needs no marks if none of its windows is due before a time. It is
// a shortcut for Use.
func (m *Marks) Needless(due int64) bool {
	next, ok := m.Timers.NextTimer(entry.EventTime)
	if !ok || next > due {
		return !ok
	}
	_, has := m.regular()
	return !has
}

// Use reports whether a record of the key must call Add instead of setting the regular timer. Call it
// before the record is stored. due is the earliest time after the watermark at which a window that
// holds records of the key is due, or math.MaxInt64.
func (m *Marks) Use(due int64) bool {
	if _, has := m.regular(); has {
		return true
	}
	regular, ok := m.Timers.NextTimer(entry.EventTime)
	if !ok || regular <= due {
		return false
	}
	// The regular timer sets the later timers again.
	for at := regular; ok; at, ok = m.Timers.NextTimer(entry.EventTime) {
		m.Cursor.Timers.Delete(entry.EventTime, at)
	}
	m.Cursor.Timers.Set(entry.EventTime, min(regular, marksFlag-1))
	m.Cursor.Timers.Set(entry.EventTime, marksFlag)
	return true
}

// Add makes the windows fire that are due from first to last. step is the distance between windows.
func (m *Marks) Add(first, last, step int64) {
	regular, _ := m.regular()
	last, step = min(last, regular-1), max(step, 1)
	for at := first; at <= last; at += step {
		later := m.Timers.LaterTimers(entry.EventTime)
		if i, found := sort.Find(later.Len, func(i int) int { return cmp.Compare(at, later.At(i)) }); found {
			// Most records find their marks set, so a run of marks is skipped at once.
			run := sort.Search(later.Len-i, func(n int) bool { return later.At(i+n) != at+int64(n)*step })
			at = later.At(i + run - 1)
		} else {
			m.Cursor.Timers.Set(entry.EventTime, at)
		}
		if last-at < step {
			return
		}
	}
}

// remove removes the mark at a time, if there is one.
func (m *Marks) remove(at int64) {
	if regular, _ := m.regular(); at < regular {
		m.Cursor.Timers.Delete(entry.EventTime, at)
	}
}

// Fired must be called for each event timer that fires. It reports whether the timer is a mark, which
// must not set another timer.
func (m *Marks) Fired() (mark bool) {
	if next, ok := m.Timers.NextTimer(entry.EventTime); !ok {
		return false
	} else if next == marksFlag {
		m.Cursor.Timers.Delete(entry.EventTime, marksFlag)
		return false
	}
	_, mark = m.regular()
	return mark
}
