package runner

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/flink"
)

// submit runs the command flink submit.
func (p *program) submit(inv *invocation) int {
	if inv.operand == "" {
		return p.misuse(flinkSubmit, "missing the address of the cluster: %s flink submit URL", p.name)
	}
	client, err := flink.NewClient(inv.operand, inv.flink.access)
	if err != nil {
		return p.misuse(flinkSubmit, "%v", err)
	}
	j, code := p.prepare(inv)
	if code != exitDone {
		return code
	}
	jar, code := p.pack(inv, j)
	if code != exitDone {
		return code
	}
	ctx, stop := p.untilSignal()
	defer stop()
	f := &follower{program: p, screen: p.newConsole(), quiet: inv.quiet, summary: client.Summary, mustFinish: j.graph.FailsIfInterrupted}
	if inv.output == "json" {
		f.json = p.stdout
	}
	f.note("submitting to %s", client.Address())
	if f.id, err = client.Submit(ctx, jar, p.warn); err != nil {
		p.report("the job cannot be submitted", err)
		if ctx.Err() != nil {
			return exitInterrupted
		}
		return exitFailed
	}
	watcher := client.Watch(f.id, jar.Plan.Layout.Plan)
	f.submitted(watcher.Status(), client.Dashboard(f.id))
	if inv.flink.detach {
		return exitDone
	}
	err = f.follow(ctx, watcher)
	status := watcher.Status()
	switch {
	case err != nil && ctx.Err() != nil:
		f.write(f.line("detached", status))
		const detached = "%[2]v: detached; the job continues on the cluster. To end it, run: %[1]s flink stop %[3]s DIR, or %[1]s flink cancel %[3]s"
		f.screen.say(p.name, slog.LevelInfo, fmt.Sprintf(detached, p.name, context.Cause(ctx), client.Address()))
		if f.mustFinish {
			return exitFailed // The caller has waited for the job's output, which is incomplete.
		}
		return exitDone
	case err != nil:
		l := f.line("detached", status)
		l.Error = redact.Message(err.Error())
		f.write(l)
		p.report("cannot follow the job", err)
		return exitFailed
	}
	return f.end(status)
}

// follower reports the progress of a job on Flink, in the formats of reporter.
type follower struct {
	program *program
	screen  *console
	// json, if not nil, receives one JSON object per line, in place of the text on screen.
	json  io.Writer
	quiet bool
	id    string
	// mustFinish is true if only the end of the job's input counts as a success.
	mustFinish bool
	// summary is flink.Client.Summary.
	summary func(ctx context.Context, id string) (observe.Summary, error)

	began time.Time
	// changed is the sample at which the rates in and out were last computed. Flink samples metrics
	// less often than they are polled, so the rates span at least plainEvery and end with a change.
	changed sample
	in, out float64
	// printed is the last progress line of the text output, and printedAt its time.
	printed   string
	printedAt time.Time
	// diagnosed is the time of the last call of summary, and rule is that of the last warning.
	diagnosed time.Time
	rule      string
}

// staleRates is the time without a change after which the rates are zero. It exceeds the default
// interval at which Flink samples metrics.
const staleRates = 15 * time.Second

func (f *follower) note(format string, args ...any) {
	if !f.quiet && f.json == nil {
		f.screen.say(f.program.name, slog.LevelInfo, redact.Message(fmt.Sprintf(format, args...)))
	}
}

// submitted prints the job's id to standard output, where a script can read it.
func (f *follower) submitted(s flink.Status, dashboard string) {
	f.began = time.Now()
	f.changed.at, f.printedAt = f.began, f.began
	l := f.line("submitted", s)
	l.Dashboard = dashboard
	f.write(l)
	if f.json == nil {
		fmt.Fprintln(f.program.stdout, f.id)
	}
	f.note("submitted; the dashboard is at %s", dashboard)
}

// follow reports until the job has ended, ctx ends or the cluster is lost.
func (f *follower) follow(ctx context.Context, w *flink.Watcher) error {
	for {
		events, err := w.Poll(ctx)
		for _, e := range events {
			f.event(e)
		}
		if err != nil || w.Status().State.Ended() {
			return err
		}
		f.progress(w.Status())
		f.explainStandstill(ctx, time.Now())
		if !backoff.Sleep(ctx, cmp.Or(f.program.flinkPoll, flink.PollInterval)) {
			return context.Cause(ctx)
		}
	}
}

func (f *follower) event(e flink.Event) {
	if e.Kind == flink.Warning {
		f.program.warn(e.Text)
		return
	}
	l := f.line(string(e.Kind), e.Status)
	l.Checkpoint = e.Checkpoint
	l.CheckpointMS = float64(e.Duration) / 1e6
	l.Error = redact.Message(e.Text)
	f.write(l)
	switch e.Kind {
	case flink.Started:
		f.note("running")
	case flink.Restarting:
		f.note("restarting")
	case flink.Failed:
		f.program.report("failure", errors.New(e.Text))
	case flink.CheckpointFailed:
		f.program.warn(fmt.Sprintf("checkpoint %d failed: %s", e.Checkpoint, e.Text))
	}
}

func (f *follower) progress(s flink.Status) {
	now := sampleOf(s)
	if age := now.at.Sub(f.changed.at); age >= plainEvery && (now.in != f.changed.in || now.out != f.changed.out) {
		f.in, f.out = rates(f.changed, now)
		f.changed = now
	} else if age > staleRates {
		f.in, f.out = 0, 0
	}
	f.write(f.line("progress", s))
	if text := status(countsOf(s), now, f.in, f.out); text != f.printed && now.at.Sub(f.printedAt) >= plainEvery {
		f.note("%s", text)
		f.printed, f.printedAt = text, now.at
	}
}

// explainStandstill prints each new warning about a job whose counts do not change. Such a job may be quiet or
// blocked, or Flink may have stopped collecting its metrics.
func (f *follower) explainStandstill(ctx context.Context, now time.Time) {
	if now.Sub(f.changed.at) <= staleRates {
		f.rule = ""
		return
	}
	if now.Sub(f.diagnosed) < staleRates {
		return
	}
	f.diagnosed = now
	s, err := f.summary(ctx, f.id)
	if err != nil {
		return // The watcher reports a cluster that does not answer.
	}
	if h := s.Report.Health; h.Level == rest.LevelWarning && h.Rule != f.rule {
		f.rule = h.Rule
		f.program.warn(h.Summary + ". " + h.Advice)
	}
}

// end prints the final summary and returns the exit code.
func (f *follower) end(s flink.Status) int {
	now := sampleOf(s)
	f.in, f.out = rates(sample{at: f.began}, now)
	l := f.line("end", s)
	failure := cmp.Or(s.Failure, "Flink reports no cause; see the JobManager's log")
	if s.State == rest.Failed {
		l.Error = redact.Message(failure)
	}
	l.Savepoint = s.StopSavepoint
	f.write(l)
	text := fmt.Sprintf("%s after %s: ", l.State, humanize.Duration(now.at.Sub(f.began)))
	if now.in > 0 {
		text += fmt.Sprintf("at least %s in, %s out, ", humanize.Count(now.in, "record"), humanize.Thousands(now.out))
	}
	if dropped := now.dropped(); dropped != "" {
		text += dropped + ", "
	}
	text += humanize.Count(s.Checkpoints, "checkpoint") + ", " + humanize.Count(s.Restarts, "restart")
	if s.StopSavepoint != "" {
		text += "; stopped with the savepoint " + s.StopSavepoint
	}
	f.note("%s", text)
	if s.State == rest.Failed {
		f.program.report("the job failed", errors.New(failure))
		return exitFailed
	}
	// Flink also reports a job that was stopped with a savepoint as finished.
	interrupted := s.State == rest.Canceled || s.StopSavepoint != ""
	if interrupted && f.mustFinish {
		f.program.report(notFinished, errors.New("the job was stopped or canceled before the end of its input, so its output is incomplete"))
		return exitFailed
	}
	return exitDone
}

func sampleOf(s flink.Status) sample {
	return sample{at: time.Now(), in: s.Records.In, out: s.Records.Out, late: s.Records.Late}
}

func countsOf(s flink.Status) counts {
	phase := map[rest.JobState]observe.Phase{
		rest.Initializing: observe.Starting, rest.Running: observe.Running, rest.Restarting: observe.Restarting,
		rest.Finished: observe.Finished, rest.Canceled: observe.Canceled, rest.Failed: observe.Failed,
	}[s.State]
	return counts{
		Phase: phase, Attempt: s.Starts, Restarts: s.Restarts, Checkpoints: s.Checkpoints, Failed: s.FailedCheckpoints,
		LastID: s.LastCheckpoint, LastDuration: s.LastDuration, LastBytes: unknownSize,
	}
}

func (f *follower) line(event string, s flink.Status) progressLine {
	l := newProgressLine(f.program.name, event, countsOf(s), sampleOf(s), f.in, f.out)
	l.JobID = f.id
	return l
}

// write writes l if the output is JSON.
func (f *follower) write(l progressLine) {
	if f.json == nil {
		return
	}
	if err := json.NewEncoder(f.json).Encode(l); err != nil {
		f.program.warn("writing progress: " + err.Error())
	}
}
