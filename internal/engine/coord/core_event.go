package coord

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

var (
	// ErrNotRunning refuses a snapshot while not all tasks are running.
	ErrNotRunning = errors.New("not all tasks are running: try again once the job runs")
	// ErrStopping refuses a snapshot of a job that is taking its last one.
	ErrStopping = errors.New("the job is already stopping")
	// ErrEnded refuses a snapshot of a job that has ended.
	ErrEnded = errors.New("the job has already ended")
	// ErrInterrupted ends a snapshot with its attempt. The error that wraps it also
	// wraps the cause of the attempt's end.
	ErrInterrupted = errors.New("the attempt ended before the snapshot was done")
	// ErrCanceled refuses or aborts a snapshot of a canceled job.
	ErrCanceled = errors.New("the job was cancelled")
	// ErrSuspended ends the attempt of a job that was suspended while some of its tasks were not
	// running. The next attempt resumes from the last checkpoint.
	ErrSuspended = errors.New("suspended")
	// ErrOff refuses a checkpoint of a job without a checkpoint directory.
	ErrOff = errors.New("the job has no storage for snapshots: set a checkpoint directory (execution.checkpointing.dir, --checkpoint-dir)")
	// ErrNoSavepointDir refuses a savepoint without target.
	ErrNoSavepointDir = errors.New("no savepoint directory: name one, or set a default (execution.checkpointing.savepoint-dir)")
	// ErrTimeout is the cause of a snapshot that exceeded the checkpoint timeout.
	ErrTimeout = errors.New("timed out")
	// ErrSubsumed aborts a checkpoint when a later checkpoint is published first.
	ErrSubsumed = errors.New("a later checkpoint was written first")
	// ErrWithdrawn aborts a snapshot whose barrier the host has not sent.
	ErrWithdrawn = errors.New("its barrier was withdrawn before it was sent")
	// ErrCarrierGone declines a barrier that a cluster no longer aligns. That does not count against
	// the tolerated failures, because the cluster aborts its checkpoints before every stop.
	ErrCarrierGone = errors.New("the cluster has aborted the checkpoint that carried the barrier")
	// errRegionFailed aborts the snapshots in progress when a region fails.
	errRegionFailed = errors.New("a region of the job failed and is restarting")
	// errIDTaken aborts a snapshot whose id another attempt has used.
	errIDTaken = errors.New("its id was used by another attempt")
)

// Event is an input of Core.Step.
type Event interface{ fmt.Stringer }

type (
	// Started reports that all tasks have begun to open their operators. It is the first event.
	Started struct{ Tasks []stage.TaskID }
	// Tick reports that the time of the last SetTimer has come.
	Tick struct{}
	// Requested asks for a snapshot. The core answers with a Reply that has the same Token.
	Requested struct {
		Token int64
		// Kind is Final for a suspend, which always has Stop.
		Kind snapshot.Kind
		Stop bool
		// Drain, for a savepoint with Stop, ends the input before the savepoint.
		Drain bool
		// AwaitRestore, for a suspend, waits for a restore to its end instead of for suspendGrace.
		AwaitRestore bool
		// Path is the target directory of a savepoint.
		Path string
		// Native asks for a savepoint in the state backend's own files.
		Native bool
		// MinID is the lowest id for further snapshots, because Path has savepoints with lower ids. It may be 0.
		MinID int64
	}
	// Wanted asks for a checkpoint that is triggered after this event. Unlike a Requested, it follows the
	// rules of periodic checkpoints, with a looser pace of commits (see pacedWantedAt), and it stands until such a
	// checkpoint has completed.
	Wanted struct {
		// Early asks for an early checkpoint instead; see core_early.go.
		Early bool
	}
	// Acked reports that a task has stored its part of a snapshot.
	Acked struct {
		Task stage.TaskID
		ID   int64
	}
	// Declined reports that a task could not take or store its part.
	Declined struct {
		Task stage.TaskID
		ID   int64
		Err  error
	}
	// Withdrawn reports that the host will never send a barrier.
	Withdrawn struct{ ID int64 }
	// EnumeratorFailed reports that a source's enumerator could not be snapshotted.
	EnumeratorFailed struct {
		ID  int64
		Err error
	}
	// Published reports the result of a Publish.
	Published struct {
		ID      int64
		Outcome PublishOutcome
		// Committables is the number of committables in the snapshot.
		Committables int
		Err          error
	}
	// Recorded reports the result of an Append.
	Recorded struct {
		Kind recovery.RecordKind
		Err  error
	}
	// Marked reports the result of a Mark.
	Marked struct {
		ID  int64
		Err error
	}
	// CommittedUpTo reports that the commits of the completed checkpoint ID and of all earlier
	// checkpoints have returned.
	CommittedUpTo struct{ ID int64 }
	// CommitFailed reports that a committer returned an error.
	CommitFailed struct{ Err error }
	// Ended reports that a task has processed all of its input.
	Ended struct{ Task stage.TaskID }
	// Cancel reports that the user canceled the job.
	Cancel struct{}
	// Interrupted reports that the host ends the attempt, for example because a task has failed.
	Interrupted struct{ Err error }
)

// PublishOutcome is how a Publish ended.
type PublishOutcome string

const (
	// PublishedOK means that _metadata is durable and the attempt is still the newest.
	PublishedOK PublishOutcome = "ok"
	// PublishedFenced means that a newer attempt has claimed the job.
	PublishedFenced PublishOutcome = "fenced"
	// PublishedTaken means that another snapshot with this id exists.
	PublishedTaken PublishOutcome = "taken"
	// PublishedFailed means that the storage failed. _metadata may or may not exist.
	PublishedFailed PublishOutcome = "failed"
)

// Action is an output of Core.Step, which the caller must perform.
type Action interface{ fmt.Stringer }

type (
	// Trigger sends a barrier; Path is the target of a savepoint. Early is true for an early checkpoint.
	Trigger struct {
		Barrier *stage.Barrier
		Path    string
		Early   bool
	}
	// Drain ends the input of all sources, after the barriers that were already sent.
	Drain struct{}
	// Publish writes _metadata and then rereads the ledger. Deletes are the checkpoints that the
	// snapshot's completion deletes. At most one Publish is in progress.
	Publish struct {
		ID      int64
		Deletes []int64
	}
	// Append appends a stopping or stopped record about snapshot ID, 0 for
	// none, to the ledger.
	Append struct {
		Kind    recovery.RecordKind
		ID      int64
		Outcome recovery.Outcome
	}
	// Mark writes the commit marker of a snapshot whose commits have all returned.
	Mark struct{ ID int64 }
	// Commit commits the committables up to the completed checkpoint ID.
	Commit struct{ ID int64 }
	// NotifyComplete tells the tasks that a checkpoint is completed. Oldest is the oldest checkpoint
	// that remains, or ID if there is none.
	NotifyComplete struct{ ID, Oldest int64 }
	// NotifyCommitted tells the tasks that no completed checkpoint needs the
	// transactions of checkpoints up to ID any more.
	NotifyCommitted struct{ ID int64 }
	// NotifyAborted tells the tasks that a snapshot will not be completed.
	NotifyAborted struct {
		ID     int64
		Reason error
	}
	// Discard deletes the files of a snapshot that was never published.
	Discard struct{ ID int64 }
	// Delete deletes checkpoints of the job.
	Delete struct{ IDs []int64 }
	// Sweep deletes the unfinished checkpoints and unreferenced shared files of earlier attempts.
	// With Own, which is set when a job deletes its checkpoints at its end, it also deletes this
	// attempt's shared files.
	Sweep struct{ Own bool }
	// SetTimer requests a Tick at the time At and replaces the previous timer. An At of 0 stops the
	// timer.
	SetTimer struct{ At int64 }
	// Reply answers a Requested.
	Reply struct {
		Token, ID int64
		Err       error
	}
	// Fail ends the attempt. No action follows, no event has an effect.
	Fail struct{ Err error }
	// Finish ends the job. No action follows, no event has an effect.
	Finish struct{ Outcome recovery.Outcome }
)

func (e Started) String() string { return fmt.Sprintf("started %v", taskNames(e.Tasks)) }
func (Drain) String() string     { return "drain" }
func (Tick) String() string      { return "tick" }
func (Wanted) String() string    { return "wanted" }
func (e Requested) String() string {
	flags := textIf(e.Stop, " stop") + textIf(e.Drain, " drain") + textIf(e.AwaitRestore, " after the restore")
	return fmt.Sprintf("requested %s%s token %d%s", e.Kind, flags, e.Token, textIf(e.Path != "", " to "+e.Path))
}
func (e Acked) String() string { return fmt.Sprintf("acked %d by %s", e.ID, taskName(e.Task)) }
func (e Declined) String() string {
	return fmt.Sprintf("declined %d by %s: %v", e.ID, taskName(e.Task), e.Err)
}
func (e Withdrawn) String() string { return fmt.Sprintf("withdrawn %d", e.ID) }
func (e EnumeratorFailed) String() string {
	return fmt.Sprintf("enumerator failed %d: %v", e.ID, e.Err)
}
func (e Published) String() string {
	return fmt.Sprintf("published %d %s", e.ID, e.Outcome) + cause(e.Err)
}
func (e Recorded) String() string      { return "recorded " + string(e.Kind) + cause(e.Err) }
func (e Marked) String() string        { return fmt.Sprintf("marked %d", e.ID) + cause(e.Err) }
func (e CommittedUpTo) String() string { return fmt.Sprintf("committed up to %d", e.ID) }
func (e CommitFailed) String() string  { return "commit failed" + cause(e.Err) }
func (e Ended) String() string         { return "ended " + taskName(e.Task) }
func (Cancel) String() string          { return "cancel" }
func (e Interrupted) String() string   { return "interrupted" + cause(e.Err) }

func (a Trigger) String() string {
	b := a.Barrier
	return fmt.Sprintf("trigger %s %d%s%s%s", b.Kind, b.ID, textIf(b.Stop, " stop"), textIf(b.AtLeastOnce, " at-least-once"), textIf(a.Path != "", " to "+a.Path))
}
func (a Publish) String() string {
	return fmt.Sprintf("publish %d", a.ID) + textIf(len(a.Deletes) > 0, fmt.Sprintf(" deletes %v", a.Deletes))
}
func (a Append) String() string {
	return fmt.Sprintf("append %s %d", a.Kind, a.ID) + textIf(a.Outcome != "", " "+string(a.Outcome))
}
func (a Mark) String() string            { return fmt.Sprintf("mark %d", a.ID) }
func (a Commit) String() string          { return fmt.Sprintf("commit up to %d", a.ID) }
func (a NotifyComplete) String() string  { return fmt.Sprintf("notify complete %d", a.ID) }
func (a NotifyCommitted) String() string { return fmt.Sprintf("notify committed up to %d", a.ID) }
func (a NotifyAborted) String() string   { return fmt.Sprintf("notify aborted %d: %v", a.ID, a.Reason) }
func (a Discard) String() string         { return fmt.Sprintf("discard %d", a.ID) }
func (a Delete) String() string          { return fmt.Sprintf("delete %v", a.IDs) }
func (a Sweep) String() string           { return "sweep" + textIf(a.Own, " own") }
func (a SetTimer) String() string {
	if a.At == 0 {
		return "no timer"
	}
	return fmt.Sprintf("timer at %d", a.At)
}
func (a Reply) String() string {
	if a.Err != nil {
		return fmt.Sprintf("reply to %d: error: %v", a.Token, a.Err)
	}
	return fmt.Sprintf("reply to %d: snapshot %d", a.Token, a.ID)
}
func (a Fail) String() string   { return fmt.Sprintf("fail: %v", a.Err) }
func (a Finish) String() string { return "finish: " + string(a.Outcome) }

func taskName(t stage.TaskID) string { return fmt.Sprintf("%s/%d", t.Stage, t.Subtask) }

func taskNames(ts []stage.TaskID) []string {
	names := make([]string, len(ts))
	for i, t := range ts {
		names[i] = taskName(t)
	}
	return names
}

func textIf(when bool, s string) string {
	if when {
		return s
	}
	return ""
}

func cause(err error) string {
	if err == nil {
		return ""
	}
	return ": " + err.Error()
}
