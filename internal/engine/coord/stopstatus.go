package coord

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/engine/stage"
)

// StopStatus describes the coordinator's progress toward the end of the job.
type StopStatus struct {
	// Requested is true once a suspend or a stop with a savepoint has been accepted,
	// and stays true when the attempt ends. The end of the input is not a request.
	Requested bool
	// Draining is true while a drain waits for the tasks to process the rest of their input.
	Draining bool
	// WaitsFor names what the coordinator needs next in order to end the job, for
	// example "sink out to commit". It is empty if the job is not ending or has ended.
	WaitsFor string
	// Steps counts the acknowledgements, storage results and commits that the
	// coordinator has received, and the reports of progress from restores and running commits.
	Steps int64
}

// stopStatus omits WaitsFor.
func (d *driver) stopStatus() StopStatus {
	c := d.core
	stopsAtBarrier := c.stop != nil && c.stop.barrier
	d.stopRequested = d.stopRequested || c.draining != nil || stopsAtBarrier
	return StopStatus{Requested: d.stopRequested || c.holdsStop(), Draining: c.draining != nil, Steps: d.steps}
}

func (c *Core) holdsStop() bool {
	return slices.ContainsFunc(c.held, func(r Requested) bool { return r.Stop })
}

// stopWaitsForLocked returns StopStatus.WaitsFor. It visits all tasks, so it runs only when the status is read.
func (c *Coordinator) stopWaitsForLocked() string {
	if c.mu.core == nil {
		return ""
	}
	return c.mu.core.stopWaitsFor(maps.Keys(c.mu.uncommitted))
}

func (c *Core) stopWaitsFor(committing iter.Seq[string]) string {
	s := c.stop
	switch {
	case c.ended:
		return ""
	case c.holdsStop():
		return "a failed region to restart"
	case c.openings.restoring > 0 && (s != nil || c.draining != nil):
		return "the restore of the state"
	case c.draining != nil:
		running := func(yield func(stage.TaskID) bool) {
			for t, ended := range c.tasks {
				if !ended && !yield(t) {
					return
				}
			}
		}
		return describeTasks(running) + " to process the rest of the input"
	case s == nil && c.cancel == notCanceled:
		return ""
	case s != nil && s.phase == stopWanted:
		return "the next try of the final snapshot"
	case s != nil && s.phase == stopPending && len(s.snapshot.waiting) > 0:
		return fmt.Sprintf("%s to acknowledge snapshot %d", describeTasks(maps.Keys(s.snapshot.waiting)), s.snapshot.id)
	case c.publishing != nil:
		return fmt.Sprintf("the storage to write the metadata of snapshot %d", c.publishing.id)
	case s != nil && s.phase == stopCommitting, c.cancel == cancelCommitting:
		if sinks := slices.Sorted(committing); len(sinks) > 0 {
			return "sink " + strings.Join(sinks, ", ") + " to commit"
		}
		return "the sinks to commit"
	}
	return "the storage to record the end of the job"
}

// DescribeTasks names tasks in a message, like "tasks count/0, count/1 and 6 more".
func DescribeTasks(tasks []stage.TaskID) string { return describeTasks(slices.Values(tasks)) }

// describeTasks sorts only the tasks that it names, because a stop calls it while it holds the coordinator's lock.
func describeTasks(tasks iter.Seq[stage.TaskID]) string {
	const shown = 4
	var first []stage.TaskID
	count := 0
	for t := range tasks {
		count++
		if len(first) < shown || compareTasks(t, first[shown-1]) < 0 {
			at, _ := slices.BinarySearchFunc(first, t, compareTasks)
			first = slices.Insert(first, at, t)[:min(count, shown)]
		}
	}
	names := taskNames(first)
	switch {
	case count == 1:
		return "task " + names[0]
	case count > shown:
		return fmt.Sprintf("tasks %s and %d more", strings.Join(names, ", "), count-shown)
	}
	return "tasks " + strings.Join(names, ", ")
}
