package stream

import (
	"math"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
)

// This file holds what the temporal join and the latest join share: both look up one value of the
// second stream for each record of the first.

// KeepForever is the duration with which TemporalJoin and LatestJoin never remove the value of a key
// because of its age. Their state then grows with the number of keys.
const KeepForever time.Duration = math.MaxInt64

// DeleteWhen is an option of TemporalJoin and LatestJoin. A record of the second stream for which
// isDeletion returns true is not a value: it ends the previous value of its key. In table.Latest, such a
// record deletes the row of its key.
func DeleteWhen[B any](isDeletion func(B) bool) Option {
	return specificOption{name: "DeleteWhen", owners: "temporal joins and latest joins", value: isDeletion}
}

// lookupDeletions takes the option DeleteWhen and returns its function, or nil.
func lookupDeletions[B any](j *Job, s *settings) func(B) bool {
	v, ok := s.take("DeleteWhen")
	if !ok {
		return nil
	}
	isDeletion, ok := v.(func(B) bool)
	if !ok {
		j.failf(s.Site, "operator %q: the function of DeleteWhen has the type %T, but the second stream has the type %v", s.Node.ID, v, reflect.TypeFor[B]())
	} else if isDeletion == nil {
		j.failf(s.Site, "operator %q: the function of DeleteWhen is nil", s.Node.ID)
	}
	s.Failures.Checks[1] = func(b *B) error { isDeletion(*b); return nil }
	return isDeletion
}

// lookupSpan is a duration in milliseconds, or lookupForever.
type lookupSpan int64

const lookupForever lookupSpan = math.MaxInt64

// newLookupSpan checks a duration that may be KeepForever.
func newLookupSpan(j *Job, n *graph.Node, what string, d, least time.Duration) lookupSpan {
	if d == KeepForever {
		return lookupForever
	}
	if d < least {
		j.failf(n.Site, "operator %q: %s %v: it must be at least %v, or stream.KeepForever", n.ID, what, d, least)
		return lookupForever
	}
	return lookupSpan(joinMillis(j, n, what, d))
}

// after returns the time that is s after t. ok is false if that time never comes.
func (s lookupSpan) after(t int64) (at int64, ok bool) {
	return joinShift(t, int64(s)), s != lookupForever
}

func (s lookupSpan) String() string {
	if s == lookupForever {
		return "forever"
	}
	return (time.Duration(s) * time.Millisecond).String()
}

// lookupKind names the kind of a join in the graph.
func lookupKind(left bool) string {
	if left {
		return "left"
	}
	return "inner"
}

// lookupUnmatched is the counter of the records for which an inner join has found no value.
const lookupUnmatched = "recordsUnmatched"
