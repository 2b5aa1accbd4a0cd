package command

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/flink"
	"github.com/weirstream/weir/internal/storage/location"
)

const savepointUsage = `Usage: weir savepoint JOB [DIR] [flags]
       weir savepoint --dispose PATH [flags]
       weir savepoint --orphans DIR [flags]

Take a savepoint of a running job and print its path. The savepoint is written
under DIR, or by default under execution.checkpointing.savepoint-dir. It is
complete once its sink output is committed. The job and its checkpoints continue.
JOB is a job name, id or id prefix, as shown by weir list.

A savepoint can be restored with any state backend and at any parallelism up to
the max parallelism. Its directory can be moved. Start a job from it with -s PATH.

--dispose deletes a savepoint. It refuses if a running or stopped job would
resume from that savepoint.
`

const stopUsage = `Usage: weir stop JOB [flags]

Stop a running job with a savepoint and print the savepoint's path. The sources
stop, the savepoint is taken, its sink output is committed, and the process exits.
If the savepoint fails, the job restarts from its last checkpoint.

To resume from the savepoint, run the job's command again. To start the job
elsewhere, pass -s PATH. Standard error shows the event time up to which results
were published, which is the --publish-from of a job that replaces this job.

A job without a checkpoint directory resumes only with -s PATH, and loses its
state if the savepoint fails after the sources have stopped.

JOB is a job name, id or id prefix, as shown by weir list.
`

const checkpointUsage = `Usage: weir checkpoint JOB [flags]

Trigger an additional checkpoint of a running job and print its id.
JOB is a job name, id or id prefix, as shown by weir list.
`

const cancelUsage = `Usage: weir cancel JOB [flags]

Cancel a running job immediately, without a snapshot. A restart resumes from the
last checkpoint, unless the job is configured to delete its checkpoints on
cancellation.
JOB is a job name, id or id prefix, as shown by weir list.
`

// request holds the flags and the target of a command that controls one job.
type request struct {
	*flags
	addressFlag
	// detached is true if the command must not wait for the result. trigger is the id of an
	// existing operation to wait for.
	detached bool
	trigger  string
	// ends is true if the command terminates a process. Such a command also applies to a standby,
	// so it does not prefer the running job among jobs of the same name.
	ends bool
	job  runningJob
}

// newRequest declares the flags that all commands for one job share.
func newRequest(f *flags) *request {
	r := &request{flags: f}
	r.addressFlag.declare(r.flags)
	return r
}

// savepointFormat declares the --type flag.
func (r *request) savepointFormat(format *string) {
	*format = "canonical"
	r.choices["type"] = []string{"canonical", "native"}
	r.text(format, "type", "FORMAT", "Savepoint format: canonical, which is independent of the state backend, or native, which uses the files of the lsm backend without re-encoding them. Default canonical.")
}

// formatType converts the value of --type to the formatType of a REST request.
func formatType(format string) (string, error) {
	switch strings.ToUpper(format) {
	case rest.Canonical:
		return "", nil
	case rest.Native:
		return rest.Native, nil
	}
	return "", misuse("--type %q: must be canonical or native", format)
}

func (r *request) declareWaiting() {
	r.boolean(&r.detached, "detached", "Do not wait for the result. Print the operation id, which --trigger accepts.")
	r.text(&r.trigger, "trigger", "ID", "Wait for the existing operation with this id instead of starting a new one. Results are kept for 5 minutes.")
}

// find finds the job that the first of at most n operands names.
func (p *Program) find(ctx context.Context, r *request, operands []string, n int) (err error) {
	switch {
	case len(operands) == 0:
		return misuse("missing job name or id; weir list shows the running jobs")
	case len(operands) > n:
		return misuse("unexpected argument %q", operands[n])
	}
	r.job, err = p.findJob(ctx, r.addressFlag, operands[0], !r.ends)
	return err
}

// directory makes dir absolute for the job's process. A relative path refers to this process's
// working directory, so it is rejected if the job may run on another machine.
func (r *request) directory(ctx context.Context, dir string) (string, error) {
	if err := location.RefuseTilde(dir); err != nil {
		return "", misuse("%v", err)
	}
	if local := flink.LocalPath(dir); r.job.onFlink && (local == "" || strings.HasPrefix(local, "/")) {
		return flink.Client{Client: r.job.client}.SavepointDir(ctx, r.job.ID, local)
	}
	if dir == "" || strings.Contains(dir, "://") || filepath.IsAbs(dir) {
		return dir, nil
	}
	if r.address != "" {
		return "", misuse("with --address, the directory %q must be an absolute path, because it is on the job's machine", dir)
	}
	return filepath.Abs(dir)
}

// newTrigger returns a random operation id. The client chooses the id so that it knows the id
// before it sends the request.
func newTrigger() string {
	var id [16]byte
	rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// outcome is the result of an operation in the JSON output.
type outcome struct {
	Job     string `json:"job"`
	ID      string `json:"id"`
	Trigger string `json:"trigger"`
	// Status is IN_PROGRESS for a detached operation.
	Status string `json:"status"`
	Path   string `json:"path,omitempty"`
	// FlinkPath is the savepoint of Flink that points to Path, if the job runs on Flink.
	FlinkPath    string `json:"flink_path,omitempty"`
	CheckpointID int64  `json:"checkpoint_id,omitempty"`
	Error        string `json:"error,omitempty"`
	// Class is the kind of error, such as uncommitted, ending or timeout.
	Class string `json:"class,omitempty"`
	// Published is set after a stop, except on Flink.
	Published *rest.Published `json:"published,omitempty"`
}

// runOperation starts an operation unless --trigger names an existing one, waits for it unless
// --detached is set, and prints the result.
func (p *Program) runOperation(ctx context.Context, r *request, what string, kind rest.Kind, begin func(trigger string) (string, error)) error {
	trigger := r.trigger
	if trigger == "" {
		var err error
		if trigger, err = begin(newTrigger()); err != nil {
			return fmt.Errorf("%s of job %s: %w", what, r.job.Name, r.job.explain(err))
		}
	}
	o := outcome{Job: r.job.Name, ID: r.job.ID, Trigger: trigger, Status: rest.TriggerInProgress}
	if r.detached {
		return p.printOutcome(r, o, trigger)
	}
	op, err := r.job.client.Wait(ctx, r.job.ID, kind, trigger)
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("%s of job %s: stopped waiting, but the operation continues; to wait for it again, run: weir %s %s --trigger %s", what, r.job.Name, what, r.job.ID, trigger)
	case err != nil:
		return fmt.Errorf("%s of job %s: the result is unknown (weir checkpoints DIR lists the job's snapshots): %w", what, r.job.Name, r.job.explain(err))
	}
	o.Status = rest.TriggerCompleted
	o.Path = op.Location
	o.CheckpointID = op.CheckpointID
	o.Published = op.Published
	if r.job.onFlink && op.Location != "" {
		o.Path, o.FlinkPath = flink.WeirSavepoint(op.Location), op.Location
	}
	if op.FailureCause != nil {
		o.Error, o.Class = op.FailureCause.StackTrace, op.FailureCause.Class
		if r.job.onFlink {
			o.Error, o.Class = flink.RootCause(o.Error), "error"
		}
		if r.output == "json" {
			err = p.writeJSON(o)
		}
		return errors.Join(fmt.Errorf("%s of job %s failed: %s", what, r.job.Name, o.Error), err)
	}
	result := o.Path
	if kind == rest.KindCheckpoint {
		result = fmt.Sprint(o.CheckpointID)
	}
	return p.printOutcome(r, o, result)
}

// explain shortens the Java stack trace in an error of a Flink cluster to its cause.
func (j runningJob) explain(err error) error {
	if !j.onFlink {
		return err
	}
	if err = flink.Explain(err); flink.LacksSavepointDir(err) {
		return errors.New("neither the job nor the cluster has a default directory for savepoints: use weir savepoint JOB DIR, or weir stop JOB --savepoint DIR")
	}
	return err
}

// printOutcome prints only result, which suits scripts, or the whole outcome as JSON.
func (p *Program) printOutcome(r *request, o outcome, result string) error {
	if r.output == "json" {
		return p.writeJSON(o)
	}
	fmt.Fprintln(p.Stdout, result)
	if o.Published != nil {
		printable.Fprintf(p.Stderr, "Job %s: %s\n", o.Job, o.Published.Message)
	}
	return nil
}

func (p *Program) savepoint(f *flags) action {
	r := newRequest(f)
	r.declareWaiting()
	var d disposeFlags
	d.declare(r.flags)
	var format string
	r.savepointFormat(&format)
	return func(ctx context.Context, operands []string) error {
		if d.orphans != "" {
			if len(operands) > 0 || d.path != "" || r.address != "" {
				return misuse("--orphans only reads a directory, so it takes no job, --address or --dispose")
			}
			return p.orphans(ctx, r, d)
		}
		if d.path != "" {
			if len(operands) > 0 {
				return misuse("--dispose does not take a job: it deletes the savepoint at the given path")
			}
			return p.dispose(ctx, r, d)
		}
		if err := p.find(ctx, r, operands, 2); err != nil {
			return err
		}
		dir, err := r.directory(ctx, strings.Join(operands[1:], ""))
		if err != nil {
			return err
		}
		if format, err = formatType(format); err != nil {
			return err
		}
		return p.runOperation(ctx, r, "savepoint", rest.KindSavepoint, func(trigger string) (string, error) {
			return r.job.client.Savepoint(ctx, r.job.ID, rest.SavepointRequest{TargetDirectory: dir, FormatType: format, TriggerID: trigger})
		})
	}
}

func (p *Program) stop(f *flags) action {
	r := newRequest(f)
	r.declareWaiting()
	var drain bool
	var dir string
	r.boolean(&drain, "drain", "End the input first: advance event time to its maximum, so that all windows and event-time timers fire. Use it to end a job permanently; a restart has nothing left to do.")
	r.text(&dir, "savepoint", "DIR", "Write the savepoint under DIR. Default: the job's execution.checkpointing.savepoint-dir.")
	var format string
	r.savepointFormat(&format)
	return func(ctx context.Context, operands []string) error {
		if err := p.find(ctx, r, operands, 1); err != nil {
			return err
		}
		dir, err := r.directory(ctx, dir)
		if err != nil {
			return err
		}
		if format, err = formatType(format); err != nil {
			return err
		}
		err = p.runOperation(ctx, r, "stop", rest.KindSavepoint, func(trigger string) (string, error) {
			return r.job.client.Stop(ctx, r.job.ID, rest.StopRequest{TargetDirectory: dir, Drain: drain, FormatType: format, TriggerID: trigger})
		})
		if err != nil && noDirectory(err) {
			err = fmt.Errorf("%w. Pass --savepoint DIR. SIGTERM also stops the job, "+
				"but keeps its state only if it has a checkpoint directory", err)
		}
		return err
	}
}

func noDirectory(err error) bool {
	var refused *rest.RefusedError
	return errors.As(err, &refused) && strings.Contains(refused.Text, "no savepoint directory")
}

func (p *Program) checkpoint(f *flags) action {
	r := newRequest(f)
	r.declareWaiting()
	return func(ctx context.Context, operands []string) error {
		if err := p.find(ctx, r, operands, 1); err != nil {
			return err
		}
		return p.runOperation(ctx, r, "checkpoint", rest.KindCheckpoint, func(trigger string) (string, error) {
			return r.job.client.Checkpoint(ctx, r.job.ID, rest.CheckpointRequest{TriggerID: trigger})
		})
	}
}

func (p *Program) cancel(f *flags) action {
	r := newRequest(f)
	r.ends = true
	r.boolean(&r.detached, "detached", "Do not wait until the job has ended.")
	return func(ctx context.Context, operands []string) error {
		if err := p.find(ctx, r, operands, 1); err != nil {
			return err
		}
		if err := r.job.client.Cancel(ctx, r.job.ID); err != nil {
			return fmt.Errorf("cancel job %s: %w", r.job.Name, r.job.explain(err))
		}
		state := rest.Canceling
		if !r.detached {
			last, err := r.job.client.WaitForEnd(ctx, r.job.ID)
			switch {
			case err != nil:
				return fmt.Errorf("cancel job %s: cancellation was requested, but the job has not ended yet: %w", r.job.Name, err)
			case last == "", last == rest.Canceling: // the process has ended
				last = rest.Canceled
			}
			state = last
		}
		if r.output == "json" {
			return p.writeJSON(struct {
				Job   string        `json:"job"`
				ID    string        `json:"id"`
				State rest.JobState `json:"state"`
			}{r.job.Name, r.job.ID, state})
		}
		printable.Fprintf(p.Stderr, "Job %s is %s.\n", r.job.Name, state)
		return nil
	}
}
