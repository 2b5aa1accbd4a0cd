package stream

import (
	"math"
	"time"
)

// KeepForever is the duration with which TemporalJoin and LatestJoin never remove the value of a key
// because of its age. Their state then grows with the number of keys.
const KeepForever time.Duration = math.MaxInt64

// DeleteWhen is an option of TemporalJoin and LatestJoin. A record of the second stream for which
// isDeletion returns true is not a value: it ends the previous value of its key. In table.Latest, such a
// record deletes the row of its key. With LatestBy, it removes the record that it would replace.
func DeleteWhen[B any](isDeletion func(B) bool) Option {
	return option{Name: "DeleteWhen", Owners: "temporal joins, latest joins and LatestBy", Value: predicate(isDeletion)}
}
