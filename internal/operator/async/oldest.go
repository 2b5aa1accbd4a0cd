package async

import (
	"math"
	"time"
)

// These bound the memory of oldestKeys. A time of three days has intervals of 32 s, which take about 1 MB. Records can
// be older than their time, as after a long stop, so a short time does not shorten the intervals further.
const (
	maxIntervals = 1 << 13
	minInterval  = time.Second
)

// oldestKeys finds the key whose first waiting record is the oldest, without memory for each key. It counts the keys by
// the interval in which that record has arrived, and knows the oldest key of each interval. When that key leaves, the
// result can be wrong by the length of an interval until the other keys of the interval have been retried.
type oldestKeys struct {
	// width is the length of an interval in milliseconds.
	width     int64
	intervals map[int64]*arrivalInterval
}

type arrivalInterval struct {
	keys int
	// key is nil if the oldest key has left. since is the arrival of its record.
	key   *Key
	since int64
}

func newOldestKeys(within time.Duration) oldestKeys {
	return oldestKeys{max(within/maxIntervals, minInterval).Milliseconds(), map[int64]*arrivalInterval{}}
}

// add counts a key whose first record has arrived at the time since.
func (o *oldestKeys) add(key Key, since int64) {
	in := o.intervals[since/o.width]
	if in == nil {
		in = &arrivalInterval{}
		o.intervals[since/o.width] = in
	}
	in.keys++
	o.offer(key, since)
}

// offer repeats the arguments of add, in case the key has become the oldest of its interval.
func (o *oldestKeys) offer(key Key, since int64) {
	if in := o.intervals[since/o.width]; in.key == nil || since < in.since {
		in.key, in.since = new(key), since
	}
}

// remove undoes add.
func (o *oldestKeys) remove(key Key, since int64) {
	in := o.intervals[since/o.width]
	in.keys--
	if in.keys == 0 {
		delete(o.intervals, since/o.width)
	} else if in.key != nil && *in.key == key {
		in.key = nil
	}
}

// first returns the earliest arrival, and its key if that is known.
func (o *oldestKeys) first() (since int64, key *Key) {
	since = math.MaxInt64
	for _, in := range o.intervals {
		if in.since < since {
			since, key = in.since, in.key
		}
	}
	return since, key
}
