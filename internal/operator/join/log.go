package join

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/recordlog"
	"github.com/weirstream/weir/internal/operator/timeline"
)

type segment struct {
	recordlog.Segment
	// newest is the highest time of a record, and last is the time of the record that was added last.
	newest, last int64
}

// expiry tells the live records of a log from the expired ones. The records up to the time through have expired,
// except for those from the position fresh on. They have arrived at the present watermark, and stay until the next.
type expiry struct {
	through int64
	fresh   recordlog.Position
}

func (x expiry) isLive(p recordlog.Position, r *recordlog.Record) bool {
	return r.Time > x.through || p >= x.fresh
}

// log holds the records of one input of a join. It frees only its oldest segments, so an expired record may
// remain for a while.
type log struct {
	expiry
	memory recordlog.Memory
	// segments have consecutive numbers. tail is the position of the first.
	segments []segment
	tail     recordlog.Position
	records  int
	// runs hold the records before the tail that had to leave memory, oldest first.
	runs []*recordlog.Run
	// keep is the time by which the watermark must pass a record.
	keep int64

	// After untilCheck further segments, the log checks whether it is sparse: whether a few records with
	// late times keep many expired segments. owed is the number of segments to remove although they are live.
	untilCheck, owed int
	sparse           bool
}

func newLog(m recordlog.Memory, keep int64) log {
	return log{memory: m, tail: 1 << recordlog.OffsetBits, keep: keep, expiry: expiry{through: math.MinInt64}}
}

// at returns the record at a position, which must not be before the tail.
func (l *log) at(p recordlog.Position) *recordlog.Record {
	return l.segments[(p-l.tail)>>recordlog.OffsetBits].At(p)
}

// add appends a record of a size, which is in no chain yet.
func (l *log) add(size int, hash uint32, time int64, key, value []byte) located {
	if n := len(l.segments); n == 0 || !l.segments[n-1].Fits(size) {
		l.grow(size)
	}
	s := &l.segments[len(l.segments)-1]
	s.newest, s.last = max(s.newest, time), time
	l.records++
	p, r := s.Add(hash, time, key, value)
	return located{r, p}
}

// grow begins a segment with room for a record of a size.
func (l *log) grow(size int) {
	n := len(l.segments)
	l.untilCheck--
	if l.untilCheck <= 0 {
		l.untilCheck, l.sparse = n/8, l.isSparse()
	}
	if l.sparse {
		l.owed += 2
	}
	start := l.tail + recordlog.Position(n)<<recordlog.OffsetBits
	l.segments = append(l.segments, segment{Segment: l.memory.NewSegment(start, size), newest: math.MinInt64})
}

// isSparse estimates from one record of each segment whether two thirds of the log have expired.
func (l *log) isSparse() bool {
	const slack = 4
	expired := 0
	for i := range l.segments {
		if l.segments[i].last <= l.through {
			expired++
		}
	}
	return expired > len(l.segments)*2/3+slack
}

// expire applies a new watermark.
func (l *log) expire(watermark int64) {
	l.through = watermark
	if watermark < math.MaxInt64 {
		l.through = operator.Shift(watermark, -l.keep)
	}
	l.fresh = l.tail
	if n := len(l.segments); n > 0 {
		l.fresh = l.segments[n-1].End()
	}
	l.runs = slices.DeleteFunc(l.runs, func(run *recordlog.Run) bool {
		expired := run.Newest <= l.through
		if expired {
			run.Release()
		}
		return expired
	})
	for len(l.segments) > 0 && l.segments[0].newest <= l.through {
		l.dropFirst()
	}
}

func (l *log) dropFirst() {
	l.records -= l.segments[0].Len
	l.memory.Free(&l.segments[0].Segment)
	l.segments, l.tail = l.segments[1:], l.tail+1<<recordlog.OffsetBits
}

// clear removes all records.
func (l *log) clear() {
	l.dropRuns(0, len(l.runs))
	for len(l.segments) > 0 {
		l.dropFirst()
	}
	l.untilCheck, l.owed = 0, 0
}

// oldest returns a copy of the list of the first n segments.
func (l *log) oldest(n int) []recordlog.Segment {
	segments := make([]recordlog.Segment, n)
	for i := range segments {
		segments[i] = l.segments[i].Segment
	}
	return segments
}

// freeze returns the log for a snapshot at a watermark. The timer of a key is that of scheduleExpiry.
func (l *log) freeze(line *timeline.Timeline, watermark int64) recordlog.FrozenLog {
	keep := l.keep
	f := recordlog.FrozenLog{Segments: l.oldest(len(l.segments)), Line: line, IsLive: l.expiry.isLive, Due: func(time int64) int64 {
		return max(operator.Shift(time, keep), operator.Shift(watermark, 1))
	}}
	for _, run := range l.runs {
		f.Runs = append(f.Runs, run.Share())
	}
	return f
}
