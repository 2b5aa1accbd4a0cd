// Package passed decides how long Dedupe on the wall clock remembers the records that it has passed on.
package passed

import (
	"encoding/binary"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/operator"
)

// Times has the event times of a key's records that were passed on, as varints, the last one first. There are
// several if a backlog is read fast, and its splits may then deliver their copies in any order. It is empty if the time
// is unknown. Bytes from an invalid varint on are ignored.
type Times []byte

// maxTimes bounds the cost of a record whose key recurs while the watermark stands still.
const maxTimes = 256

// cut returns the first time and the rest. ok is false if there is no time.
func (p Times) cut() (ts int64, rest Times, ok bool) {
	ts, n := binary.Varint(p)
	if n <= 0 {
		return 0, nil, false
	}
	return ts, p[n:], true
}

// Matches reports whether a record with the time ts is a duplicate. An unknown time matches every other.
func (p Times) Matches(ts, ttl int64) bool {
	if len(p) == 0 || ts == connector.NoTimestamp {
		return true
	}
	from, to := operator.Shift(ts, -ttl), operator.Shift(ts, ttl)
	for passed, rest, ok := p.cut(); ok; passed, rest, ok = rest.cut() {
		if from <= passed && passed <= to {
			return true
		}
	}
	return false
}

// allBefore reports whether the times are known, and all before limit.
func (p Times) allBefore(limit int64) bool {
	for passed, rest, ok := p.cut(); ok; passed, rest, ok = rest.cut() {
		if passed >= limit {
			return false
		}
	}
	return len(p) > 0
}

// AppendWith appends ts to dst, followed by the times of p from oldest on.
func (p Times) AppendWith(dst Times, ts, oldest int64) Times {
	if ts == connector.NoTimestamp {
		return dst
	}
	dst = binary.AppendVarint(dst, ts)
	kept := 1
	// The first run bytes of p are times that stay. They are copied together, which is faster than encoding them again.
	run := 0
	for passed, rest, ok := p.cut(); ok && kept < maxTimes; passed, rest, ok = rest.cut() {
		if passed >= oldest {
			run = len(p) - len(rest)
			kept++
			continue
		}
		dst = append(dst, p[:run]...)
		p, run = rest, 0
	}
	return append(dst, p[:run]...)
}
