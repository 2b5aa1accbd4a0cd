package stream

import (
	"reflect"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/operator/declare"
)

// Job collects a job's graph and the options that are set in code. It is not safe for concurrent
// use.
type Job struct {
	handle //nolint:unused // declare.Open calls its method.
	name   string
	opts   JobOptions
}

// JobOptions holds the options that are set in code; a zero value means unset. These options take
// precedence over a configuration file and the environment, and flags take precedence over them.
type JobOptions struct {
	// Parallelism is the number of subtasks of each operator that does not set its own.
	Parallelism int
	// MaxParallelism is the number of key groups. It is fixed by the first
	// snapshot.
	MaxParallelism int
	Checkpoint     checkpoint.Options
	Restart        checkpoint.Restart
	// BufferTimeout bounds how long a record waits for its batch to fill.
	BufferTimeout time.Duration
	// WatermarkInterval is the period of source watermarks under load.
	WatermarkInterval time.Duration
	StateBackend      StateBackend
	RuntimeMode       RuntimeMode
}

// RuntimeMode selects how event time advances in a job whose sources are bounded.
type RuntimeMode string

const (
	// Streaming is the default: the job emits results while it reads its input.
	Streaming RuntimeMode = "STREAMING"
	// Batch holds event time and processing time until all sources have ended. No record is late,
	// and windows and timers fire once, at the end. Unbounded sources are refused. Exactly-once
	// sinks commit at each checkpoint, or every minute if no interval is set.
	Batch RuntimeMode = "BATCH"
	// Automatic is Batch if all sources are bounded, and Streaming otherwise.
	Automatic RuntimeMode = "AUTOMATIC"
)

// StateBackend selects where keyed state is kept.
type StateBackend string

const (
	// Heap keeps all keyed state in memory. It is the default.
	Heap StateBackend = "heap"
	// LSM keeps the state that does not fit in memory on local disk. The option
	// state.backend.lsm.memory sets how much memory it uses. A program that is built with the tag
	// weir_nolsm refuses it.
	LSM StateBackend = "lsm"
)

// NewJob returns an empty job. The runner calls NewJob and passes the job to the build function.
func NewJob(name string) *Job { return &Job{name: name} }

// Name returns the name of the job.
func (j *Job) Name() string { return j.name }

// Checkpoints sets all options of checkpoints. Unlike Flink's setters, calls do not add up: a second call replaces
// the first, and the job warns if that unsets an option. To change one option, start from Options().Checkpoint.
func (j *Job) Checkpoints(o checkpoint.Options) {
	if unset := unsetOptions(j.opts.Checkpoint, o); len(unset) > 0 {
		j.declared().Warnf(declare.Site(), "job.Checkpoints replaces all checkpoint options, so this call discards "+
			"the earlier %s; set them in one call, or start from job.Options().Checkpoint", strings.Join(unset, ", "))
	}
	j.opts.Checkpoint = o
}

// unsetOptions returns the names of the fields that are set in before and not in after.
func unsetOptions(before, after checkpoint.Options) (names []string) {
	was, is := reflect.ValueOf(before), reflect.ValueOf(after)
	for i := range was.NumField() {
		if !was.Field(i).IsZero() && is.Field(i).IsZero() {
			names = append(names, was.Type().Field(i).Name)
		}
	}
	return names
}

// Restarts sets the restart strategy.
func (j *Job) Restarts(r checkpoint.Restart) { j.opts.Restart = r }

// StateBackend sets where keyed state is kept. The backend may change from one run to the next,
// because each backend restores the snapshots of the other.
func (j *Job) StateBackend(b StateBackend) { j.opts.StateBackend = b }

// RuntimeMode sets how event time advances. The mode may change from one run to the next.
func (j *Job) RuntimeMode(m RuntimeMode) { j.opts.RuntimeMode = m }

// Parallelism sets the number of subtasks of each operator that does not set its own.
func (j *Job) Parallelism(n int) { j.opts.Parallelism = n }

// MaxParallelism sets the number of key groups, which is the largest parallelism to which the job's
// state can be rescaled. The first snapshot fixes it; the command weir regroup changes it in a snapshot.
func (j *Job) MaxParallelism(n int) { j.opts.MaxParallelism = n }

// BufferTimeout bounds how long a record waits for its batch to fill. The default is 10 ms.
func (j *Job) BufferTimeout(d time.Duration) { j.opts.BufferTimeout = d }

// WatermarkInterval sets how often a busy source emits its watermark. A source with nothing to read
// emits it immediately. The default is 200 ms.
func (j *Job) WatermarkInterval(d time.Duration) { j.opts.WatermarkInterval = d }

// Options returns the options set in code.
func (j *Job) Options() JobOptions { return j.opts }

// Build validates the job and returns its graph, which programs should treat as opaque. The error
// joins all mistakes, each with its file and line.
func (j *Job) Build() (*graph.Graph, error) { return j.declared().Build(j.name) }

// handle is an alias, so that the embedded field is unexported.
type handle = declare.Handle[optionConverter] //nolint:unused // See its field.

// declared returns the nodes of the job, or nil if j is nil.
func (j *Job) declared() *declare.Job {
	if j == nil {
		return nil
	}
	declared, _ := declare.Open(j)
	return declared
}
