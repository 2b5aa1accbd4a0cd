package splittime

import "github.com/weirstream/weir/internal/gotype/erased"

// First returns a watermark that precedes all records of a split, given its first records with their event times.
// It returns None if the generator makes no watermark from them. wall is the wall clock in milliseconds.
func (s Strategy) First(vals erased.Slice, times []int64, wall int64) int64 {
	t := NewTracker(s)
	for done := 0; done < vals.Len; {
		done += t.OnBatch("", s.Records.Sub(vals, done, vals.Len), times[done:], wall).Taken
	}
	t.Advance()
	first := t.Watermark()
	for _, at := range times {
		if at != None {
			first = min(first, at-1)
		}
	}
	return first
}
