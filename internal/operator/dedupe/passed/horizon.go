package passed

import "github.com/weirstream/weir/internal/operator"

// Horizon is an entry.Hold that keeps a key beyond its time to live while a copy can still wait in a backlog. Either of
// two facts rules that out:
//
//   - The operator has received all that was written to the sources within the key's time to live. This holds in a job
//     that keeps up, even if a quiet split holds back the watermark.
//   - The watermark is more than the time to live past the key's records. This bounds the state in a long backlog.
type Horizon struct {
	// ReadUntil is the result of stage.Context.ReadUntil.
	ReadUntil int64
	Watermark int64
	// PassedBefore is a time of the wall clock since which the watermark has moved by more than the time to live. It
	// protects a key whose record was already far behind the watermark when it passed.
	PassedBefore int64
}

// Keeps implements entry.Hold.
func (h Horizon) Keeps(at, lifetime, _ int64, value []byte) bool {
	if at+lifetime <= h.ReadUntil {
		return false
	}
	return at >= h.PassedBefore || !Times(value).allBefore(operator.Shift(h.Watermark, -lifetime))
}

// marksPerLifetime bounds the length of a WatermarkLog. A key stays for up to two such parts of its time to live longer
// than it must.
const marksPerLifetime = 16

// WatermarkLog has the watermarks of the last time to live of event time, oldest first.
type WatermarkLog []mark

// mark is a watermark and a time of the wall clock before which the operator had no higher one.
type mark struct{ watermark, wall int64 }

// Advance enters the current watermark into the log and into h.
func (l *WatermarkLog) Advance(h *Horizon, watermark, now, ttl int64) {
	if watermark <= operator.Shift(h.Watermark, ttl/marksPerLifetime) {
		return
	}
	h.Watermark = watermark
	marks := append(*l, mark{watermark, now})
	for operator.Shift(marks[0].watermark, ttl) < watermark {
		h.PassedBefore = marks[0].wall
		marks = marks[1:]
	}
	*l = marks
}
