package windows

import (
	"math"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// timedKey orders the entries of a timedMap by an event time.
type timedKey[ID comparable] struct {
	Time int64
	ID   ID
}

// timedMap is a map state whose entries belong to the windows that contain their times.
type timedMap[ID comparable, V any] struct{ entries state.Map[timedKey[ID], V] }

// each calls fn with the entries of a span in ascending order. fn may remove its entry.
func (m *timedMap[ID, V]) each(w window.Span, fn func(timedKey[ID], V) error) error {
	// The zero ID need not be the lowest, so the search begins a millisecond earlier. No entry has the lowest time.
	from := timedKey[ID]{Time: max(w.Start, math.MinInt64+1) - 1}
	for k, v := range m.entries.From(from) {
		if k.Time >= w.End {
			break
		}
		if k.Time < w.Start {
			continue
		}
		if err := fn(k, v); err != nil {
			return err
		}
	}
	return m.entries.Err()
}

// removeBefore removes the entries before a time.
func (m *timedMap[ID, V]) removeBefore(end int64) error {
	if end == math.MaxInt64 {
		return m.entries.Clear()
	}
	for k := range m.entries.Keys() {
		if k.Time >= end {
			break
		}
		if err := m.entries.Remove(k); err != nil {
			return err
		}
	}
	return m.entries.Err()
}
