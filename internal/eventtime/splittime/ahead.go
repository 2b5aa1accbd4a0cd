package splittime

import (
	"slices"
	"time"
)

// Ahead holds the times of a split's last records, if all of them were ahead of the time at which they were written.
//
// Either one clock is wrong, or the whole input is ahead. In the first case a correct record follows, and the times are
// forgotten. In the second, each time advances the watermark when the clock has got there. All members are milliseconds.
type Ahead struct {
	// Spans are the times that the clock has yet to reach, in ascending order.
	Spans []Span `json:"spans,omitempty"`
	// Began and Written are when the first and the last of the records were written.
	Began   int64 `json:"began"`
	Written int64 `json:"written"`
	// Read is the wall clock at which the first was read.
	Read int64 `json:"read"`
	// Lag is how far the correct records trailed the clock. The times wait that much longer, or a record that is a minute
	// ahead would soon overtake a replay of yesterday.
	Lag int64 `json:"lag,omitempty"`
	// Alone is true if the split has never had a correct record.
	Alone bool `json:"alone,omitempty"`
}

// Span stands for the event times from From to To. Watermark is the one that follows from To, or None.
type Span struct {
	From      int64 `json:"from"`
	To        int64 `json:"to"`
	Watermark int64 `json:"watermark"`
}

const (
	// Times that are at most spanGap apart share a span. Beyond maxSpans the closest spans are joined, so that an absurd
	// time stays apart from the others.
	spanGap  = int64(time.Second / time.Millisecond)
	maxSpans = 16
	// lasting is the time after which a split that has had nothing but such records is taken to be always ahead.
	lasting = int64(time.Minute / time.Millisecond)
)

// newAhead begins with a record. highest is the split's event time so far, or None.
func newAhead(written, wall, highest int64) Ahead {
	a := Ahead{Began: written, Written: written, Read: wall, Alone: true}
	a.follows(highest)
	return a
}

// follows notes the event time that the split had before the records, or None.
func (a *Ahead) follows(highest int64) {
	if highest != None {
		a.Alone = false
		a.Lag = max(a.Read-highest, 0)
	}
}

// note adds a record with its event time and the watermark that follows from it.
func (a *Ahead) note(at, watermark, written, wall int64) {
	a.noteRecord(written, wall)
	a.add(Span{at, at, watermark})
	// A partition whose only producer is a year ahead must not hold back all other partitions for that year.
	if a.Alone && written-a.Began >= lasting {
		a.add(Span{written, written, Span{at, at, watermark}.watermarkAt(written)})
	}
}

// noteRecord ends the Lag if the clock has got to the first time, and the records are still ahead. The timestamps of the
// source may stand still, so in the long run the wall clock counts too.
func (a *Ahead) noteRecord(written, wall int64) {
	a.Written = written
	clock := written
	if wall-a.Read >= lasting {
		clock = wall
	}
	if len(a.Spans) > 0 && clock >= a.Spans[0].From {
		a.Lag = 0
	}
}

// join adds the times of later records.
func (a *Ahead) join(later *Ahead) {
	a.noteRecord(later.Written, later.Read)
	for _, span := range later.Spans {
		a.add(span)
	}
}

func (a *Ahead) add(span Span) {
	i := len(a.Spans)
	for i > 0 && a.Spans[i-1].From > span.From {
		i--
	}
	if i > 0 && a.Spans[i-1].adjoins(span) {
		i--
		a.Spans[i].extend(span)
	} else {
		a.Spans = slices.Insert(a.Spans, i, span)
	}
	for i+1 < len(a.Spans) && a.Spans[i].adjoins(a.Spans[i+1]) {
		a.joinNext(i)
	}
	if len(a.Spans) > maxSpans {
		a.joinNext(a.closest())
	}
}

func (a *Ahead) joinNext(i int) {
	a.Spans[i].extend(a.Spans[i+1])
	a.Spans = slices.Delete(a.Spans, i+1, i+2)
}

// closest returns the index of the span that has the smallest gap to the next one.
func (a *Ahead) closest() (best int) {
	gap := func(i int) uint64 { return uint64(a.Spans[i+1].From - a.Spans[i].To) }
	for i := range len(a.Spans) - 1 {
		if gap(i) < gap(best) {
			best = i
		}
	}
	return best
}

// isDue reports whether release would remove a time.
func (a *Ahead) isDue(clock int64) bool { return len(a.Spans) > 0 && a.Spans[0].From <= clock-a.Lag }

// release removes the times that the clock has reached. It returns the highest and its watermark, or None twice.
func (a *Ahead) release(clock int64) (at, watermark int64) {
	at, watermark = None, None
	for a.isDue(clock) {
		span := &a.Spans[0]
		at = min(span.To, clock-a.Lag)
		watermark = max(watermark, span.watermarkAt(at))
		if at < span.To {
			span.From = at + 1
		} else {
			a.Spans = slices.Delete(a.Spans, 0, 1)
		}
	}
	return at, min(watermark, End-1)
}

func (a *Ahead) clone() *Ahead {
	c := *a
	c.Spans = slices.Clone(a.Spans)
	return &c
}

// adjoins reports whether a span that does not begin earlier is close enough to become a part of s.
func (s Span) adjoins(later Span) bool { return later.From <= after(s.To, spanGap) }

func (s *Span) extend(later Span) {
	s.To = max(s.To, later.To)
	s.Watermark = max(s.Watermark, later.Watermark)
}

// watermarkAt returns the watermark that trails a time up to To as far as Watermark trails To.
func (s Span) watermarkAt(at int64) int64 {
	earlier := s.To - at
	if overflows := earlier < 0 || s.Watermark < None+earlier; overflows {
		return None
	}
	return s.Watermark - earlier
}
