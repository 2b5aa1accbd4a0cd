package runner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/stream"
)

// startOptions holds the dependencies and settings of an execution that are not configuration keys.
type startOptions struct {
	logger     *slog.Logger
	registerer prometheus.Registerer
	reset      resetFlags
	standby    bool
	schemes    []storage.Scheme
	acceptLoss int64
	newEngine  engineMaker
	services   []func(context.Context) error
	// events makes the tracker keep events for a reporter.
	events bool
	// runtimeDirs are the directories in which the job registers if it serves HTTP. If there are
	// none, the job does not register.
	runtimeDirs []string
}

// resetFlags holds the occurrence numbers of --rewind and --fresh. 0 means that the flag is not
// set.
type resetFlags struct{ rewind, fresh int }

// check returns an error if the flags conflict with the restore path.
func (r resetFlags) check(j *job) error {
	switch path := j.text(config.RestorePath); {
	case r.rewind > 0 && path == "":
		return errors.New("--rewind needs a snapshot to rewind to: add -s PATH")
	case r.fresh > 0 && path != "":
		return fmt.Errorf("--fresh starts with empty state, but -s restores a snapshot (%s): remove one of the flags", path)
	}
	return nil
}

// execution is a job about to run, or running.
type execution struct {
	engine  engine
	graph   *graph.Graph
	tracker *tracker
	// recorder holds the figures and the diagnosis of the job.
	recorder *observe.Recorder
	// api is nil if the job does not serve HTTP.
	api      *jobAPI
	log      *slog.Logger
	kafka    *jobcontext.Kafka
	postgres jobcontext.Postgres
	// dryRunDir is empty unless the job is a dry run.
	dryRunDir string
	// resumes is true if the next start finds the snapshots of this one.
	resumes bool
	// services is empty in a dry run.
	services []func(context.Context) error
	// canceled is done once a client cancels the job over HTTP.
	canceled context.Context
	cancel   context.CancelFunc
}

// start creates the engine and starts the HTTP server. The caller must call run.
func (j *job) start(s startOptions) (*execution, error) {
	s.logger = redact.Logger(s.logger)
	registerer, gatherer := metricsOf(s.registerer)
	x := &execution{graph: j.graph, tracker: newTracker(s.events), recorder: observe.NewRecorder(time.Now), log: s.logger, kafka: j.kafka, postgres: j.values.Postgres()}
	x.canceled, x.cancel = context.WithCancel(context.Background())
	o := j.engineOptions()
	o.Rewind = s.reset.rewind > 0
	o.Fresh = s.reset.fresh > 0
	o.Nth = max(s.reset.rewind, s.reset.fresh)
	o.Standby = s.standby
	o.AcceptLoss = s.acceptLoss
	o.Schemes = s.schemes
	o.Logger = s.logger
	o.Registerer = registerer
	o.OnEvent = x.tracker.event
	var err error
	x.resumes = j.keepsSnapshots()
	x.dryRunDir = string(j.dryRunDir)
	if j.isDryRun() {
		x.engine, err = j.newDryRun(o, s.newEngine)
	} else {
		x.services = s.services
		x.engine, err = s.newEngine(j.graph, o)
	}
	if err != nil {
		return nil, err
	}
	j.logOptions(s.logger)
	x.api, err = j.serveAPI(x, s, gatherer)
	return x, err
}

// metricsOf returns the registerer and the gatherer for the job's metrics. If r is nil, it creates
// a registry. The gatherer is nil if r does not implement prometheus.Gatherer.
func metricsOf(r prometheus.Registerer) (prometheus.Registerer, prometheus.Gatherer) {
	if r == nil {
		own := prometheus.NewRegistry()
		own.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
		return own, own
	}
	g, _ := r.(prometheus.Gatherer)
	return r, g
}

// logOptions logs the warnings, and the effective options with their origins.
func (j *job) logOptions(log *slog.Logger) {
	for _, w := range j.warnings() {
		log.Warn(w)
	}
	for _, text := range j.graph.HiddenFields() {
		log.Info(text)
	}
	var set, defaults []any
	for _, v := range j.values.Values() {
		if v.Origin.Layer == config.Default {
			defaults = append(defaults, slog.String(v.Key, v.Display()))
			continue
		}
		set = append(set, slog.String(v.Key, fmt.Sprintf("%s (%s)", redact.URL(v.Text), v.Origin)))
	}
	log.Info("options set", set...)
	log.Debug("options by default", defaults...)
}

// run blocks until the job ends. finishedBefore is true if an earlier run had already finished the
// job.
func (x *execution) run(ctx context.Context) (finishedBefore bool, err error) {
	defer x.cancel()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(x.canceled, func() { cancel(ErrCanceled) })
	defer stop()
	stopServices := x.startServices(ctx, cancel)
	ctx = observe.NewContext(ctx, x.recorder)
	err = redact.Error(x.engine.Run(jobcontext.With(ctx, func(v *jobcontext.Values) { v.Kafka, v.Postgres = x.kafka, x.postgres })))
	if errors.Is(err, recovery.ErrFinished) {
		x.log.Info("nothing to do", "reason", err)
		warnOfFixedEnds(x.graph, x.log)
		finishedBefore, err = true, nil
	}
	if failure := redact.Error(stopServices(err)); failure != nil {
		if errors.Is(err, embedded.ErrInterrupted) {
			err = nil // The failure has caused the stop, and must not pass for a mere interruption.
		}
		err = errors.Join(failure, err)
	}
	x.tracker.end(err, ctx.Err() != nil)
	if x.api != nil {
		x.api.close(x.log)
	}
	return finishedBefore, err
}

// run implements Run. Tests pass their own engine.
func run(ctx context.Context, name string, build func(*stream.Job), o options, newEngine engineMaker) error {
	x, err := newExecution(name, build, o, newEngine)
	if err == nil {
		_, err = x.run(ctx)
	}
	return err
}

// newExecution builds and configures a job for Run or Start. The caller must call run.
func newExecution(name string, build func(*stream.Job), o options, newEngine engineMaker) (*execution, error) {
	logger := o.logger
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	j, err := prepare(name, build, settings{configFile: o.configFile, environ: o.environ, calls: o.entries, schemes: o.schemes})
	if err == nil {
		err = j.configErr
	}
	r := resetFlags{o.rewind, o.fresh}
	if err == nil {
		err = r.check(j)
	}
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", name, redact.Error(err))
	}
	var runtimeDirs []string
	if j.generatesToken() { // The weir command has no other way to learn that token.
		runtimeDirs = userRuntimeDirs()
	}
	x, err := j.start(startOptions{
		logger: logger, registerer: o.registerer, reset: r, standby: o.standby, schemes: o.schemes, acceptLoss: o.acceptLoss,
		newEngine: newEngine, services: o.services, runtimeDirs: runtimeDirs,
	})
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", name, redact.Error(err))
	}
	return x, nil
}
