package stream

import (
	"time"

	"github.com/weirstream/weir/internal/operator/dedupe"
)

// Dedupe passes on the first record of each key, and drops the key's further records for ttl, which
// must be at least a millisecond. A duplicate does not extend that time. The counter
// duplicatesDropped counts the duplicates. Records are passed on immediately and are not stored.
//
// By default the clock is the wall clock, and the rules of state.TTL apply. The result then depends
// on how fast the job reads. With DedupeInEventTime it depends only on the records.
func Dedupe[K comparable, T any](s Keyed[K, T], id string, ttl time.Duration, opts ...Option) Stream[T] {
	return Stream[T](dedupe.Add(begin(id, "dedupe", opts, s.input()), ttl))
}

// DedupeInEventTime makes Dedupe measure its time to live in event time. A record is then a
// duplicate if Dedupe has passed on a record of the same key whose event time is less than the time
// to live before or after its own. Of two such records, the one that arrives first is passed on.
//
// A record at or before the watermark is late, because its original may have been forgotten. It is
// dropped and counted, or sent to the side output of LateTo. A record without an event time fails
// the job. If a restore changes the time to live, the new value applies to the remembered records.
//
// With AllowedLateness(d), Dedupe remembers each key for d longer, and a record is late only if it is
// at least d behind the watermark. Before windows, pass their size plus their own allowed lateness, so
// that Dedupe drops no first record whose window is open. d may change across a restore; records that
// were already late stay late.
func DedupeInEventTime() Option {
	return option{Name: "DedupeInEventTime", Owners: "Dedupe"}
}
