package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/runner/embedded"
)

// duplicateSignalWindow is the time within which a repeated signal counts as the same signal. A
// terminal, a shell and a supervisor may each forward it.
const duplicateSignalWindow = 200 * time.Millisecond

// notFinished introduces the error of execution.fail-if-interrupted.
const notFinished = "not finished"

// runJob runs the job until it ends or a second signal arrives.
func (p *program) runJob(inv *invocation) int {
	j, code := p.prepare(inv)
	if code != exitDone {
		return code
	}
	if j.configErr != nil {
		p.report("invalid configuration", j.configErr)
		return exitUsage
	}
	r := resetFlags{cmp.Or(int(inv.rewind), p.opts.rewind), cmp.Or(int(inv.fresh), p.opts.fresh)}
	if err := r.check(j); err != nil {
		return p.misuse("run", "%v", err)
	}
	screen := p.newConsole()
	if p.live(inv, j) {
		screen.width = p.width
	}
	logger := p.opts.logger
	if logger == nil {
		logger = newLogger(screen, j, inv.quiet)
	}
	x, err := j.start(startOptions{
		logger: logger, registerer: p.opts.registerer,
		reset:      r,
		standby:    p.opts.standby || inv.standby,
		schemes:    p.opts.schemes,
		acceptLoss: cmp.Or(inv.acceptLoss, p.opts.acceptLoss),
		newEngine:  p.newEngine, events: inv.output == "json",
		runtimeDirs: p.runtimeDirs, services: p.opts.services,
	})
	if err != nil {
		p.report("the job cannot start", err)
		return exitFailed
	}
	if link := x.dashboardLink(); link != "" && p.showsLink(inv) {
		screen.say(p.name, slog.LevelInfo, "dashboard at "+link)
	}
	shown := newReporter(p.name, x, screen)
	if inv.output == "json" {
		shown.json = p.stdout
	}
	shown.quiet = inv.quiet
	return p.supervise(x, shown)
}

// supervise runs the job, reports its progress and handles signals. It returns the exit code.
func (p *program) supervise(x *execution, r *reporter) int {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	type outcome struct {
		finishedBefore bool
		err            error
	}
	done := make(chan outcome, 1)
	go func() {
		before, err := x.run(ctx)
		done <- outcome{before, err}
	}()
	stop, reported := make(chan struct{}), make(chan struct{})
	go func() {
		r.run(stop)
		close(reported)
	}()
	quit := func() {
		close(stop)
		<-reported
	}
	var asked time.Time
	for {
		select {
		case s := <-p.signals:
			if !asked.IsZero() {
				if time.Since(asked) < duplicateSignalWindow {
					continue
				}
				quit()
				text := fmt.Sprintf("%v: exiting immediately", s)
				if x.resumes {
					text += "; a restart resumes from the last checkpoint"
				}
				r.screen.say(p.name, slog.LevelWarn, text)
				return exitInterrupted
			}
			switch {
			case x.dryRunDir != "":
				r.note(fmt.Sprintf("%v: ending the dry run", s))
			case x.tracker.snapshot().is(observe.StandingBy):
				r.note(fmt.Sprintf("%v: stopping the standby", s))
			case !x.resumes:
				r.note(fmt.Sprintf("%v: stopping without a checkpoint directory; a second signal exits immediately", s))
			default:
				r.note(fmt.Sprintf("%v: stopping with a final snapshot; a second signal exits immediately", s))
			}
			asked = time.Now()
			x.tracker.suspend()
			x.engine.Suspend()
		case o := <-done:
			quit()
			canceled := errors.Is(o.err, ErrCanceled) || errors.Is(o.err, errCanceledByService)
			if canceled && !x.graph.FailsIfInterrupted {
				o.err = nil // exit with 0, so that a supervisor does not restart a cancelled job
			}
			r.end(o.finishedBefore, o.err)
			if o.err == nil {
				return exitDone
			}
			if errors.Is(o.err, embedded.ErrInterrupted) || canceled {
				p.report(notFinished, o.err)
				return exitFailed
			}
			p.report("the job failed", o.err)
			if x.resumes {
				p.advise(nextStart(x.tracker.snapshot().LastID, o.err))
			}
			return exitFailed
		}
	}
}

// nextStart describes what a restart will do after a failure. id is the newest checkpoint, or 0. It
// returns "" for refused and fenced attempts, whose errors already contain the remedy.
func nextStart(id int64, err error) string {
	lost := errors.Is(err, connector.ErrTransactionLost) || errors.Is(err, connector.ErrTransactionUnknown)
	switch {
	case id == 0 || errors.Is(err, recovery.ErrRefused) || errors.Is(err, recovery.ErrFenced):
		return ""
	case lost:
		return fmt.Sprintf("A restart retries the commits of checkpoint %d. If a transaction is lost, the restart is refused and lists your options.\n", id)
	}
	return fmt.Sprintf("A restart resumes from checkpoint %d.\n", id)
}

// live reports whether to show a continuously updated status line. That requires standard error to
// be an interactive terminal, text output and a text log without --quiet, and a job without a print sink.
func (p *program) live(inv *invocation, j *job) bool {
	if inv.quiet || p.jsonLog || inv.output == "json" || p.width == nil || p.width() == 0 {
		return false
	}
	for _, kv := range p.environ {
		if kv == "TERM=dumb" || kv == "CI=true" || kv == "CI=1" {
			return false
		}
	}
	return !slices.ContainsFunc(j.graph.Nodes, func(n *graph.Node) bool { return n.Kind == "print" })
}

// showsLink reports whether to show the dashboard's link, which may hold the token. Standard error must be a terminal
// that a person reads. A JSON log and the terminal of a CI system are usually recorded.
func (p *program) showsLink(inv *invocation) bool {
	terminal := p.width != nil && p.width() > 0
	recorded := p.jsonLog || slices.Contains(p.environ, "CI=true") || slices.Contains(p.environ, "CI=1")
	return terminal && !recorded && !inv.quiet
}

func (j *job) logLevel() (level slog.Level) {
	// The option table accepts only valid levels.
	_ = level.UnmarshalText([]byte(j.text(config.LogLevel)))
	return level
}

func newLogger(w io.Writer, j *job, quiet bool) *slog.Logger {
	level := j.logLevel()
	if quiet {
		level = max(level, slog.LevelWarn)
	}
	o := &slog.HandlerOptions{Level: level}
	if j.text(config.LogFormat) == "json" {
		return slog.New(slog.NewJSONHandler(w, o))
	}
	return slog.New(slog.NewTextHandler(w, o))
}
