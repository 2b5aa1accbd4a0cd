// Package runner runs Weir jobs. [Main] turns a job into a command-line program with commands,
// flags and signal handling. [Run] runs a job inside an existing program, and [Start] does
// so in the background, with a [Handle] that takes checkpoints and savepoints and stops the job.
//
// Options come from these sources, in increasing order of precedence: defaults, a configuration
// file, the environment, the job's build function, [Option] values, and flags.
// docs/reference/configuration.md lists all keys.
package runner

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/stream"
)

// Main parses the command line, executes the command for the job that build describes, and exits
// the process. Call it from a program's main function. name identifies the job, its snapshots and
// its metrics. build is called once, and must only describe the job.
//
// The commands are run, graph, check, flink, version and help. The exit code is 0 if the job
// finished, was suspended or was cancelled, 1 if it failed, 2 for an invalid command line or
// configuration, and 130 if a second signal ended the process immediately. The first SIGINT or
// SIGTERM suspends the job: it takes a final snapshot, and running the same command again resumes
// from that snapshot. A bounded job or a scheduled run that is suspended or cancelled exits with 1,
// because its output is incomplete, unless execution.fail-if-interrupted is false.
//
// With --log-format json, every line on standard error is JSON. Main then also replaces the default
// logger of the packages log and log/slog, unless the program has set its handler or its output.
//
// The flink command runs the job on an Apache Flink cluster. The cluster starts the same program
// again, with the arguments that preceded the word flink, and each of those processes calls build.
//
// By default a running job serves its dashboard and its REST API on the loopback interface, so that
// the weir command can find it, take savepoints, and stop or cancel it. The --http flag changes the
// address or disables the server. The server requires a token. Unless one is configured, the job
// generates it, the weir command finds it, and a terminal shows a link to the dashboard with it; see
// docs/operate/security.md.
func Main(name string, build func(*stream.Job), opts ...Option) {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	p := &program{
		name: name, build: build, opts: collectOptions(opts),
		environ: os.Environ(), stdout: os.Stdout, stderr: os.Stderr,
		signals: signals, width: stderrWidth, newEngine: newEmbedded,
		http: defaultHTTP, runtimeDirs: userRuntimeDirs(),
		stdin: os.Stdin, leadingArgs: leadingArgs(startArgs, os.Args[1:]), redirectLogs: redirectDefaultLogs,
	}
	os.Exit(p.run(os.Args[1:]))
}

// Run runs the job that build describes and blocks until the job ends. It reads no flags, handles
// no signals and changes no global state, so several jobs may run in one process. When ctx ends,
// the job is cancelled without a final snapshot. The next Run with the same name and checkpoint
// directory resumes from the last checkpoint, unless the job's checkpoint.Retention deleted it.
//
// Run returns nil if the job finished, in this run or an earlier run. It returns the cause of ctx
// if ctx ended first, [ErrCanceled] if a client cancelled the job over HTTP (see [WithHTTP]), and
// otherwise the error that failed the job. After a stop over HTTP, it returns what [Handle.Wait] does.
func Run(ctx context.Context, name string, build func(*stream.Job), opts ...Option) error {
	return run(ctx, name, build, collectOptions(opts), newEmbedded)
}

// ErrCanceled is returned by [Run] if the job was cancelled over HTTP.
var ErrCanceled = errors.New("the job was cancelled over HTTP")

// Option configures [Main], [Run] or [Start]. Start treats every option as Run does.
type Option func(*options)

type options struct {
	logger     *slog.Logger
	registerer prometheus.Registerer
	configFile string
	environ    []string
	// entries override what build sets.
	entries []config.Entry
	// rewind and fresh are occurrence numbers, counted from 1. 0 means not set.
	rewind, fresh int
	standby       bool
	schemes       []storage.Scheme
	// acceptLoss is a snapshot's id, 0 for none.
	acceptLoss int64
	flags      []func(*flag.FlagSet)
	services   []func(context.Context) error
}

func collectOptions(opts []Option) options {
	var o options
	for _, set := range opts {
		set(&o)
	}
	return o
}

func (o *options) set(key, text, where string) {
	o.entries = append(o.entries, config.Entry{Key: key, Text: text, Where: where})
}

// WithLogger sends the log to l. By default, Main logs to standard error according to the options
// log.level and log.format, and Run discards the log.
func WithLogger(l *slog.Logger) Option { return func(o *options) { o.logger = l } }

// WithRegisterer registers the job's metrics with r. /metrics serves them only if r is also a
// prometheus.Gatherer. By default each job has its own registry.
func WithRegisterer(r prometheus.Registerer) Option { return func(o *options) { o.registerer = r } }

// WithConfigFile reads options from a YAML file. In Main, the --config flag overrides the path.
func WithConfigFile(path string) Option { return func(o *options) { o.configFile = path } }

// WithEnvironment reads options from environ, which has the format of os.Environ. By default, Main
// reads the environment of the process, and Run reads none.
func WithEnvironment(environ []string) Option { return func(o *options) { o.environ = environ } }

// WithOption sets an option by its key, as a configuration file does, and
// overrides what build sets: WithOption("parallelism.default", "4").
func WithOption(key, value string) Option {
	return func(o *options) { o.set(key, value, "runner.WithOption") }
}

// WithParallelism sets the number of subtasks for operators that do not set their own parallelism.
// It overrides the default that build sets.
func WithParallelism(n int) Option {
	return func(o *options) { o.set(config.Parallelism, itoa(n), "runner.WithParallelism") }
}

// WithRestore restores the job from the checkpoint or savepoint at path. It applies once: after a
// successful restore, later runs with the same option resume from the job's newest snapshot.
// [Handle.Stop] waits until that state is loaded, and then takes its final snapshot.
func WithRestore(path string) Option {
	return func(o *options) { o.set(config.RestorePath, path, "runner.WithRestore") }
}

// WithAllowNonRestoredState drops restored state that matches no operator of the job, or no state
// name of its operator. By default the job refuses to start from such a snapshot.
func WithAllowNonRestoredState() Option {
	return func(o *options) { o.set(config.AllowNonRestored, "true", "runner.WithAllowNonRestoredState") }
}

// WithRewind allows [WithRestore] to use a snapshot that is older than committed output. That
// output is written again. It is equivalent to WithRewindAgain(1).
func WithRewind() Option { return WithRewindAgain(1) }

// WithRewindAgain is like [WithRewind] for the nth rewind, counted from 1. The job rewinds to a
// given snapshot only once for each n, so a supervisor can safely restart it with the same options.
// After a start without them, the same n is refused. Pass another n to rewind to that snapshot again.
func WithRewindAgain(n int) Option { return func(o *options) { o.rewind = n } }

// WithFresh starts the job with empty state, ignoring earlier runs. It is equivalent to
// WithFreshAgain(1).
func WithFresh() Option { return WithFreshAgain(1) }

// WithFreshAgain is like [WithFresh] for the nth fresh start, counted from 1. Until the job has
// finished, it starts from scratch only once for each n, so a supervisor can safely restart it with the
// same options. After a start without them, the same n is refused. Pass another n to start from scratch again.
func WithFreshAgain(n int) Option { return func(o *options) { o.fresh = n } }

// WithStandby waits while another process is running the job, and takes over when that process ends
// for any reason. By default a second process refuses to start. Both processes need the same
// checkpoint directory, on a file system with locks or on a storage at a URL. On such a storage, a
// second process without this option is not refused: it takes over at once.
func WithStandby() Option { return func(o *options) { o.standby = true } }

// WithStorage makes the URLs of the given storages valid wherever a checkpoint or savepoint
// directory is. For example, runner.WithStorage(s3.Storage()), with the package
// github.com/weirstream/weir/storage/s3, enables --checkpoint-dir s3://bucket/weir.
func WithStorage(schemes ...storage.Scheme) Option {
	return func(o *options) { o.schemes = append(o.schemes, schemes...) }
}

// WithAcceptLoss lets the job resume from the snapshot with this id even though some of its
// transactions are lost or have an unknown outcome. Their output is permanently missing. It also lets
// [WithRestore] name that snapshot although a source has acknowledged later records, which are then
// lost. The option applies only to that snapshot, so it never accepts a later loss. The error that
// asks for this option gives the id.
func WithAcceptLoss(snapshot int64) Option { return func(o *options) { o.acceptLoss = snapshot } }

// WithHTTP serves the dashboard, the REST API, /healthz, /readyz and /metrics at addr while the job
// runs. addr is HOST:PORT, or a port alone for the loopback interface. To serve only the probes and
// the metrics, use WithOption("metrics.address", addr) instead.
//
// The REST API requires the token of the option http.token or http.token-file. [Run] reads
// WEIR_HTTP_TOKEN only with [WithEnvironment]. Without these options, the job generates a token and
// stores it in $XDG_RUNTIME_DIR/weir or in the temporary directory, where only the current user can
// read it. The weir command then finds the job and its token; see also [Handle.DashboardLink].
func WithHTTP(addr string) Option {
	return func(o *options) { o.set(config.HTTPAddress, addr, "runner.WithHTTP") }
}

// Flags adds the job's own flags to the commands run, graph, check, flink submit and flink jar.
// define declares the flags, which are parsed before build is called. Run ignores this option.
// A restore with other values of these flags computes derived tables again; see table.Version.
func Flags(define func(*flag.FlagSet)) Option {
	return func(o *options) { o.flags = append(o.flags, define) }
}
