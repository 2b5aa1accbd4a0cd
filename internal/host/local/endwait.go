package local

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
)

// endWait measures the progress of a job that is stopping, or of an attempt that has
// failed, and says what it waits for.
//
// Progress is a step of the coordinator, snapshot data that is read or written, or a
// task that processes records or fires timers. Work of tasks does not count while
// another task or an enumerator is blocked: the stop needs all of them, and sources
// or timers could keep the other tasks busy for ever. While records that wait for a retry
// hold up a drain, only records count: retries and checkpoints could also go on for ever.
type endWait struct {
	// attempt is nil while the job starts or pauses between attempts.
	attempt  *attempt
	stopping bool

	waited, nextReport time.Duration
	// steps is the last sum of the coordinator's steps and the storage's transfers.
	steps int64
	// sinceStep and sinceWork are the times since steps changed and since a task worked.
	sinceStep, sinceWork time.Duration
	tasks                map[stage.TaskID]taskSample
	// retried describes the waiting records that hold up a drain, by operator. records is the last count of the
	// records of all tasks less their number, and sinceRecords the time since it changed.
	retried      map[string]stage.WaitingRecords
	records      int64
	sinceRecords time.Duration
}

// taskSample is the last observation of a task.
type taskSample struct {
	records int64
	busy    time.Duration
	// blockedFor is how long the task has neither worked nor waited for input or for
	// room in its output. It has spent that time in one call of the job's code.
	blockedFor time.Duration
}

func newEndWait(a *attempt, stopping bool) *endWait {
	w := &endWait{attempt: a, stopping: stopping, nextReport: firstWaitReport}
	w.observe(0)
	return w
}

// observe takes a sample, elapsed after the one before.
func (w *endWait) observe(elapsed time.Duration) {
	w.waited += elapsed
	w.sinceStep += elapsed
	w.sinceWork += elapsed
	a := w.attempt
	if a == nil {
		return
	}
	if steps := a.coordinator.Status().Stop.Steps + a.progress.transfers.Load(); steps != w.steps || a.progress.assumed() {
		w.steps, w.sinceStep = steps, 0
	}
	if w.observeTasks(elapsed) && len(a.master.AwaitedEnumerators()) == 0 {
		w.sinceWork = 0
	}
	w.observeRetries(elapsed)
}

// observeRetries samples the records that wait for a retry. It follows observeTasks.
func (w *endWait) observeRetries(elapsed time.Duration) {
	w.retried = map[string]stage.WaitingRecords{}
	var records int64
	if w.attempt.coordinator.Status().Stop.Draining {
		for id, subtasks := range w.attempt.wiring.Load().metrics {
			if waiting := stage.WaitingIn(subtasks); waiting.Full || waiting.DelaysEnd {
				w.retried[id] = waiting
				records -= waiting.Records // An outcome must not cancel out the result that it emits.
			}
		}
	}
	for _, t := range w.tasks {
		records += t.records
	}
	w.sinceRecords += elapsed
	if len(w.retried) == 0 || records != w.records {
		w.records, w.sinceRecords = records, 0
	}
}

// observeTasks samples the running tasks and reports whether any has worked.
func (w *endWait) observeTasks(elapsed time.Duration) (anyWorked bool) {
	a, samples := w.attempt, map[stage.TaskID]taskSample{}
	wiring := a.wiring.Load()
	for _, t := range a.liveTasks.list() {
		u, before := wiring.utilization[t], w.tasks[t]
		now := taskSample{busy: time.Duration(u.Busy.Load())}
		for _, n := range a.stages[t.Stage].Nodes {
			m := wiring.metrics[n.ID][t.Subtask]
			now.records += m.RecordsIn.Load() + m.RecordsOut.Load()
		}
		// Timers that emit nothing show only as busy time. An idle task that wakes up
		// now and then is busy for far less than a tenth of the time.
		worked := now.records != before.records || now.busy-before.busy > elapsed/10
		if !worked && !u.Waiting.Load() {
			now.blockedFor = before.blockedFor + elapsed
		}
		samples[t], anyWorked = now, anyWorked || worked
	}
	w.tasks = samples
	return anyWorked
}

// stalledFor returns the time since the last progress.
func (w *endWait) stalledFor() time.Duration {
	withoutWork := w.sinceWork
	for _, s := range w.tasks {
		withoutWork = max(withoutWork, s.blockedFor)
	}
	return max(min(w.sinceStep, withoutWork), w.sinceRecords)
}

// describe completes "waiting for", with the likely causes that are known.
func (w *endWait) describe(monitor *health.Monitor) string {
	parts := []string{w.awaited()}
	var blocked []stage.TaskID
	for t, s := range w.tasks {
		if s.blockedFor > 0 && s.blockedFor >= w.stalledFor() {
			blocked = append(blocked, t)
		}
	}
	if r := monitor.Restore(); r != nil {
		parts = append(parts, r.String())
	} else if len(blocked) > 0 {
		parts = append(parts, "a call of a function, source or sink has not returned in "+coord.DescribeTasks(blocked)+w.operatorsOf(blocked))
	}
	for _, id := range slices.Sorted(maps.Keys(w.retried)) {
		r := w.retried[id]
		parts = append(parts, fmt.Sprintf("operator %s has %s waiting for a retry; start the job again, and end it "+
			"with a plain stop, which keeps them; the error of the oldest: %s",
			id, humanize.Count(r.Records, "record"), r.Cause))
	}
	for _, p := range monitor.Problems() {
		text := p.Operation
		if p.Operator != "" {
			text += " in operator " + p.Operator
		}
		if p.Address != "" {
			text += " at " + p.Address
		}
		parts = append(parts, fmt.Sprintf("%s keeps failing: %s", text, p.Cause))
	}
	return strings.Join(parts, "; ")
}

// awaited names the step that the job needs next in order to end.
func (w *endWait) awaited() string {
	a := w.attempt
	if a == nil {
		return "the interrupted start of the job to return"
	}
	enumerators := a.master.AwaitedEnumerators()
	if a.ctx.Err() != nil {
		if tasks := a.liveTasks.list(); len(tasks) > 0 {
			return coord.DescribeTasks(tasks) + " to end"
		}
		enumerators = a.master.RunningEnumerators()
	}
	if len(enumerators) > 0 {
		slices.Sort(enumerators)
		return "the enumerator of source " + strings.Join(enumerators, ", ")
	}
	if step := a.coordinator.Status().Stop.WaitsFor; step != "" {
		return step
	}
	return "the storage or the committer of a sink to return"
}

// operatorsOf lists the operators that the tasks run.
func (w *endWait) operatorsOf(tasks []stage.TaskID) string {
	var ids []string
	for _, s := range w.attempt.master.Plan().Stages {
		if slices.ContainsFunc(tasks, func(t stage.TaskID) bool { return t.Stage == s.ID }) {
			for _, n := range s.Nodes {
				ids = append(ids, n.ID)
			}
		}
	}
	return " (operators " + strings.Join(ids, ", ") + ")"
}
