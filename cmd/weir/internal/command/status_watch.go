package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/rest"
)

// The control sequences that redraw a terminal.
const (
	cursorHome     = "\x1b[H"
	clearScreen    = "\x1b[2J"
	clearLineEnd   = "\x1b[K"
	clearScreenEnd = "\x1b[J"
)

// watcher implements weir status --watch.
type watcher struct {
	p      *Program
	where  addressFlag
	output string
	parts  bool
	// redraws is true if each update replaces the previous update on a terminal.
	redraws bool

	// name is the job that is followed, or "" if all jobs are listed. last is its last report.
	name string
	last jobStatus
	// unrelated holds the ids of the other jobs that were running when the watch began. Such a job
	// is not a successor, even if it has the same name.
	unrelated map[string]bool
	// goneSince is when the job first gave no report. It is zero while the job responds.
	goneSince time.Time
	// notice is the last notice that was printed, so that it is not repeated.
	notice string
}

// newWatcher returns a watcher that follows the only job in selected, or else lists all jobs.
func (p *Program) newWatcher(where addressFlag, output string, parts bool, all []runningJob, selected []jobStatus) *watcher {
	w := &watcher{p: p, where: where, output: output, parts: parts, unrelated: map[string]bool{}}
	w.redraws = output == "text" && p.Terminal && !slices.Contains(p.Environ, "TERM=dumb")
	if len(selected) == 1 {
		w.name, w.last = selected[0].job.Name, selected[0]
		for _, j := range all {
			w.unrelated[j.ID] = j.ID != w.last.job.ID && j.State == rest.Running
		}
	}
	return w
}

// run shows first, and then an update at each interval until ctx ends. It fails only if the output
// cannot be written.
func (w *watcher) run(ctx context.Context, first []jobStatus, interval time.Duration) error {
	if w.redraws {
		if _, err := io.WriteString(w.p.rawStdout, clearScreen); err != nil {
			return err
		}
	}
	statuses, notice := first, errorText(statusErrors(first))
	for ctx.Err() == nil {
		if err := w.show(statuses, notice); err != nil {
			return err
		}
		if !backoff.Sleep(ctx, interval) {
			break
		}
		if w.name == "" {
			statuses, notice = w.pollAll(ctx)
		} else {
			statuses, notice = w.pollOne(ctx)
		}
	}
	return nil
}

// jobs returns the jobs that respond. The error includes the warnings about the other jobs, which
// must not be printed over the screen or at every update.
func (w *watcher) jobs(ctx context.Context) ([]runningJob, error) {
	var warnings strings.Builder
	quiet := *w.p
	quiet.Stderr = &warnings
	jobs, err := quiet.jobs(ctx, w.where)
	for line := range strings.Lines(warnings.String()) {
		err = errors.Join(err, errors.New(strings.TrimSpace(strings.TrimPrefix(line, "weir: "))))
	}
	return jobs, err
}

// pollAll returns the statuses of all jobs, and a notice about the jobs that gave no report.
func (w *watcher) pollAll(ctx context.Context) (statuses []jobStatus, notice string) {
	jobs, err := w.jobs(ctx)
	if len(jobs) == 0 && err == nil {
		return nil, "No running jobs."
	}
	statuses = fetchStatuses(ctx, jobs)
	return statuses, errorText(errors.Join(err, statusErrors(statuses)))
}

// pollOne returns the status of the job that is followed, or a notice that the job is gone.
func (w *watcher) pollOne(ctx context.Context) (statuses []jobStatus, notice string) {
	s := w.follow(ctx)
	if s.err == nil {
		w.last, w.goneSince = s, time.Time{}
		return []jobStatus{s}, ""
	}
	if w.goneSince.IsZero() {
		w.goneSince = w.p.Now()
	}
	return nil, fmt.Sprintf("Job %s has been gone since %s; waiting for it to return.\nCause: %s\nIts last status: %s",
		w.name, stamp(w.goneSince), errorText(s.err), w.last.report.Health.Summary)
}

// follow returns the status of the process that runs the job now, or else that of a standby.
func (w *watcher) follow(ctx context.Context) jobStatus {
	if w.goneSince.IsZero() {
		switch s := fetchStatus(ctx, w.last.job); {
		case s.job.onFlink && s.report.State.Ended() && w.last.report.State.Ended():
			// A cluster keeps answering for a job that has ended, so the search begins once the end was shown.
		case s.err == nil && s.report.ID == w.last.job.ID && !s.standsBy():
			return s
		case s.err != nil && !errors.Is(s.err, syscall.ECONNREFUSED):
			return s // Show the failure before the search, which takes long if a process hangs.
		}
	}
	jobs, err := w.jobs(ctx)
	jobs = slices.DeleteFunc(jobs, func(j runningJob) bool { return j.Name != w.name || w.unrelated[j.ID] })
	found := fetchStatuses(ctx, jobs)
	for _, accept := range []func(jobStatus) bool{
		func(s jobStatus) bool { return !s.standsBy() },
		func(s jobStatus) bool { return s.job.ID == w.last.job.ID },
		func(jobStatus) bool { return true },
	} {
		if i := slices.IndexFunc(found, func(s jobStatus) bool { return s.err == nil && accept(s) }); i >= 0 {
			return found[i]
		}
	}
	if err = errors.Join(statusErrors(found), err); err == nil {
		err = errors.New("its process has ended")
	}
	return jobStatus{err: err}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return redact.Text(err.Error())
}

// show prints one update. Unless it redraws, it prints a notice to standard error, and only once.
func (w *watcher) show(statuses []jobStatus, notice string) error {
	if w.redraws {
		return w.redraw(statuses, notice)
	}
	if notice != "" && notice != w.notice {
		fmt.Fprintf(w.p.Stderr, "weir: %s\n", strings.ReplaceAll(notice, "\n", "\n  "))
	}
	w.notice = notice
	if w.output == "json" {
		return writeReports(statuses, newJSONLines(w.p.Stdout))
	}
	text := statusText(statuses, w.p.statusWidth(), w.parts)
	if text == "" {
		return nil
	}
	_, err := fmt.Fprintf(w.p.Stdout, "%s\n%s\n", stamp(w.p.Now()), text)
	return err
}

// redraw replaces the contents of the terminal. It crops the update, because a line that wraps or
// scrolls would move the health sentence off the screen.
func (w *watcher) redraw(statuses []jobStatus, notice string) error {
	width := w.p.statusWidth()
	var text strings.Builder
	fmt.Fprintf(&text, "%s, Ctrl-C to quit\n", stamp(w.p.Now()))
	for line := range strings.Lines(notice) {
		writeWrapped(&text, "", line, width)
	}
	text.WriteString(statusText(statuses, width, w.parts))
	lines := strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n")
	// The last row holds the cursor.
	if _, rows := w.p.terminalSize(); rows > 2 && len(lines) >= rows {
		lines = append(lines[:rows-2], fmt.Sprintf("… and %d more lines", len(lines)-(rows-2)))
	}
	var screen strings.Builder
	screen.WriteString(cursorHome)
	for _, line := range lines {
		if runes := []rune(line); width > 0 && len(runes) > width {
			line = string(runes[:width-1]) + "…"
		}
		screen.WriteString(line + clearLineEnd + "\n")
	}
	screen.WriteString(clearScreenEnd)
	_, err := io.WriteString(w.p.rawStdout, screen.String())
	return err
}
