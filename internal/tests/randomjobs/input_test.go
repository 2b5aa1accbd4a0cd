//go:build long

package randomjobs

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// The input is written in rounds. The first begins at the event time origin, and each spans roundLength milliseconds.
// A split ends its part of a round with a record at the round's last time, so that the splits are then level: they have
// the same watermark.
const (
	origin      = 1000
	roundLength = 40
)

// input writes the records of all sources, and keeps what the rules of event time need to know about them.
type input struct {
	random   *rand.Rand
	disorder int64
	// timeout is the duration of Idle and of FollowWallClock.
	timeout time.Duration
	// clock is the end of the newest round.
	clock   int64
	sources []*source
	splits  []*split
	// moved is true if a split has got newer records that the job is not known to have read. fed is true if the current
	// attempt has any records to read.
	moved, fed bool
}

type source struct {
	sourcePlan
	slowStart
	// stores has the stores that are not sealed. The first gets the records.
	stores  []store
	read    reading
	splits  []*split
	written []record
	// overtaken has, for each source, the greatest event time that one of its splits has reached while a split of this
	// source was ignored.
	overtaken map[*source]int64
	// pausedAt is the greatest event time of the job at which a split of the source may have been idle.
	pausedAt int64
	// inRun is true while a scheduled run reads a backlog of the source.
	inRun bool
	// branchIgnored is true if the branch of datedBack may have been overtaken in this attempt. It never catches up,
	// because the job cannot know how far its times trail those of another source.
	branchIgnored bool
}

func (s *source) ended() bool { return len(s.stores) == 0 }

// progress is the greatest event time in a split, and the time of the last write.
type progress struct {
	reached int64
	written time.Time
}

type split struct {
	source *source
	index  int
	progress
	// seen is the progress that the job is known to have read. It is at watermark.End once the split has ended.
	seen progress
	// ignored is true if the split may have been overtaken while it was idle, and may not have caught up.
	ignored bool
	// asleep is true if the split must be idle.
	asleep bool
	// followed is the greatest watermark that FollowWallClock may have given to the split.
	followed int64
}

// newInput returns an input that has its first round.
func newInput(p *plan, timeout time.Duration) *input {
	in := &input{random: rand.New(rand.NewPCG(p.seed, 2)), disorder: p.disorder, timeout: timeout, clock: origin}
	for _, planned := range p.sources {
		s := &source{sourcePlan: planned, overtaken: map[*source]int64{}}
		s.stores, s.read = s.open(planned.splits, &s.slowStart)
		for i := range planned.splits {
			start := progress{origin, time.Now()}
			s.splits = append(s.splits, &split{source: s, index: i, progress: start, seen: start})
		}
		in.sources = append(in.sources, s)
		in.splits = append(in.splits, s.splits...)
	}
	in.round(in.open())
	for _, s := range in.sources {
		if s.archive {
			in.seal(s)
		}
	}
	return in
}

// open returns the splits that can get records.
func (in *input) open() []*split {
	return filtered(in.splits, func(s *split) bool { return !s.source.ended() })
}

// some returns about half of the open splits.
func (in *input) some() []*split {
	return filtered(in.open(), func(*split) bool { return oneIn(in.random, 2) })
}

// allButOne returns the open splits without one of them.
func (in *input) allButOne() []*split {
	open := in.open()
	i := in.random.IntN(len(open))
	return slices.Delete(open, i, i+1)
}

func (in *input) level() bool {
	return !slices.ContainsFunc(in.open(), func(s *split) bool { return s.reached < in.clock })
}

// round writes a new round to some splits. A split that has missed rounds also gets their records.
func (in *input) round(splits []*split) {
	in.clock += roundLength
	for _, s := range splits {
		in.fill(s, in.clock)
	}
}

// fill writes records up to an event time. If the split has reached that time, it gets one record, which wakes it up
// without moving its watermark.
func (in *input) fill(s *split, until int64) {
	var batch []record
	add := func(at int64) {
		batch = append(batch, record{Key: in.random.Int64N(keys), At: at, Text: fmt.Sprint("split ", s.index)})
	}
	for at := s.reached; at < until; at += in.random.Int64N(3 + 2*int64(len(s.source.splits))) {
		add(at - in.random.Int64N(in.disorder+1))
	}
	add(until)
	if s.source.has("wrong clocks") && oneIn(in.random, 2) {
		batch = slices.Insert(batch, in.random.IntN(len(batch)+1), in.wrongClock())
	}
	for i := 0; s.source.grows && i < maxPartitions; i++ { // Each partition must reach that time.
		add(until)
	}
	in.moved = in.moved || until > s.reached
	in.fed = true
	s.progress = progress{until, time.Now()}
	s.asleep = false
	s.source.written = append(s.source.written, batch...)
	s.source.stores[0].write(s.index, batch)
}

// wrongClock returns a record from the future. The model of event time ignores it, so it excuses no late record.
func (in *input) wrongClock() record {
	ahead := pick(in.random, 30*time.Minute, 5*time.Hour, 365*24*time.Hour)
	return record{Key: in.random.Int64N(keys), At: time.Now().Add(ahead).UnixMilli(), Text: "wrong clock"}
}

// seal makes a source switch to its next store, or end. The next store must begin where all splits of this one end.
func (in *input) seal(s *source) {
	for _, split := range s.splits {
		if split.reached < in.clock {
			in.fill(split, in.clock)
		}
		split.asleep = false
	}
	s.stores[0].seal()
	s.stores = s.stores[1:]
}

func (s *source) canSeal() bool { return len(s.stores) > 1 || len(s.stores) == 1 && s.bounded }

// sealAll seals all bounded stores.
func (in *input) sealAll() {
	for _, s := range in.sources {
		for s.canSeal() {
			in.seal(s)
		}
	}
}
