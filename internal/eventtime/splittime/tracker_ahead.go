package splittime

import (
	"time"

	"github.com/weirstream/weir/internal/base/amortize"
	"github.com/weirstream/weir/internal/base/ordered"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// This file has what a Tracker does with records that are ahead; see Ahead.

// aheadSplits is what all splits share.
type aheadSplits struct {
	// count and last are the results of Tracker.Ahead and Tracker.LastAhead.
	count, last int64
	// waiting holds the splits that have waiting times, by channel.
	waiting ordered.Map[int, *split]
	passes  amortize.Schedule
	// finished has the times of the released splits that had no correct record, or is nil.
	finished *Ahead
}

// splitAhead is the part of one split.
type splitAhead struct {
	// highest is the greatest event time that has counted, or None.
	highest int64
	// times is valid if waits is true.
	times Ahead
	waits bool
	// records is the number of records behind times. since is idleClocks.running at the first of them, or at a restore.
	records, since int64
	// generator sees the records that are ahead, which must not reach the split's own generator. It may be nil.
	generator Generator
}

// In a backlog, a time that is ahead is due when the records that were written before it have been read. The source's
// timestamps show that, or the reader's confirmation. If the timestamps have nothing to do with the event times and no
// confirmation comes, the wall clock takes over after these limits, so that state does not grow forever.
const (
	unconfirmedWait = int64(10 * time.Second / time.Millisecond)
	longestRun      = 100_000
)

// Ahead returns the number of records so far that were ahead by more than MaxAhead.
func (s *Tracker) Ahead() int64 { return s.ahead.count }

// LastAhead returns the event time of the last record that Ahead has counted.
func (s *Tracker) LastAhead() int64 { return s.ahead.last }

// stamps are the times of a batch.
type stamps struct {
	times []int64
	// source has the source's timestamps, or is nil.
	source []int64
	wall   int64
	// maxAhead is the result of MaxAheadAt.
	maxAhead int64
}

// written returns when record i was written.
func (b *stamps) written(i int) int64 {
	if b.source == nil || b.source[i] == None {
		return b.wall
	}
	return min(b.source[i], b.wall)
}

func (b *stamps) isAhead(i int) bool { return b.times[i] > after(b.written(i), b.maxAhead) }

// counts reports whether record i may advance the watermark.
func (b *stamps) counts(i int) bool { return b.times[i] != None && !b.isAhead(i) }

// mayBeAhead reports whether the records must be checked one by one. highest is their greatest time.
func (b *stamps) mayBeAhead(highest int64) bool {
	if highest > after(b.wall, b.maxAhead) {
		return true
	}
	times := b.times[:len(b.source)]
	for i, source := range b.source {
		if times[i] > source && b.isAhead(i) {
			return true
		}
	}
	return false
}

// sortOut takes the first n records of a batch in which some are ahead.
func (s *Tracker) sortOut(sp *split, vals erased.Slice, b *stamps, n int) {
	for i, at := range b.times[:n] {
		if !b.isAhead(i) {
			s.noteCorrect(sp, at)
			continue
		}
		s.ahead.count++
		s.ahead.last = at
		a := &sp.ahead
		if !a.waits {
			s.beginWait(sp, newAhead(b.written(i), b.wall, a.highest))
		}
		a.records++
		a.times.note(at, s.watermarkOf(sp, vals, b.times, i), b.written(i), b.wall)
	}
}

// noteCorrect takes the time of a record that is not ahead. Only a record that advances event time shows that the split
// can do without the waiting times.
func (s *Tracker) noteCorrect(sp *split, at int64) {
	if at <= sp.ahead.highest {
		return
	}
	sp.ahead.highest = at
	s.ahead.finished = nil
	sp.ahead.waits = false // The next pass removes the split from aheadSplits.waiting.
}

func (s *Tracker) beginWait(sp *split, times Ahead) {
	a := &sp.ahead
	times.Spans = append(a.times.Spans[:0], times.Spans...)
	a.times, a.waits = times, true
	a.records, a.since = 0, s.clocks.running
	s.ahead.waiting.Set(sp.channel, sp)
}

// watermarkOf returns the watermark that follows from record i, which is ahead.
func (s *Tracker) watermarkOf(sp *split, vals erased.Slice, times []int64, i int) int64 {
	if g, isBounded := sp.generator.(*bounded); isBounded {
		alone := bounded{highest: times[i], bound: g.bound}
		return alone.Current()
	}
	a := &sp.ahead
	// A generator that is beyond the record has seen a time that is further ahead, and cannot forget it.
	if a.generator == nil || a.generator.Current() > times[i] {
		a.generator = s.strategy.Generate()
	}
	if a.generator == nil {
		return None
	}
	a.generator.OnBatch(s.strategy.Records.Sub(vals, i, i+1), times[i:i+1])
	return a.generator.Current()
}

// HasAhead reports whether ReleaseAhead may have anything to do.
func (s *Tracker) HasAhead() bool { return s.ahead.waiting.Len() > 0 || s.ahead.finished != nil }

// ReleaseAhead lets the times that were ahead count once the clock has reached them. Call it between Tick and Advance, and
// only if OnBatch has seen all records that the reader has returned. wall is the wall clock in milliseconds. The records
// that were written before readUntil have been read. readUntil is None if the caller knows no such time.
func (s *Tracker) ReleaseAhead(wall, readUntil int64) {
	if f := s.ahead.finished; f != nil && s.Len() == 0 {
		_, watermark := f.release(wall)
		s.advanced = s.advanced || watermark > s.finished
		s.finished = max(s.finished, watermark)
	}
	n := s.ahead.waiting.Len()
	if n == 0 || readUntil == None && !s.ahead.passes.Due(n) {
		return
	}
	for channel, sp := range s.ahead.waiting.All() {
		if !sp.ahead.waits {
			s.ahead.waiting.Delete(channel)
		} else if sp.ahead.times.isDue(wall) {
			s.releaseTimes(sp, min(wall, max(readUntil, s.clockOf(sp, wall))))
		}
	}
}

// clockOf returns the time before which all records of a waiting split have been read.
func (s *Tracker) clockOf(sp *split, wall int64) int64 {
	a := &sp.ahead
	if a.records >= longestRun {
		return wall
	}
	if s.caughtUp != nil {
		switch at, confirms := s.caughtUp(sp.id); {
		case confirms && at.IsZero():
			return a.times.Written
		case confirms:
			return max(a.times.Written, at.UnixMilli())
		}
	}
	if waited := s.clocks.running - a.since; waited < unconfirmedWait {
		return a.times.Written + waited
	}
	return wall
}

// releaseTimes treats the times that are due like records that arrive now.
func (s *Tracker) releaseTimes(sp *split, clock int64) {
	at, watermark := sp.ahead.times.release(clock)
	sp.ahead.highest = max(sp.ahead.highest, at)
	if watermark <= s.combined.channels[sp.channel].watermark {
		return
	}
	s.advance(sp, watermark)
	if s.strategy.Idle == 0 || watermark <= s.combined.output {
		return
	}
	sp.sawRecords = true
	if s.combined.channels[sp.channel].state == idle { // Later operators ignore the watermark of an idle split.
		s.combined.setState(sp.channel, active, false)
		s.busy.Set(sp.channel, sp)
	}
}

// finishAhead keeps the times of a split that ends without a correct record. Otherwise a folder whose files are always
// ahead would never have a watermark.
func (s *Tracker) finishAhead(sp *split) {
	s.ahead.waiting.Delete(sp.channel)
	if a := &sp.ahead; a.waits && a.times.Alone {
		a.times.follows(s.finished)
		s.RestoreFinishedAhead(&a.times)
	}
}

// RestoreFinishedAhead adds a Saved.Ahead, which may be nil.
func (s *Tracker) RestoreFinishedAhead(times *Ahead) {
	switch {
	case times == nil:
	case s.ahead.finished == nil:
		s.ahead.finished = times.clone()
	default:
		s.ahead.finished.join(times)
	}
}

// saveFinishedAhead returns Saved.Ahead.
func (s *Tracker) saveFinishedAhead() *Ahead {
	if f := s.ahead.finished; f != nil && len(f.Spans) > 0 {
		return f.clone()
	}
	return nil
}

// restoreAhead is the part of Restore for these times. The split may already have had records.
func (s *Tracker) restoreAhead(sp *split, saved Split) {
	a := &sp.ahead
	hadCorrectRecord := a.highest != None
	a.highest = max(a.highest, saved.Watermark)
	switch {
	case hadCorrectRecord || sp.generator == nil:
	case saved.Ahead != nil:
		times := saved.Ahead.clone()
		if a.waits {
			times.join(&a.times)
		}
		s.beginWait(sp, *times)
	case a.waits:
		a.times.follows(saved.Watermark)
	}
}
