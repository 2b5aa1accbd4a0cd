package patterns

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/internal/operator/recordlog"
	"github.com/weirstream/weir/internal/operator/timeline"
)

// queue orders the records of all keys that wait for the watermark, by time, hash and arrival.
type queue struct {
	memory recordlog.Memory
	// records and bytes are the number and the size of the records that wait.
	records, bytes int
	// Records are appended to segments[open]. free lists the other segments that are zero. created counts all
	// that there have been.
	segments []segment
	open     int32
	free     []int32
	created  recordlog.Position

	// runs is a binary heap of all runs but last, to which add appends. lastTime is the time at which last ends.
	runs     []run
	last     run
	lastTime int64
	// ready[taken:] holds the records of the earliest milliseconds, which have left the heap.
	ready []item
	taken int
}

// segment is freed when none of its records waits any more.
type segment struct {
	recordlog.Segment
	waiting int
}

// run is consecutive records of a segment whose times do not descend. A batch of an ordered source is thus one run,
// which keeps the heap small. time is that of the first record.
type run struct {
	time           int64
	first          recordlog.Position
	segment, count int32
}

func (r *run) before(other *run) bool {
	return r.time < other.time || r.time == other.time && r.first < other.first
}

// item is a record that has left the heap.
type item struct {
	*recordlog.Record
	at      recordlog.Position
	segment int32
	hash    uint32
}

// ties reports whether two records may have the same key and time.
func (it item) ties(other item) bool { return it.hash == other.hash && it.Time == other.Time }

func newQueue(m recordlog.Memory) *queue { return &queue{memory: m, segments: make([]segment, 1)} }

// add adds a record of a size. Unless the queue is empty, its time must be after the argument of all calls of take.
func (q *queue) add(size int, hash uint32, time int64, key, value []byte) *recordlog.Record {
	if !q.segments[q.open].Fits(size) {
		q.grow(size)
	}
	s := &q.segments[q.open]
	p, r := s.Add(hash, time, key, value)
	s.waiting++
	if q.last.count == 0 || time < q.lastTime {
		q.endRun()
		q.last = run{time: time, first: p, segment: q.open}
	}
	q.last.count++
	q.lastTime = time
	q.records++
	q.bytes += size
	return r
}

// grow opens a segment with room for a record of a size.
func (q *queue) grow(size int) {
	q.endRun()
	q.created++
	next := segment{Segment: q.memory.NewSegment(q.created<<recordlog.OffsetBits, size)}
	switch last := len(q.free) - 1; {
	case q.segments[q.open].waiting == 0:
	case last >= 0:
		q.open, q.free = q.free[last], q.free[:last]
	default:
		q.open, q.segments = int32(len(q.segments)), append(q.segments, segment{})
	}
	q.segments[q.open] = next
}

// endRun moves the last run to the heap.
func (q *queue) endRun() {
	if q.last.count > 0 {
		q.runs = append(q.runs, q.last)
		q.rise(len(q.runs)-1, q.last)
		q.last.count = 0
	}
}

// earliest returns the time of the first record.
func (q *queue) earliest() (time int64, ok bool) {
	q.endRun()
	switch {
	case q.taken < len(q.ready):
		return q.ready[q.taken].Time, true
	case len(q.runs) > 0:
		return q.runs[0].time, true
	}
	return 0, false
}

// take removes about n of the first records up to a time. It does not divide a tie, and ends with the first
// millisecond that has one. Call earliest before it, and release after it.
func (q *queue) take(upTo int64, n int) []item {
	end := q.taken
	for ; ; end++ {
		if end == len(q.ready) {
			if end-q.taken >= n || len(q.runs) == 0 || q.runs[0].time > upTo {
				break
			}
			q.readyMillisecond()
		}
		if it := q.ready[end]; end > q.taken && it.ties(q.ready[end-1]) {
			upTo = it.Time
		} else if end-q.taken >= n || it.Time > upTo {
			break
		}
	}
	items := q.ready[q.taken:end]
	q.taken = end
	return items
}

// readyMillisecond moves the records with the earliest time from the heap to the ready list.
func (q *queue) readyMillisecond() {
	from, time := len(q.ready), q.runs[0].time
	for len(q.runs) > 0 && q.runs[0].time == time {
		rest := q.runs[0]
		s := &q.segments[rest.segment]
		for ; rest.count > 0; rest.count-- {
			r := s.At(rest.first)
			if r.Time != time {
				rest.time = r.Time
				break
			}
			q.ready = append(q.ready, item{r, rest.first, rest.segment, r.Hash})
			rest.first = r.Next(rest.first)
		}
		s.Prefetch(rest.first) // The next records of a source probably follow.
		if rest.count > 0 {
			q.sink(rest)
		} else {
			q.pop()
		}
	}
	slices.SortStableFunc(q.ready[from:], func(a, b item) int { return cmp.Compare(a.hash, b.hash) })
}

// release frees the records that take has returned.
func (q *queue) release(items []item) {
	q.records -= len(items)
	for _, it := range items {
		s := &q.segments[it.segment]
		q.bytes -= it.Size()
		s.waiting--
		if s.waiting > 0 {
			continue
		}
		q.memory.Free(&s.Segment)
		if it.segment != q.open {
			q.free = append(q.free, it.segment)
		}
	}
	if q.taken > len(q.ready)/2 {
		q.ready, q.taken = slices.Delete(q.ready, 0, q.taken), 0
	}
}

// indexBytes returns the memory that orders the records.
func (q *queue) indexBytes() int {
	const each = 24 // This is the size of a run and of an item.
	return (cap(q.runs) + cap(q.ready)) * each
}

// shrink frees the memory of an empty queue. Later records still get new positions, which identify them in a cache.
func (q *queue) shrink() {
	*q = queue{memory: q.memory, segments: make([]segment, 1), created: q.created}
}

// isSparse reports whether a few waiting records keep many segments alive.
func (q *queue) isSparse() bool {
	const slack = 256 << 10
	return q.memory.Bytes() > 4*q.bytes+slack
}

// freeze returns the queue for a snapshot. The records that take has returned precede all others.
func (q *queue) freeze(line *timeline.Timeline) recordlog.FrozenLog {
	time, _ := q.earliest()
	var hash uint32
	if q.taken < len(q.ready) {
		hash = q.ready[q.taken].hash
	}
	f := recordlog.FrozenLog{Line: line, Due: func(time int64) int64 { return time }}
	f.IsLive = func(_ recordlog.Position, r *recordlog.Record) bool {
		return r.Time > time || r.Time == time && r.Hash >= hash
	}
	for i := range q.segments {
		f.Segments = append(f.Segments, q.segments[i].Segment)
	}
	return f
}

// rise stores r in the vacant place i of the heap, or above it.
func (q *queue) rise(i int, r run) {
	for ; i > 0 && r.before(&q.runs[(i-1)/2]); i = (i - 1) / 2 {
		q.runs[i] = q.runs[(i-1)/2]
	}
	q.runs[i] = r
}

// sink replaces the first run with its rest, which usually stays near the top.
func (q *queue) sink(rest run) {
	i := 0
	for child := 1; child < len(q.runs); i, child = child, 2*child+1 {
		if child+1 < len(q.runs) && q.runs[child+1].before(&q.runs[child]) {
			child++
		}
		if rest.before(&q.runs[child]) {
			break
		}
		q.runs[i] = q.runs[child]
	}
	q.runs[i] = rest
}

// pop removes the first run. The last run is usually among the latest, so the vacancy first sinks to a leaf.
func (q *queue) pop() {
	last, i := len(q.runs)-1, 0
	for child := 1; child < last; i, child = child, 2*child+1 {
		if child+1 < last && q.runs[child+1].before(&q.runs[child]) {
			child++
		}
		q.runs[i] = q.runs[child]
	}
	q.rise(i, q.runs[last])
	q.runs = q.runs[:last]
}
