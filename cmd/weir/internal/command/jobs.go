package command

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/flink"
)

// runningJob is a job whose REST API responded, even if only with a refusal.
type runningJob struct {
	rest.JobSummary
	client *rest.Client
	// url is the address of the job's REST API. pid is 0 if only --address led to the job.
	url string
	pid int
	// token is the token that the job has generated, or "".
	token string
	// onFlink is true if url is that of a Flink cluster.
	onFlink bool
	// denial is the reason why the job refuses requests, or nil. Such a job has only the name, the id
	// and the start time of its discovery entry, and no client.
	denial error
}

// stateUnknown is shown for a job that refuses requests.
const stateUnknown rest.JobState = "UNKNOWN"

// addressFlag holds --address, which selects where to look for jobs, and the flags for access.
type addressFlag struct {
	address string
	access  rest.Credentials
}

func (w *addressFlag) declare(f *flags) {
	f.text(&w.address, "address", "URL", "Address of the job's REST API or of its Flink cluster, HOST:PORT. Default: find the current user's jobs on this machine. A token that no local job has generated is read from WEIR_HTTP_TOKEN or WEIR_HTTP_TOKEN_FILE.")
	f.text(&w.access.CAFile, "ca", "FILE", "With --address https://HOST:PORT: PEM file with the CA certificates to trust. Default: those of the system.")
	for _, a := range flink.AccessFlags(&w.access) {
		f.text(a.File, a.Name, "FILE", a.Help)
	}
}

func (p *Program) credentials(w addressFlag) (rest.Credentials, error) {
	c := w.access
	if w.address == "" && c.CertificateFile+c.KeyFile+c.ProxyTokenFile != "" {
		return c, misuse("--flink-cert, --flink-key and --flink-token-file need the cluster's --address")
	}
	c.Token = rest.TokenFromEnvironment(p.Environ)
	return c, nil
}

// jobs returns the jobs that respond. A job that is registered but does not respond is usually
// starting or exiting; it is reported on standard error and skipped. A registered job that refuses
// the request is returned with its denial.
func (p *Program) jobs(ctx context.Context, w addressFlag) ([]runningJob, error) {
	credentials, err := p.credentials(w)
	if err != nil {
		return nil, err
	}
	if w.address != "" {
		return jobsAt(ctx, discovery.At(p.RuntimeDirs, w.address), credentials)
	}
	entries, err := discovery.List(p.RuntimeDirs)
	if err != nil && len(entries) == 0 {
		return nil, fmt.Errorf("look for running jobs: %w", err)
	}
	var all []runningJob
	for _, e := range entries {
		found, err := jobsAt(ctx, e, credentials)
		switch {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case rest.Denied(err):
			summary := rest.JobSummary{ID: e.ID, Name: e.Job, State: stateUnknown, StartTime: e.Started.UnixMilli(), Duration: p.Now().Sub(e.Started).Milliseconds()}
			all = append(all, runningJob{JobSummary: summary, url: e.URL, pid: e.PID, denial: fmt.Errorf("job %s (pid %d): %w", e.Job, e.PID, err)})
		case err != nil:
			printable.Fprintf(p.Stderr, "weir: job %s (pid %d) does not respond: %v\n", e.Job, e.PID, err)
		default:
			all = append(all, found...)
		}
	}
	return all, nil
}

func jobsAt(ctx context.Context, e discovery.Entry, credentials rest.Credentials) ([]runningJob, error) {
	client, err := e.Client(credentials)
	if err != nil {
		return nil, usageError{err}
	}
	e.URL = redact.URL(e.URL)
	doc, err := client.Jobs(ctx)
	if err != nil {
		return nil, fmt.Errorf("query %s: %w", e.URL, err)
	}
	if e.PID == 0 && flink.Serves(ctx, client) {
		return jobsOnFlink(ctx, flink.Client{Client: client})
	}
	var found []runningJob
	for _, j := range doc.Jobs {
		found = append(found, runningJob{JobSummary: j, client: client, url: e.URL, pid: e.PID, token: e.Token})
	}
	return found, nil
}

// jobsOnFlink returns the Weir jobs of a cluster that have not ended.
func jobsOnFlink(ctx context.Context, cluster flink.Client) ([]runningJob, error) {
	jobs, err := cluster.ActiveJobs(ctx)
	if err != nil {
		return nil, fmt.Errorf("query %s: %w", cluster.Address(), err)
	}
	var found []runningJob
	for _, j := range jobs {
		switch foreign, err := cluster.IsForeign(ctx, j.ID); {
		case err != nil:
			return nil, fmt.Errorf("query job %s at %s: %w", j.Name, cluster.Address(), err)
		case !foreign:
			found = append(found, runningJob{JobSummary: j, client: cluster.Client, url: cluster.Address(), onFlink: true})
		}
	}
	return found, nil
}

// findJob finds exactly one job by name, id or id prefix. If active is true, a running job is
// preferred to its standbys.
func (p *Program) findJob(ctx context.Context, w addressFlag, name string, active bool) (runningJob, error) {
	all, err := p.jobs(ctx, w)
	if err != nil {
		return runningJob{}, err
	}
	found := matchJobs(all, name)
	// A job that refuses requests may be running too.
	if runs := slices.DeleteFunc(slices.Clone(found), func(j runningJob) bool { return j.State != rest.Running && j.denial == nil }); active && len(runs) == 1 {
		found = runs
	}
	at := "on this machine for the current user"
	if w.address != "" {
		at = "at " + redact.URL(w.address)
	}
	switch {
	case len(found) == 1 && found[0].denial != nil:
		return runningJob{}, found[0].denial
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return runningJob{}, fmt.Errorf("%d running jobs match %s; select one by its id:\n%s", len(found), name, describeJobs(found))
	case len(all) == 0:
		return runningJob{}, fmt.Errorf("no job is running %s; to reach a job on another machine or of another user, pass --address HOST:PORT (the job's --http address)", at)
	}
	return runningJob{}, fmt.Errorf("job %s is not running %s; the running jobs are:\n%s", name, at, describeJobs(all))
}

// matchJobs returns the jobs that name matches. An exact id takes precedence over a job name, and a
// job name over an id prefix of at least four characters.
func matchJobs(all []runningJob, name string) (found []runningJob) {
	for _, same := range []func(runningJob) bool{
		func(j runningJob) bool { return j.ID == name },
		func(j runningJob) bool { return j.Name == name },
		func(j runningJob) bool { return len(name) >= 4 && strings.HasPrefix(j.ID, name) },
	} {
		if found = slices.DeleteFunc(slices.Clone(all), func(j runningJob) bool { return !same(j) }); len(found) > 0 {
			break
		}
	}
	return found
}

func describeJobs(jobs []runningJob) string {
	lines := make([]string, len(jobs))
	for i, j := range jobs {
		lines[i] = fmt.Sprintf("%s  %s  %s  %s", j.ID, j.Name, j.State, j.url)
		if j.pid != 0 {
			lines[i] += fmt.Sprintf("  pid %d", j.pid)
		}
	}
	return strings.Join(lines, "\n")
}

const listUsage = `Usage: weir list [flags]

List the current user's running jobs on this machine, or the jobs at --address.
`

// listed is a job in the JSON output of weir list.
type listed struct {
	ID          string        `json:"id"`
	Name        string        `json:"name"`
	State       rest.JobState `json:"state"`
	Started     int64         `json:"started"`
	DurationMS  int64         `json:"duration_ms"`
	URL         string        `json:"url"`
	PID         int           `json:"pid,omitempty"`
	Checkpoints rest.Counts   `json:"checkpoints"`
	// LastCheckpoint and LastSavepoint are null if there is none yet.
	LastCheckpoint *rest.Checkpoint `json:"last_checkpoint"`
	LastSavepoint  *rest.Checkpoint `json:"last_savepoint"`
	// Error is the reason why the job refuses requests. Its state and checkpoints are then unknown.
	Error string `json:"error,omitempty"`
}

func (p *Program) list(f *flags) action {
	var w addressFlag
	w.declare(f)
	return func(ctx context.Context, operands []string) error {
		if len(operands) > 0 {
			return misuse("unexpected argument %q", operands[0])
		}
		all, err := p.jobs(ctx, w)
		if err != nil {
			return err
		}
		jobs := []listed{}
		for _, j := range all {
			l := listed{ID: j.ID, Name: j.Name, State: j.State, Started: j.StartTime, DurationMS: j.Duration, URL: j.url, PID: j.pid}
			if j.denial != nil {
				fmt.Fprintf(p.Stderr, "weir: %v\n", j.denial)
				l.Error = j.denial.Error()
				jobs = append(jobs, l)
				continue
			}
			c, err := j.client.Checkpoints(ctx, j.ID)
			var refused *rest.RefusedError
			if err != nil && !errors.As(err, &refused) {
				printable.Fprintf(p.Stderr, "weir: job %s does not respond: %v\n", j.Name, err)
				continue
			}
			l.Checkpoints = c.Counts
			l.LastCheckpoint = c.Latest.Completed
			l.LastSavepoint = c.Latest.Savepoint
			if j.onFlink && l.LastSavepoint != nil {
				l.LastSavepoint.Path = flink.WeirSavepoint(l.LastSavepoint.Path)
			}
			jobs = append(jobs, l)
		}
		if f.output == "json" {
			return p.writeJSON(struct {
				Jobs []listed `json:"jobs"`
			}{jobs})
		}
		p.writeJobs(jobs)
		return nil
	}
}

func (p *Program) writeJobs(jobs []listed) {
	if len(jobs) == 0 {
		fmt.Fprintln(p.Stderr, "No running jobs.")
		return
	}
	t := table{head: []string{"job", "id", "state", "uptime", "last checkpoint", "pid", "address"}}
	for _, j := range jobs {
		pid := "-"
		if j.PID != 0 {
			pid = fmt.Sprint(j.PID)
		}
		t.add(nil, j.Name, j.ID, string(j.State), humanize.Age(j.DurationMS), p.lastCheckpoint(j), pid, j.URL)
	}
	t.write(p.Stdout)
}

func (p *Program) lastCheckpoint(j listed) string {
	c := j.LastCheckpoint
	if j.Error != "" {
		return "unknown"
	}
	if c == nil {
		return "none"
	}
	return fmt.Sprintf("%d, %s ago", c.ID, humanize.Age(p.Now().UnixMilli()-c.LatestAck))
}
