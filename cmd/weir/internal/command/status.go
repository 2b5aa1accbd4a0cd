package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/flink"
)

const statusUsage = `Usage: weir status [JOB] [flags]

Show the health of a running job: what is wrong and what to do, the rates, load,
lag and state size of its operators, and the splits that are furthest behind.
JOB is a job name, id or id prefix, as shown by weir list. Without JOB, show the
only running job, or one sentence for each of several jobs.

A call that adds several operators, such as a join of tables, is one line.

--watch repeats until Ctrl-C. It follows the job by name when its process is
replaced, and reports while the job is gone. --output json prints the response of
GET /weir/status: one object for each job and, with --watch, one per line.

Exit codes: 0 the status was shown, whatever the job's health, or --watch was
interrupted; 1 the job was not found or gave no status; 2 usage error.
`

// statusTimeout limits one request for a job's status, which the job answers from memory.
const statusTimeout = 5 * time.Second

// jobStatus is the response of one job to a request for its status.
type jobStatus struct {
	job    runningJob
	report rest.Report
	// raw is the response as it was sent, including members that this version does not know.
	raw json.RawMessage
	// If err is not nil, there is no report.
	err error
}

func (s jobStatus) standsBy() bool { return s.report.Health.Rule == "standing-by" }

func (p *Program) status(f *flags) action {
	var where addressFlag
	where.declare(f)
	var watch, parts bool
	f.boolean(&parts, "parts", "List the operators of each call that has several.")
	f.boolean(&watch, "watch", "Repeat until interrupted. Redraw on a terminal; otherwise append.")
	interval := 2 * time.Second
	f.DurationVar(&interval, "interval", interval, "")
	f.describe("interval", "D", "With --watch: the time between updates. Default 2s.")
	return func(ctx context.Context, operands []string) error {
		switch {
		case len(operands) > 1:
			return misuse("unexpected argument %q", operands[1])
		case interval <= 0:
			return misuse("--interval %v: must be positive", interval)
		}
		jobs, err := p.jobs(ctx, where)
		var found []jobStatus
		if err == nil {
			found, err = selectStatuses(ctx, jobs, where, operands)
		}
		switch {
		case watch && ctx.Err() != nil:
			return nil //nolint:nilerr // An interrupt is the normal end of a watch.
		case err != nil:
			return err
		case watch:
			return p.newWatcher(where, f.output, parts, jobs, found).run(ctx, found, interval)
		}
		return p.writeStatuses(found, f.output, parts)
	}
}

// selectStatuses returns the statuses of all jobs if there is no operand, and otherwise that of the
// job that the operand names. It fails unless at least one of them has a report.
func selectStatuses(ctx context.Context, jobs []runningJob, where addressFlag, operands []string) ([]jobStatus, error) {
	at := "on this machine for the current user"
	if where.address != "" {
		at = "at " + redact.URL(where.address)
	}
	if len(jobs) == 0 {
		return nil, fmt.Errorf("no job is running %s; to reach a job on another machine or of another user, pass --address HOST:PORT (the job's --http address)", at)
	}
	selected := jobs
	if len(operands) > 0 {
		if selected = matchJobs(jobs, operands[0]); len(selected) == 0 {
			return nil, fmt.Errorf("job %s is not running %s; the running jobs are:\n%s", operands[0], at, describeJobs(jobs))
		}
	}
	found := fetchStatuses(ctx, selected)
	if len(operands) > 0 && len(found) > 1 {
		// The state in the list of jobs does not distinguish a standby from a job that is starting.
		if found = slices.DeleteFunc(found, jobStatus.standsBy); len(found) != 1 {
			return nil, fmt.Errorf("%d running jobs match %s; select one by its id:\n%s", len(selected), operands[0], describeJobs(selected))
		}
	}
	if !slices.ContainsFunc(found, func(s jobStatus) bool { return s.err == nil }) {
		return nil, statusErrors(found)
	}
	return found, nil
}

func fetchStatuses(ctx context.Context, jobs []runningJob) []jobStatus {
	all := make([]jobStatus, len(jobs))
	for i, j := range jobs {
		all[i] = fetchStatus(ctx, j)
	}
	return all
}

func fetchStatus(ctx context.Context, j runningJob) jobStatus {
	s := jobStatus{job: j, err: j.denial}
	if s.err != nil {
		return s
	}
	if j.onFlink {
		return fetchFlinkStatus(ctx, j)
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	err := j.client.Call(ctx, http.MethodGet, "/weir/status", nil, &s.raw)
	if err == nil {
		err = json.Unmarshal(s.raw, &s.report)
	}
	var refused *rest.RefusedError
	switch {
	case errors.As(err, &refused) && refused.Code == http.StatusNotFound:
		s.err = fmt.Errorf("job %s at %s does not serve /weir/status, because it was built with an older Weir: upgrade Weir and rebuild the job; until then, use weir list", j.Name, j.url)
	case err != nil:
		s.err = fmt.Errorf("query the status of job %s at %s: %w", j.Name, j.url, err)
	}
	return s
}

func fetchFlinkStatus(ctx context.Context, j runningJob) jobStatus {
	summary, err := flink.Client{Client: j.client}.Summary(ctx, j.ID)
	if err != nil {
		return jobStatus{job: j, err: fmt.Errorf("query the status of job %s at %s: %w", j.Name, j.url, err)}
	}
	raw, err := json.Marshal(summary.Report)
	return jobStatus{job: j, report: summary.Report, raw: raw, err: err}
}

// statusErrors joins the errors of the jobs that gave no report.
func statusErrors(all []jobStatus) error {
	var errs []error
	for _, s := range all {
		errs = append(errs, s.err)
	}
	return errors.Join(errs...)
}

// writeStatuses prints the reports, and returns the errors of the jobs that gave none.
func (p *Program) writeStatuses(all []jobStatus, output string, parts bool) error {
	if output == "json" {
		if err := writeReports(all, p.writeJSON); err != nil {
			return err
		}
	} else if _, err := fmt.Fprint(p.Stdout, statusText(all, p.statusWidth(), parts)); err != nil {
		return err
	}
	return statusErrors(all)
}

// writeReports passes the response of each job that gave a report to write.
func writeReports(all []jobStatus, write func(any) error) error {
	for _, s := range all {
		if s.err != nil {
			continue
		}
		if err := write(s.raw); err != nil {
			return err
		}
	}
	return nil
}

// terminalSize returns the size of Stdout's terminal, or zeros if it is unknown or there is no terminal.
func (p *Program) terminalSize() (columns, rows int) {
	if !p.Terminal || p.TerminalSize == nil {
		return 0, 0
	}
	return p.TerminalSize()
}

// statusWidth returns the width at which sentences are wrapped, or 0 if they are not wrapped. The
// last column stays empty, because some terminals wrap a line that fills it.
func (p *Program) statusWidth() int {
	columns, _ := p.terminalSize()
	return max(columns-1, 0)
}
