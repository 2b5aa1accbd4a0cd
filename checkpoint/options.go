// Package checkpoint holds the options of a job's checkpoints and of its
// restarts after a failure.
//
// Every zero value is usable: EnsureDefaults fills in what is not set.
package checkpoint

import (
	"errors"
	"fmt"
	"time"
)

// Mode is the guarantee for how often a record affects state across failures.
type Mode string

const (
	// ExactlyOnce aligns barriers: each record takes effect on state once.
	ExactlyOnce Mode = "exactly-once"
	// AtLeastOnce does not align barriers: a subtask keeps reading a channel after its barrier has
	// arrived. Latency during a checkpoint is lower, but after a failure records may affect state
	// twice. It cannot be used with exactly-once sinks.
	AtLeastOnce Mode = "at-least-once"
)

// Retention determines whether completed checkpoints are deleted when the job ends. They are always
// kept after a failure or a suspend.
type Retention string

const (
	// RetainAlways keeps the checkpoints. The user must delete them.
	RetainAlways Retention = "retain"
	// DeleteOnCancel deletes the checkpoints when the job is canceled.
	DeleteOnCancel Retention = "delete-on-cancel"
	// DeleteAtEnd deletes the checkpoints when the job is canceled or its input ends.
	DeleteAtEnd Retention = "delete"
)

// Memory is a value for Options.Dir that keeps checkpoints in the memory of the process. Restarts
// within the process work, but nothing survives the process. It is meant for tests.
const Memory = "memory:"

// Unlimited removes the limit from Options.TolerableFailures or from the Attempts of a restart
// strategy.
const Unlimited = -1

// Options are the options of a job's checkpoints.
type Options struct {
	// Interval is the time between the starts of two periodic checkpoints. A checkpoint that takes
	// longer delays the next, and so can commits that keep taking longer. The first checkpoint starts
	// after a random fraction of Interval, toward which the time of a restore counts.
	// A source that resolves its start position, such as kafka.Latest, causes an extra checkpoint at once.
	// Any value but zero requires Dir, and also makes ExponentialDelay the default restart strategy.
	// For zero, the default, package runner uses 10 seconds if the job has a directory, or a minute in batch mode.
	// To turn periodic checkpoints off, set the option execution.checkpointing.interval to 0.
	Interval time.Duration
	// Mode defaults to ExactlyOnce.
	Mode Mode
	// Timeout is how long a checkpoint may take before it is aborted. Default 10 minutes.
	// It does not run while a restore makes progress.
	Timeout time.Duration
	// MinPause is the minimum time between the completion of a checkpoint and the start of the next
	// checkpoint that is periodic or that a source requests. Default 0. It cannot be combined with a
	// MaxConcurrent above 1. A shorter Interval is raised to MinPause.
	MinPause time.Duration
	// MaxConcurrent is the number of checkpoints that may be in progress at once. Default 1.
	// Savepoints do not count toward the limit.
	MaxConcurrent int
	// TolerableFailures is how many checkpoints in a row may fail before the
	// job fails, Unlimited for any number. Default 0. Only failures of the
	// storage and timeouts count: a failing function or sink fails its task.
	TolerableFailures int
	// Retained is how many completed checkpoints are kept. Default 3. When a checkpoint completes, it
	// also deletes those that are older than half of EraseWithin.
	Retained int
	// Retention defaults to RetainAlways.
	Retention Retention
	// Incremental makes checkpoints write only the changes since the previous checkpoint, unless most keys have
	// changed. From time to time they also rewrite part of the unchanged state, which bounds how much a restore has to
	// read. Savepoints are never incremental.
	//
	// Package runner takes incremental checkpoints by default. There, true only overrules a file or a variable that
	// sets execution.checkpointing.incremental to false.
	Incremental bool
	// EraseWithin bounds how long a value of state that was cleared or overwritten, or that has expired, stays in
	// checkpoints, their local copy and the files of the lsm backend. It is gone with the first checkpoint that
	// completes after that time. For this, a job rewrites its shared files gradually, four to seven times
	// within that time. Savepoints never change. Default 7 days, at least 1 second.
	EraseWithin time.Duration
	// Dir is where checkpoints and the ledger are stored, in one subdirectory per job. It is a
	// path, a URL (see runner.WithStorage) or Memory. Empty, the default, disables checkpoints.
	// Package runner then refuses an unbounded job that writes to another system, unless the option
	// execution.checkpointing.interval is 0.
	Dir string
	// SavepointDir is the directory for savepoints whose request names no directory. If it is
	// empty, the default, such requests are refused.
	SavepointDir string
	// WorldReadable gives all users access to new files and directories of
	// checkpoints, savepoints and the ledger, as far as the umask allows. By default
	// only owner and group have access. It applies to directories and HDFS.
	WorldReadable bool
}

// Enabled reports whether the job has a checkpoint directory.
func (o *Options) Enabled() bool { return o.Dir != "" }

// EnsureDefaults sets unset fields to their defaults and raises a positive Interval to at least
// MinPause.
func (o *Options) EnsureDefaults() {
	setDefault(&o.Mode, ExactlyOnce)
	setDefault(&o.Timeout, 10*time.Minute)
	setDefault(&o.MaxConcurrent, 1)
	setDefault(&o.Retained, 3)
	setDefault(&o.Retention, RetainAlways)
	setDefault(&o.EraseWithin, 7*24*time.Hour)
	if o.Interval > 0 {
		o.Interval = max(o.Interval, o.MinPause)
	}
}

// Validate returns one error that lists every invalid option, or nil. Call it after EnsureDefaults.
func (o *Options) Validate() error {
	var errs []error
	bad := func(when bool, format string, args ...any) {
		if when {
			errs = append(errs, fmt.Errorf("checkpoint: "+format, args...))
		}
	}
	bad(o.Interval < 0, "Interval is %v: it must not be negative", o.Interval)
	bad(o.Interval > 0 && o.Interval < time.Millisecond, "Interval is %v: it must be at least 1ms", o.Interval)
	bad(o.Interval > 0 && o.Dir == "",
		"Interval is %v but there is no directory to write to: add Dir: \"/path/to/checkpoints\" "+
			"(execution.checkpointing.dir, --checkpoint-dir), or %q to keep checkpoints in memory", o.Interval, Memory)
	bad(o.Mode != ExactlyOnce && o.Mode != AtLeastOnce, "Mode is %q: it must be %q or %q", o.Mode, ExactlyOnce, AtLeastOnce)
	bad(o.Timeout < time.Millisecond, "Timeout is %v: it must be at least 1ms", o.Timeout)
	bad(o.MinPause < 0, "MinPause is %v: it must not be negative", o.MinPause)
	bad(o.MaxConcurrent < 1, "MaxConcurrent is %d: it must be at least 1", o.MaxConcurrent)
	bad(o.MinPause > 0 && o.MaxConcurrent > 1,
		"MinPause %v and MaxConcurrent %d exclude each other: a pause leaves no room for a second checkpoint; set MaxConcurrent to 1 or MinPause to 0",
		o.MinPause, o.MaxConcurrent)
	bad(o.TolerableFailures < Unlimited, "TolerableFailures is %d: it must be %d (any number) or more", o.TolerableFailures, Unlimited)
	bad(o.Retained < 1, "Retained is %d: it must be at least 1", o.Retained)
	bad(o.Retention != RetainAlways && o.Retention != DeleteOnCancel && o.Retention != DeleteAtEnd,
		"Retention is %q: it must be %q, %q or %q", o.Retention, RetainAlways, DeleteOnCancel, DeleteAtEnd)
	bad(o.EraseWithin < time.Second, "EraseWithin is %v: it must be at least 1s", o.EraseWithin)
	return errors.Join(errs...)
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
