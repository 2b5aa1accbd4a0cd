package runner

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/flink"
)

// controlRequest is a parsed command flink savepoint, flink stop or flink cancel.
type controlRequest struct {
	command       string
	address       string
	access        rest.Credentials
	client        flink.Client
	dir           string
	drain, native bool
	output        string
}

// controlResult is the JSON output of a controlRequest.
type controlResult struct {
	Job   string `json:"job"`
	JobID string `json:"job_id"`
	// Path is Weir's savepoint, and FlinkPath the savepoint of Flink that points to it.
	Path      string `json:"path,omitempty"`
	FlinkPath string `json:"flink_path,omitempty"`
	// State is Flink's final state of the job, for stop and cancel.
	State rest.JobState `json:"state,omitempty"`
}

// parse reads the arguments. For --help it writes the usage to help and returns flag.ErrHelp.
func (r *controlRequest) parse(name string, args []string, help io.Writer) error {
	flags := flag.NewFlagSet(r.command, flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVar(&r.output, "output", "text", "Output `FORMAT`: text or json. Default text.")
	for _, a := range flink.AccessFlags(&r.access) {
		flags.StringVar(a.File, a.Name, "", a.Help)
	}
	usage := "URL"
	what := "End the job without a snapshot. Its checkpoints are kept."
	most := 1
	if r.command != "cancel" {
		usage, most = "URL [DIR]", 2
		what = "Take a savepoint under DIR and print its path. DIR defaults to execution.checkpointing.savepoint-dir of the job or the cluster. Flink and the job must both be able to write to it."
		flags.BoolVar(&r.native, "native", false, "Use the files of the lsm backend without re-encoding them.")
	}
	if r.command == "stop" {
		what = "Stop the job. " + what
		flags.BoolVar(&r.drain, "drain", false, "End the input first, so that all windows and event-time timers fire. Use it to end a job permanently.")
	}
	var operands []string
	err := flags.Parse(args)
	for ; err == nil && flags.NArg() > 0; err = flags.Parse(flags.Args()[1:]) {
		operands = append(operands, flags.Arg(0))
	}
	switch {
	case errors.Is(err, flag.ErrHelp):
		fmt.Fprintf(help, "Usage: %s flink %s %s [flags]\n\n%s\nFlags:\n", name, r.command, usage, wrap(what, ""))
		flags.VisitAll(func(f *flag.Flag) {
			arg, text := flag.UnquoteUsage(f)
			if arg == "string" { // The help of the flags for access marks no placeholder.
				arg = "FILE"
			}
			fmt.Fprintf(help, "      %s\n%s", strings.TrimSpace(dashes(f.Name)+" "+arg), wrap(text, "        "))
		})
		return err
	case err != nil:
		return flagError(err)
	case len(operands) == 0:
		return fmt.Errorf("missing the address of the cluster: %s flink %s %s", name, r.command, usage)
	case len(operands) > most:
		return fmt.Errorf("unexpected argument %q", redact.URL(operands[most]))
	case r.output != "text" && r.output != "json":
		return fmt.Errorf("--output %q: must be one of text, json", r.output)
	}
	r.address = operands[0]
	if len(operands) > 1 {
		r.dir, err = clusterPath(operands[1])
	}
	return err
}

// controlOnFlink runs the command flink savepoint, flink stop or flink cancel.
func (p *program) controlOnFlink(command string, args []string) int {
	r := &controlRequest{command: command}
	err := r.parse(p.name, args, p.stdout)
	if err == nil {
		r.client, err = flink.NewClient(r.address, r.access)
	}
	if errors.Is(err, flag.ErrHelp) {
		return exitDone
	} else if err != nil {
		return p.misuse("flink "+command, "%v", err)
	}
	ctx, stop := p.untilSignal()
	defer stop()
	result, err := p.control(ctx, r)
	switch {
	case err != nil && ctx.Err() != nil:
		p.report("flink "+command, fmt.Errorf("%w: stopped waiting; a request that the cluster has received continues: see %s", context.Cause(ctx), r.client.Address()))
		return exitInterrupted
	case err != nil:
		p.report("flink "+command+" failed", err)
		return exitFailed
	case r.output == "json":
		err = json.NewEncoder(p.stdout).Encode(result)
	case command == "cancel":
		printable.Fprintf(p.stderr, "%s: the job is %s\n", p.name, result.State)
	default:
		_, err = fmt.Fprintln(p.stdout, result.Path)
		printable.Fprintf(p.stderr, "%s: Flink's savepoint, which points to this one, is %s\n", p.name, result.FlinkPath)
		if command == "stop" && !r.drain {
			fmt.Fprintf(p.stderr, "%s: the line \"the job has stopped\" in the JobManager's log has the event time up to which results were published\n", p.name)
		}
	}
	if err != nil {
		p.report("writing the result", err)
		return exitFailed
	}
	return exitDone
}

func (p *program) control(ctx context.Context, r *controlRequest) (result controlResult, err error) {
	result.Job = p.name
	if result.JobID, err = r.client.Find(ctx, p.name); err != nil {
		return result, err
	}
	if r.command == "cancel" {
		err = flink.Explain(r.client.Cancel(ctx, result.JobID))
	} else {
		result.FlinkPath, err = r.savepoint(ctx, result.JobID)
		result.Path = flink.WeirSavepoint(result.FlinkPath)
	}
	// A job that is submitted next must not find this one still running.
	for err == nil && r.command != "savepoint" {
		if result.State, err = r.client.State(ctx, result.JobID); err != nil && result.Path != "" {
			// A cluster in application mode ends together with its job.
			p.warn("the savepoint is complete, but the job's final state is unknown: " + err.Error())
			return result, nil
		} else if err != nil {
			return result, fmt.Errorf("the cluster accepted the request, but the job's final state is unknown: %w", err)
		}
		if result.State.Ended() {
			break
		}
		if !backoff.Sleep(ctx, cmp.Or(p.flinkPoll, flink.PollInterval/5)) {
			err = context.Cause(ctx)
		}
	}
	return result, err
}

// savepoint takes a savepoint, or stops the job with one, and returns the location of Flink's.
func (r *controlRequest) savepoint(ctx context.Context, id string) (string, error) {
	format := rest.Canonical
	if r.native {
		format = rest.Native
	}
	dir, err := r.client.SavepointDir(ctx, id, r.dir)
	if err != nil {
		return "", err
	}
	var trigger string
	if r.command == "stop" {
		trigger, err = r.client.Stop(ctx, id, rest.StopRequest{TargetDirectory: dir, Drain: r.drain, FormatType: format})
	} else {
		trigger, err = r.client.Savepoint(ctx, id, rest.SavepointRequest{TargetDirectory: dir, FormatType: format})
	}
	if err = flink.Explain(err); flink.LacksSavepointDir(err) {
		return "", errors.New("neither the job nor the cluster has a default directory for savepoints: add DIR after the URL")
	} else if err != nil {
		return "", err
	}
	op, err := r.client.Wait(ctx, id, rest.KindSavepoint, trigger)
	switch {
	case err != nil:
		return "", fmt.Errorf("the result is unknown; see %s: %w", r.client.Dashboard(id), flink.Explain(err))
	case op.FailureCause != nil:
		return "", errors.New(flink.RootCause(op.FailureCause.StackTrace))
	}
	return op.Location, nil
}
