package flink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
)

// PollInterval is the time between two calls of Watcher.Poll that its limits assume.
const PollInterval = time.Second

// The limits of a Watcher, in consecutive polls.
const (
	// maxUnreachable allows for the election of another JobManager.
	maxUnreachable = 300
	// maxUnknown allows a new JobManager to recover its jobs.
	maxUnknown = 60
	// slotWarningAfter is longer than a deployment on free slots takes.
	slotWarningAfter = 10
)

// EventKind is the kind of an Event. Except for Warning, the values are those of the progress
// output.
type EventKind string

// The kinds of events.
const (
	Started          EventKind = "started"
	Checkpoint       EventKind = "checkpoint"
	CheckpointFailed EventKind = "checkpoint failed"
	Failed           EventKind = "failed"
	Restarting       EventKind = "restarting"
	Warning          EventKind = "warning"
)

// Event is something that happened to a job.
type Event struct {
	Kind EventKind
	// Checkpoint is Flink's id of the event's checkpoint. For Started it is the restored one, or 0.
	Checkpoint int64
	Duration   time.Duration
	// Text is the cause of a failure, or the warning.
	Text string
	// Status is the job's status immediately after the event.
	Status Status
}

// Status is the state of a job with its totals.
type Status struct {
	// State is Initializing until all tasks run for the first time, and Restarting until they run
	// again. The other values are Running, Finished, Canceled and Failed.
	State rest.JobState
	// Starts counts the deployments that were seen running.
	Starts, Restarts               int64
	Checkpoints, FailedCheckpoints int64
	// LastCheckpoint and LastDuration describe the newest completed checkpoint.
	LastCheckpoint int64
	LastDuration   time.Duration
	Records        Records
	// Failure is the root cause of the newest failure.
	Failure string
	// StopSavepoint is the path of Weir's savepoint if the job was stopped with one.
	StopSavepoint string
}

// Watcher derives the events of one job from successive responses of the cluster. It is not safe
// for concurrent use.
type Watcher struct {
	client  Client
	id      string
	status  Status
	events  []Event
	records recordCounter

	// deployed and failedAt are the cluster's times of the last reported start and failure.
	deployed, failedAt int64
	// restartDue is true between a Failed event and its Restarting event, and restartTold between
	// that event and the next start.
	restartDue, restartTold bool
	// reported holds the ids and trigger times of the ended checkpoints in Flink's history.
	reported  map[[2]int64]bool
	completed runningTotal
	// unreachable, unknown and waiting count consecutive polls.
	unreachable, unknown, waiting int
	warnedOfMetrics               bool
}

// Watch returns a watcher for the job with this id, which runs plan.
func (c Client) Watch(id string, plan *graph.Plan) *Watcher {
	return &Watcher{
		client: c, id: id, status: Status{State: rest.Initializing},
		records: recordCounter{plan: plan, gauges: map[[2]string]*runningTotal{}},
	}
}

// Status returns the status as of the last poll.
func (w *Watcher) Status() Status { return w.status }

// Poll queries the cluster and returns the events since the previous poll. A failed request is a
// Warning at first. Poll returns an error if ctx ends or the failures exceed the limits.
func (w *Watcher) Poll(ctx context.Context) ([]Event, error) {
	w.events = nil
	var job jobDetails
	var exceptions rest.Exceptions
	var checkpoints rest.Checkpoints
	// The job is read first, so that the failures are at least as new as its state.
	err := w.client.get(ctx, jobPath(w.id), &job)
	if err == nil && job.State != rest.Initializing {
		err = w.client.get(ctx, jobPath(w.id)+"/exceptions", &exceptions)
	}
	if err == nil && job.State != rest.Initializing {
		// A job has no statistics if it failed, or still waits, before its first deployment.
		if checkpoints, err = w.client.Checkpoints(ctx, w.id); hasStatus(err, http.StatusNotFound) {
			err = nil
		}
	}
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil:
		err = w.noteError(Explain(err))
		return w.events, err
	case w.unreachable > 0:
		w.unreachable, w.unknown = 0, 0
	}
	if failures := exceptions.History.Entries; w.status.Starts > 0 && len(failures) > 0 {
		w.noteCheckpoints(checkpoints, failures[0].Timestamp)
	}
	w.noteFailures(exceptions.History.Entries)
	w.noteDeployment(job, checkpoints.Latest.Restored)
	if w.status.Starts > 0 || ended(job.State) {
		w.noteCheckpoints(checkpoints, math.MaxInt64)
	}
	w.noteWaiting(ctx, job)
	if ended(job.State) {
		w.status.State = job.State
		if job.State == rest.Finished {
			w.status.StopSavepoint = stopSavepoint(checkpoints)
		}
	}
	w.noteRecords(ctx, job)
	return w.events, nil
}

// stopSavepoint returns the path of Weir's savepoint if the job's last savepoint is that of a stop, or "".
func stopSavepoint(doc rest.Checkpoints) string {
	if s := doc.Latest.Savepoint; s != nil && s.Type == "SYNC_SAVEPOINT" {
		return WeirSavepoint(s.Path)
	}
	return ""
}

func (w *Watcher) emit(e Event) {
	e.Status = w.status
	w.events = append(w.events, e)
}

func (w *Watcher) warn(format string, args ...any) {
	w.emit(Event{Kind: Warning, Text: fmt.Sprintf(format, args...)})
}

func (w *Watcher) noteError(err error) error {
	w.unreachable++
	if hasStatus(err, http.StatusNotFound) {
		w.unknown++
	}
	switch {
	case w.unknown >= maxUnknown:
		return errors.New("the cluster no longer knows the job; a JobManager without high availability loses its jobs when it restarts. Submit the job again: it resumes from its last checkpoint")
	case w.unreachable >= maxUnreachable:
		return fmt.Errorf("the cluster has not answered for %d requests; the job may still be running: %w", w.unreachable, err)
	case w.unreachable%30 == 1:
		w.warn("the cluster does not report on the job; trying again for at least %v: %v", time.Duration(min(maxUnreachable-w.unreachable, maxUnknown-w.unknown))*PollInterval, err)
	}
	return nil
}

// noteFailures reports the new entries of the exception history, which lists the newest first.
func (w *Watcher) noteFailures(entries []rest.ExceptionEntry) {
	for _, e := range slices.Backward(entries) {
		if e.Timestamp <= w.failedAt {
			continue
		}
		if w.restartDue {
			w.restart()
		}
		w.failedAt, w.restartDue = e.Timestamp, true
		w.status.State, w.status.Failure = rest.Restarting, RootCause(e.Stacktrace)
		w.emit(Event{Kind: Failed, Text: w.status.Failure})
	}
}

func (w *Watcher) restart() {
	w.restartDue, w.restartTold = false, true
	w.status.State = rest.Restarting
	w.status.Restarts++
	w.emit(Event{Kind: Restarting})
}

// noteDeployment reports restarts and starts. A job also restarts without a failure, when Flink
// rescales it or another JobManager recovers it.
func (w *Watcher) noteDeployment(job jobDetails, restored *rest.Restored) {
	var deployed int64
	runs := job.State == rest.Running || job.State == rest.Finished
	for _, v := range job.Vertices {
		deployed = max(deployed, v.StartTime)
		runs = runs && (v.Status == "RUNNING" || v.Status == "FINISHED")
	}
	// The details of the job may be older than the last failure.
	current := deployed > w.failedAt
	if w.restartDue && (current || job.State == rest.Restarting) {
		w.restart()
	}
	if !runs || !current || deployed == w.deployed {
		if job.State == rest.Restarting {
			w.status.State = rest.Restarting
		}
		return
	}
	if w.status.Starts > 0 && !w.restartTold {
		w.restart()
	}
	w.deployed, w.restartTold = deployed, false
	w.status.State = rest.Running
	w.status.Starts++
	e := Event{Kind: Started}
	if restored != nil {
		e.Checkpoint = restored.ID
	}
	w.emit(e)
}

// noteCheckpoints reports the ended checkpoints that were triggered before the cluster's time until.
// Flink's history is short, so the total may grow by more than the number of events.
func (w *Watcher) noteCheckpoints(doc rest.Checkpoints, until int64) {
	if len(doc.History) == 0 {
		return
	}
	w.status.Checkpoints += w.completed.advance(doc.Counts.Completed)
	before := w.reported
	w.reported = map[[2]int64]bool{}
	for _, c := range slices.SortedFunc(slices.Values(doc.History), func(a, b rest.Checkpoint) int { return cmp.Compare(a.ID, b.ID) }) {
		key := [2]int64{c.ID, c.Triggered}
		if c.Status == rest.CheckpointInProgress || c.Triggered >= until && !before[key] {
			continue
		}
		w.reported[key] = true
		switch {
		case before[key]:
		case c.Status == rest.CheckpointCompleted:
			w.status.LastCheckpoint, w.status.LastDuration = c.ID, time.Duration(c.Duration)*time.Millisecond
			w.emit(Event{Kind: Checkpoint, Checkpoint: c.ID, Duration: w.status.LastDuration})
		default:
			// Flink's own count includes requests that it refused while the tasks were starting.
			w.status.FailedCheckpoints++
			w.emit(Event{Kind: CheckpointFailed, Checkpoint: c.ID, Text: c.FailureDescription})
		}
	}
}

// noteWaiting warns once for each time that the job waits for slots.
func (w *Watcher) noteWaiting(ctx context.Context, job jobDetails) {
	if !job.waitsForSlots() {
		w.waiting = 0
		return
	}
	w.waiting++
	if w.waiting != slotWarningAfter {
		return
	}
	slots := ""
	if o, err := w.client.Overview(ctx); err == nil {
		slots = fmt.Sprintf(" (the cluster has %s, %d free)", humanize.Count(o.SlotsTotal, "slot"), o.SlotsAvailable)
	}
	w.warn("the job waits for slots%s: add TaskManagers, end other jobs, or submit with a lower --parallelism", slots)
}

func (w *Watcher) noteRecords(ctx context.Context, job jobDetails) {
	if w.status.State != rest.Running {
		return
	}
	for _, v := range job.Vertices {
		if err := w.records.sample(ctx, w.client, w.id, v.ID); err != nil {
			if !w.warnedOfMetrics && ctx.Err() == nil {
				w.warn("the record counts may be too low, because the job's metrics cannot be read: %v", err)
				w.warnedOfMetrics = true
			}
			break
		}
	}
	w.status.Records = w.records.totals
}
