package join

import (
	"math"

	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/timeline"
)

// temporalVersions is the versions of the current key. The note of a deletion is 1.
type temporalVersions struct {
	line      *timeline.Timeline
	retention lookupSpan
	// lateness is how long a version is kept after its end, in milliseconds.
	lateness int64
}

// first returns the first version, or nil, and the time at which it ends. ends is false if there is no such time.
//
// A deletion is kept for the retention, so that a late version from before it does not bring the
// key back. Without a retention that would be forever, so it ends at its own time.
func (v temporalVersions) first() (it *timeline.Item, end int64, ends bool) {
	if it = v.line.First(); it == nil {
		return nil, 0, false
	}
	if end, ends = v.retention.after(it.Time); !ends && it.Note == 1 {
		return it, it.Time, true
	}
	if next := v.line.Next(); next != nil && (!ends || next.Time < end) {
		return it, next.Time, true
	}
	return it, end, ends
}

// nextRemoval returns the time at which advance removes the first version.
func (v temporalVersions) nextRemoval() (at int64, ok bool) {
	_, end, ends := v.first()
	return operator.Shift(end, v.lateness), ends
}

// earliest returns the earliest time of a record that is joined once event time has reached now.
func (v temporalVersions) earliest(now int64) int64 {
	if now == math.MaxInt64 { // No record follows the final watermark.
		return now
	}
	return operator.Shift(now, -v.lateness)
}

// advance removes the versions that no record needs once event time has reached now. It returns the first of the
// others, or nil.
func (v temporalVersions) advance(now int64) *timeline.Item {
	earliest := v.earliest(now)
	for {
		it, end, ends := v.first()
		if !ends || end > earliest {
			return it
		}
		v.line.RemoveFirst()
	}
}

// validAt returns the version that is valid at t, or nil. Event time must have reached t.
func (v temporalVersions) validAt(t int64) *timeline.Item {
	it := v.advance(t)
	if v.lateness > 0 { // Otherwise all earlier versions are gone.
		it = v.line.Last(t)
	}
	if it == nil || it.Time > t || it.Note == 1 {
		return nil
	}
	if end, ends := v.retention.after(it.Time); ends && end <= t {
		return nil
	}
	return it
}
