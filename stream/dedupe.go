package stream

import (
	"time"

	"github.com/weirstream/weir/internal/operator/dedupe"
)

// Dedupe passes on the first record of each key, and drops the key's further records for ttl, which
// must be at least a millisecond. A duplicate does not extend that time. The counter
// duplicatesDropped counts the duplicates. Records are passed on immediately and are not stored.
//
// By default a key is forgotten by the wall clock, but not while a copy can still wait in a backlog,
// as after downtime or in a job that has fallen behind. A record whose event time is more than ttl away
// from its original's is no duplicate. With DedupeInEventTime the result depends only on the records.
func Dedupe[K comparable, T any](s Keyed[K, T], id string, ttl time.Duration, opts ...Option) Stream[T] {
	return Stream[T](dedupe.Add(begin(id, "dedupe", opts, s.input()), ttl))
}

// DedupeInEventTime makes Dedupe measure its time to live in event time. A record is then a
// duplicate if Dedupe has passed on a record of the same key whose event time is less than the time
// to live before or after its own. Of two such records, the one that arrives first is passed on.
//
// A record is forgotten when the watermark reaches the last millisecond of its time to live. A record that
// arrives after that is late, because it may be the copy of a forgotten one. It is dropped and counted, or
// sent to the side output of LateTo. A record without an event time fails the job. If a restore changes the
// time to live, the new value applies to the remembered records. A record behind the watermark that is not late is
// compared only with the records that are still remembered.
//
// With AllowedLateness(d), Dedupe remembers each record for d longer, and takes records that are later by d.
// d may change across a restore; records that were already late stay late.
func DedupeInEventTime() Option {
	return option{Name: "DedupeInEventTime", Owners: "Dedupe"}
}
