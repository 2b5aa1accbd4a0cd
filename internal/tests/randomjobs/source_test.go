//go:build long

package randomjobs

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// discoveryInterval is the time between two listings of a topic or a watched folder.
const discoveryInterval = 300 * ms

type strategy = watermark.Strategy[record]

// store is where the test writes the records of a source.
type store interface {
	write(split int, batch []record)
	// seal ends a bounded store.
	seal()
}

// reading adds a source to a job.
type reading func(j *stream.Job, id string, times strategy) records

// sourceKind is a way to read records. For the rules of event time, a watched folder counts as one split.
type sourceKind struct {
	name      string
	maxSplits int
	// bounded is true if the last store ends.
	bounded bool
	// archive is true if the first store has only the records from before the first start.
	archive bool
	// grows is true for a topic that spreads one split over more and more partitions. It has no timeouts, because the model
	// would have to know which of the partitions were idle.
	grows bool
	// assigned is true if the strategy goes to AssignEventTime, which refuses the options that need splits.
	assigned bool
	open     opener
}

// opener returns the stores in the order in which the source reads them.
type opener func(splits int, slow *slowStart) ([]store, reading)

const assignedFolder = "watched folder, then AssignEventTime"

var sourceKinds = []sourceKind{
	{name: "topic", maxSplits: 4, open: openTopic(false)},
	{name: "partition", maxSplits: 1, open: openTopic(false)},
	{name: "bounded topic", maxSplits: 3, bounded: true, open: openTopic(true)},
	{name: "AssignEventTime", maxSplits: 1, assigned: true, open: openAssigned},
	{name: "archive", maxSplits: 3, bounded: true, archive: true, open: openFolder()},
	{name: "watched folder", maxSplits: 1, open: openFolder(file.Watch(discoveryInterval))},
	{name: "watched folder with one reader", maxSplits: 1, open: openFolderWithOneReader},
	{name: assignedFolder, maxSplits: 1, assigned: true, open: openAssignedFolder},
	{name: "growing topic", maxSplits: 1, grows: true, open: openGrowingTopic},
	{name: "archive, then topic", maxSplits: 4, archive: true, open: openArchiveThenTopic},
	{name: "topic, then topic", maxSplits: 3, open: openTwoTopics(false)},
	{name: "topic, then bounded topic", maxSplits: 3, bounded: true, open: openTwoTopics(true)},
}

func openTopic(bounded bool) opener {
	return func(splits int, slow *slowStart) ([]store, reading) {
		t := newTopic(splits, bounded, slow)
		return []store{t}, func(j *stream.Job, id string, times strategy) records { return stream.From(j, id, t, times) }
	}
}

func openGrowingTopic(_ int, slow *slowStart) ([]store, reading) {
	t := newTopic(0, false, slow)
	return []store{growingTopic{t}}, func(j *stream.Job, id string, times strategy) records { return stream.From(j, id, t, times) }
}

func openAssigned(splits int, slow *slowStart) ([]store, reading) {
	t := newTopic(splits, false, slow)
	return []store{t}, func(j *stream.Job, id string, times strategy) records {
		return stream.AssignEventTime(stream.From(j, id, t), id+"-time", times)
	}
}

func openFolder(opts ...file.Option) opener {
	return func(_ int, slow *slowStart) ([]store, reading) {
		f := newFolder(slow)
		return []store{f}, func(j *stream.Job, id string, times strategy) records {
			return stream.From(j, id, f.source(opts...), times)
		}
	}
}

func openAssignedFolder(_ int, slow *slowStart) ([]store, reading) {
	f := newFolder(slow)
	return []store{f}, func(j *stream.Job, id string, times strategy) records {
		return stream.AssignEventTime(stream.From(j, id, f.source(file.Watch(discoveryInterval))), id+"-time", times)
	}
}

func openFolderWithOneReader(_ int, slow *slowStart) ([]store, reading) {
	f := newFolder(slow)
	return []store{f}, func(j *stream.Job, id string, times strategy) records {
		return stream.FromWith(j, id, f.source(file.Watch(discoveryInterval)), []stream.Option{stream.Parallelism(1)}, times)
	}
}

func openArchiveThenTopic(splits int, slow *slowStart) ([]store, reading) {
	f, t := newFolder(slow), newTopic(splits, false, slow)
	return []store{f, t}, func(j *stream.Job, id string, times strategy) records {
		return stream.From(j, id, hybrid.Then(hybrid.New(f.source()), t), times)
	}
}

func openTwoTopics(bounded bool) opener {
	return func(splits int, slow *slowStart) ([]store, reading) {
		first, second := newTopic(splits, true, slow), newTopic(splits, bounded, slow)
		return []store{first, second}, func(j *stream.Job, id string, times strategy) records {
			return stream.From(j, id, hybrid.Then(hybrid.New(first), second), times)
		}
	}
}

// sourcePlan is a source with the options of its watermark strategy.
type sourcePlan struct {
	sourceKind
	splits  int
	options []string
	// datedBack is true if a branch dates the records of the source back.
	datedBack bool
}

func (s sourcePlan) has(option string) bool { return slices.Contains(s.options, option) }

func drawSource(r *rand.Rand, kinds []sourceKind) sourcePlan {
	s := sourcePlan{sourceKind: pick(r, kinds...)}
	s.splits = 1 + r.IntN(s.maxSplits)
	add := func(option string, chosen bool) {
		if chosen {
			s.options = append(s.options, option)
		}
	}
	add("Idle", !s.grows && !oneIn(r, 3))
	// Each subtask of an assigner follows the clock by its own quiet time, and the model does not know which gets a file.
	add("FollowWallClock", !s.grows && !s.has("Idle") && oneIn(r, 5) && s.name != assignedFolder)
	add("Punctuated", oneIn(r, 4))
	add("wrong clocks", oneIn(r, 5))
	add("Align", !s.assigned && oneIn(r, 5))
	return s
}

// strategy returns a strategy whose watermark is disorder + 1 ms behind the greatest time.
func (s sourcePlan) strategy(disorder int64, timeout time.Duration) strategy {
	times := watermark.Bounded(millis(disorder), record.time)
	if s.has("Punctuated") {
		punctuate := func(_ record, at time.Time) (time.Time, bool) { return at.Add(-millis(disorder + 1)), true }
		times = watermark.Custom(watermark.Punctuated(punctuate), record.time)
	} else if disorder == 0 {
		times = watermark.Monotonous(record.time)
	}
	for _, option := range s.options {
		switch option {
		case "Idle":
			times = times.Idle(timeout)
		case "FollowWallClock":
			times = times.FollowWallClock(timeout)
		case "Align":
			times = times.Align("all", roundLength*ms/2).AlignInterval(discoveryInterval)
		}
	}
	return times
}
