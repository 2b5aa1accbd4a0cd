package windows

import (
	"errors"
	"math"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// This file has the states of stream.Retract and stream.LatestBy for custom windows. These can overlap and share an
// end, so a time does not tell to which window an entry belongs.

// windowed is the ID of a timedKey whose Time is the last millisecond of a window.
type windowed[ID comparable] struct {
	Start int64
	ID    ID
}

func keyIn[ID comparable](w window.Span, id ID) timedKey[windowed[ID]] {
	return timedKey[windowed[ID]]{w.MaxTimestamp(), windowed[ID]{w.Start, id}}
}

// eachIn calls fn with the entries of a window in ascending order. fn may remove its entry.
func eachIn[ID comparable, V any](m *timedMap[windowed[ID], V], w window.Span, fn func(timedKey[windowed[ID]], V) error) error {
	// The zero ID need not be the lowest, so the search begins at an earlier start.
	from := timedKey[windowed[ID]]{w.MaxTimestamp(), windowed[ID]{Start: w.Start - 1}}
	for k, v := range m.entries.From(from) {
		if k.Time != from.Time || k.ID.Start > w.Start {
			break
		}
		if k.ID.Start < w.Start {
			continue
		}
		if err := fn(k, v); err != nil {
			return err
		}
	}
	return m.entries.Err()
}

// customEmitted is the emittedResults of custom windows. Its retract takes a window instead of a range of times.
type customEmitted[T any] struct {
	results    timedMap[windowed[resultID], T]
	retraction func(T) T
}

func (m *customEmitted[T]) put(w window.Span, id resultID, result erased.Ref) error {
	return m.results.entries.Put(keyIn(w, id), *erased.As[T](result))
}

func (m *customEmitted[T]) retract(w window.Span, to *stage.Emitter) error {
	return eachIn(&m.results, w, func(k timedKey[windowed[resultID]], result T) error {
		(*stage.Out[T])(to).Emit(m.retraction(result), k.ID.ID.EventTime)
		return m.results.entries.Remove(k)
	})
}

func (m *customEmitted[T]) firstTime(from int64) (int64, error) {
	for k := range m.results.entries.From(timedKey[windowed[resultID]]{from, windowed[resultID]{Start: math.MinInt64}}) {
		return k.Time, nil
	}
	return window.NoTimer, m.results.entries.Err()
}

func (m *customEmitted[T]) removeBefore(time int64) error { return m.results.removeBefore(time) }

const latestWindowsState = "windows of latest records"

// customLatest is the latestRecords of custom windows. Its removeBefore takes the last millisecond of a window.
type customLatest[T any, ID comparable] struct {
	records timedMap[windowed[timedKey[ID]], T]
	// windows has the window of each record, because the record that replaces it can have another window.
	windows state.Map[timedKey[ID], window.Span]
	id      func(T) ID
}

func (m *customLatest[T, ID]) put(w window.Span, time int64, record erased.Ref) (left window.Span, err error) {
	v := *erased.As[T](record)
	k := timedKey[ID]{time, m.id(v)}
	if left, err = m.leaveOther(w, k); err != nil {
		return left, err
	}
	if err := m.records.entries.Put(keyIn(w, k), v); err != nil {
		return left, err
	}
	return left, m.windows.Put(k, w)
}

func (m *customLatest[T, ID]) remove(w window.Span, time int64, record erased.Ref) (left window.Span, err error) {
	k := timedKey[ID]{time, m.id(*erased.As[T](record))}
	if left, err = m.leaveOther(w, k); err != nil {
		return left, err
	}
	return left, m.delete(keyIn(w, k))
}

// leaveOther removes a record that is in another window than w, and returns that window, or else the zero Span.
func (m *customLatest[T, ID]) leaveOther(w window.Span, k timedKey[ID]) (window.Span, error) {
	other, found, err := m.windows.Get(k)
	if err != nil || !found || other == w {
		return window.Span{}, err
	}
	return other, m.records.entries.Remove(keyIn(other, k))
}

func (m *customLatest[T, ID]) delete(k timedKey[windowed[timedKey[ID]]]) error {
	return errors.Join(m.records.entries.Remove(k), m.windows.Remove(k.ID.ID))
}

func (m *customLatest[T, ID]) eachRecord(w window.Span, fn func(erased.Ref) error) error {
	record := new(T)
	return eachIn(&m.records, w, func(_ timedKey[windowed[timedKey[ID]]], v T) error {
		*record = v
		return fn(erased.RefTo(record))
	})
}

func (m *customLatest[T, ID]) removeBefore(time int64) error {
	for k := range m.records.entries.Keys() {
		if k.Time >= time {
			break
		}
		if err := m.delete(k); err != nil {
			return err
		}
	}
	return m.records.entries.Err()
}
