package runner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/control/dryrun"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/runner/embedded"
)

// isDryRun reports whether the job runs without checkpoints, servers and its own sinks.
func (j *job) isDryRun() bool { return j.values.IsSet(config.DryRunDir) }

// configureDryRun replaces the sinks of a dry run. It must follow configureBadRecords.
func (j *job) configureDryRun(onFlink bool) (err error) {
	switch {
	case !j.isDryRun():
		return nil
	case onFlink:
		err = errors.New("a dry run writes local files, so it does not run on Flink: use the command run, which also restores the snapshots of a job on Flink")
	default:
		if j.dryRunDir, err = dryrun.NewDir(j.text(config.DryRunDir), j.text(config.CheckpointDir)); err == nil {
			return errors.Join(j.dryRunDir.Redirect(j.graph), j.checkAsyncCalls())
		}
	}
	return fmt.Errorf("%s: %s: %w", j.values.Value(config.DryRunDir).Origin, config.DryRunDir, err)
}

// checkAsyncCalls refuses the asynchronous operators of a dry run, unless the user has allowed them. Weir cannot tell
// a lookup from a call that delivers a result.
func (j *job) checkAsyncCalls() error {
	if config.Get[bool](j.values, config.DryRunAsyncCalls) {
		return nil
	}
	var errs []error
	for _, n := range j.graph.Nodes {
		if n.Asynchronous {
			errs = append(errs, fmt.Errorf("%s: operator %q calls another system, so a dry run could publish results through it: "+
				"if its function only reads, or skips its writes when connector.IsDryRun(ctx) is true, pass --allow-async-calls (%s)",
				n.Site, n.ID, config.DryRunAsyncCalls))
		}
	}
	return errors.Join(errs...)
}

// dryRunEngine copies the snapshot of the production job before its engine runs.
type dryRunEngine struct {
	engine
	dir dryrun.Dir
	// production is nil for a start with empty state.
	production *dryrun.Production
	log        *slog.Logger
	// suspended is done once Suspend is called.
	suspended context.Context
	suspend   context.CancelFunc
	// failure is set if Run has failed before it ran the engine.
	failure atomic.Pointer[string]
}

// newDryRun creates the engine of a dry run from the options of the production job.
func (j *job) newDryRun(o local.Options, newEngine engineMaker) (_ engine, err error) {
	e := &dryRunEngine{dir: j.dryRunDir, log: o.Logger}
	e.suspended, e.suspend = context.WithCancel(context.Background())
	if dir := j.text(config.CheckpointDir); o.RestorePath != "" || !o.Fresh && dir != "" && dir != config.MemoryDir {
		e.production = &dryrun.Production{Job: j.graph.Job, CheckpointDir: dir, RestorePath: o.RestorePath, Schemes: o.Schemes}
		o.RestorePath = e.dir.Snapshot()
	}
	o.Claim = false
	o.Rewind = false
	o.Standby = false
	o.LSMDir = e.dir.State()
	// A restart would write results twice, and the metrics would collide with those of production.
	o.Restart, o.Registerer = checkpoint.None{}, nil
	e.engine, err = newEngine(j.graph, o)
	return e, err
}

func (e *dryRunEngine) Run(ctx context.Context) (err error) {
	if err := e.dir.Create(); err != nil {
		return e.fail(err)
	}
	defer func() {
		if err := e.dir.RemoveWork(); err != nil {
			e.log.Warn("could not remove the temporary files of the dry run", "error", err)
		}
	}()
	from := "empty state"
	if e.production != nil {
		copying, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(e.suspended, cancel)()
		e.log.Info("dry run: copying the snapshot", "to", e.dir.Snapshot())
		// After a suspend or a cancellation, the engine ends without a restore and reports the outcome.
		if from, err = e.dir.CopySnapshot(copying, *e.production); err != nil && copying.Err() == nil {
			return e.fail(err)
		}
	}
	e.log.Info("dry run: the job opens no sink, takes no checkpoint and serves no HTTP, but its own functions still make their calls to other systems",
		"from", from, "results", string(e.dir))
	return e.engine.Run(jobcontext.With(ctx, func(v *jobcontext.Values) { v.DryRun = true }))
}

func (e *dryRunEngine) Suspend() {
	e.engine.Suspend()
	e.suspend()
}

// SuspendAfterRestore does not wait, because a dry run keeps no snapshot.
func (e *dryRunEngine) SuspendAfterRestore() { e.Suspend() }

// errDryRunSavepoint refuses the savepoints of a dry run. They would lack the state of the real sinks, and a stop with
// one would let the sources acknowledge the input of the production job.
var errDryRunSavepoint = errors.New("a dry run takes no savepoint: end it with Stop")

func (*dryRunEngine) Savepoint(context.Context, string) (string, error) {
	return "", errDryRunSavepoint
}

func (*dryRunEngine) StopWithSavepoint(context.Context, string) (string, error) {
	return "", errDryRunSavepoint
}

func (*dryRunEngine) DrainWithSavepoint(context.Context, string) (string, error) {
	return "", errDryRunSavepoint
}

func (*dryRunEngine) SavepointWith(context.Context, local.SavepointOptions) (string, error) {
	return "", errDryRunSavepoint
}

func (e *dryRunEngine) fail(cause error) error {
	err := fmt.Errorf("dry run: %w", cause)
	e.failure.Store(new(redact.Message(err.Error())))
	return err
}

func (e *dryRunEngine) Status() embedded.Status {
	s := e.engine.Status()
	if failure := e.failure.Load(); failure != nil {
		s.State, s.Failure = string(observe.Failed), *failure
	}
	return s
}
