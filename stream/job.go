package stream

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/graph"
)

// Job collects a job's graph and the options that are set in code. It is not safe for concurrent
// use.
type Job struct {
	extensible
	name  string
	nodes []*graph.Node
	errs  []error
	opts  JobOptions
	// specific holds the settings of the operators that were given a specificOption.
	specific []*settings
	// failureTags holds the side outputs that FailuresTo has declared.
	failureTags map[output]failureTag
	// wireCodecs is graph.Graph.WireCodecs.
	wireCodecs map[reflect.Type]any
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
	// state.backend.lsm.memory sets how much memory it uses.
	LSM StateBackend = "lsm"
)

// NewJob returns an empty job. The runner calls NewJob and passes the job to the build function.
func NewJob(name string) *Job { return &Job{name: name} }

// Name returns the name of the job.
func (j *Job) Name() string { return j.name }

// Checkpoints sets the options of checkpoints.
func (j *Job) Checkpoints(o checkpoint.Options) { j.opts.Checkpoint = o }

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
// state can be rescaled. The first snapshot fixes it.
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
func (j *Job) Build() (*graph.Graph, error) {
	g := &graph.Graph{Job: j.name, Nodes: j.nodes, WireCodecs: j.wireCodecs}
	errs := append([]error(nil), j.errs...)
	for _, s := range j.specific {
		errs = append(errs, s.untaken()...)
	}
	if err := g.Validate(); err != nil {
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	return g, nil
}

// failf records a build error with the call site in the user's program.
func (j *Job) failf(site, format string, args ...any) {
	j.refuseZero(site)
	j.errs = append(j.errs, fmt.Errorf("%s: %w", site, fmt.Errorf(format, args...)))
}

// refuseZero panics if j is nil. That is the job of a zero Stream, which has nowhere to record an
// error for Build.
func (j *Job) refuseZero(site string) {
	if j == nil {
		panic(fmt.Sprintf("%s: a zero Stream or Keyed is used: streams come from stream.From and from transformations", site))
	}
}

// add appends a node whose options have been applied.
func (j *Job) add(n *graph.Node) *graph.Node {
	j.refuseZero(n.Site)
	if n.ID == "" && !n.Stateful { // State is matched by id, so the id of a stateful node is never generated.
		n.ID = fmt.Sprintf("%s-%d", n.Kind, len(j.nodes)+1)
	}
	if n.Name == "" {
		n.Name = n.ID
	}
	j.enableFailureOutputs(n)
	j.nodes = append(j.nodes, n)
	return n
}

// builders lists the packages that call stream on behalf of the user.
var builders = []string{"weirstream/weir/stream.", "weirstream/weir/streamtest.", "weirstream/weir/table.", "weirstream/weir/connector/postgres."}

// site returns the file and line of the first caller outside the builders.
func site() string {
	pc := make([]uintptr, 16)
	frames := runtime.CallersFrames(pc[:runtime.Callers(2, pc)])
	for {
		f, more := frames.Next()
		if !slices.ContainsFunc(builders, func(p string) bool { return strings.Contains(f.Function, p) }) || strings.HasSuffix(f.File, "_test.go") {
			return fmt.Sprintf("%s:%d", filepath.Base(f.File), f.Line)
		}
		if !more {
			return "unknown"
		}
	}
}
