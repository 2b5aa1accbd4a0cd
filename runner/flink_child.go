package runner

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/jobcontext"
)

// childGrace is the time that a child has to end after its standard input has closed.
const childGrace = 10 * time.Second

// child runs the command flink child, with which the shim starts the master or a worker. The child
// ends when its standard input closes, and then removes its directory. It does not read p.signals:
// a signal to the JVM's process group must not end it before the JVM has ended its tasks.
func (p *program) child(args []string) int {
	if len(args) >= 2 && args[0] == "plan" {
		return p.planWithArguments(args[1], args[2:])
	}
	if len(args) != 3 || args[0] != "master" && args[0] != "worker" {
		return p.misuse("flink", "flink child is started by the cluster, as: flink child master|worker DIR MEMORY")
	}
	role, dir := args[0], args[1]
	memory, err := strconv.ParseInt(args[2], 10, 64)
	if err != nil || memory < 0 {
		return p.misuse("flink", "flink child: the memory %q is not a number of bytes", args[2])
	}
	shipped, err := readShippedJob(dir)
	if err != nil { // dir may not be a child's directory, so it stays.
		return p.childFailed(role, err)
	}
	// Once the JVM has died, a write to its pipes must fail and not kill the process.
	brokenPipe := make(chan os.Signal, 1)
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	defer signal.Stop(brokenPipe)

	err = untilInputEnds(p.stdin, func(ctx context.Context) error { return p.serveChild(ctx, role, dir, memory, shipped) })
	if err = errors.Join(err, os.RemoveAll(dir)); err != nil {
		return p.childFailed(role, err)
	}
	return exitDone
}

func (p *program) childFailed(role string, err error) int {
	text := fmt.Sprintf("the %s of job %s failed: %v", role, p.name, err)
	for line := range strings.SplitSeq(printable.Text(redact.Text(text)), "\n") {
		fmt.Fprintf(p.stderr, "ERROR %s\n", line)
	}
	return exitFailed
}

// untilInputEnds calls serve with a context that ends with input. It returns when serve fails, or
// when both have ended, but at most childGrace after the input. The process must then exit, which
// ends a blocked read or a blocked function of the job.
func untilInputEnds(input io.Reader, serve func(context.Context) error) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, input) // An error also ends the input.
		cancel()
	}()
	served := make(chan error, 1)
	go func() { served <- serve(ctx) }()
	select {
	case err := <-served:
		if err != nil && ctx.Err() == nil {
			return err
		}
		<-ctx.Done() // The shim takes an earlier exit for a failure.
		return nil
	case <-ctx.Done():
	}
	select {
	case <-served: // Its error is a result of the shutdown.
		return nil
	case <-time.After(childGrace):
		return fmt.Errorf("it did not end within %v, so the process exits now; a function of the job probably blocks and ignores its context", childGrace)
	}
}

func readShippedJob(dir string) (*shippedJob, error) {
	var shipped shippedJob
	data, err := os.ReadFile(filepath.Join(dir, "job.json"))
	if err == nil {
		err = json.Unmarshal(data, &shipped)
	}
	if err != nil {
		return nil, fmt.Errorf("read job.json: %w", err)
	}
	return &shipped, nil
}

// invocation declares the flags of a command, and sets the job's own flags as at submit.
func (s *shippedJob) invocation(command string, own []func(*flag.FlagSet)) (*invocation, error) {
	inv, err := newInvocation(command, own)
	if err != nil {
		return nil, err
	}
	for _, f := range s.Flags {
		if err := inv.flags.Set(f.Name, f.Value); err != nil {
			return nil, fmt.Errorf("flag %s, which was valid at submit: %w", dashes(f.Name), err)
		}
	}
	return inv, nil
}

func (p *program) shippedSettings(shipped *shippedJob) settings {
	return settings{
		calls: p.opts.entries, onFlink: true, schemes: p.opts.schemes, ownFlags: p.flagsChecksum(shipped.Flags),
		shippedFile: shipped.entries(config.File), shippedEnviron: shipped.entries(config.Environment), flags: shipped.entries(config.Flag),
	}
}

// prepareChild builds and configures the job as it was submitted.
func (p *program) prepareChild(shipped *shippedJob) (*job, error) {
	if _, err := shipped.invocation("run", p.opts.flags); err != nil {
		return nil, err
	}
	s := p.shippedSettings(shipped)
	s.clusterEnviron = p.environment()
	j, err := prepare(p.name, p.build, s)
	if err != nil {
		return nil, err
	}
	return j, j.configErr
}

// mayUseKafka is false if the program was built without the Kafka client. The job's graph cannot
// prove that, because a connector may wrap another. Some build tools record no modules.
func mayUseKafka(build *debug.BuildInfo, known bool) bool {
	return !known || len(build.Deps) == 0 ||
		slices.ContainsFunc(build.Deps, func(m *debug.Module) bool { return m.Path == "github.com/twmb/franz-go" })
}

func (p *program) serveChild(ctx context.Context, role, dir string, memory int64, shipped *shippedJob) error {
	j, err := p.prepareChild(shipped)
	if err != nil {
		return err
	}
	job := j.remoteJob(shipped, p.opts.schemes)
	job.Logger = p.opts.logger
	if job.Logger == nil {
		job.Logger = newChildLogger(p.stderr, j.logLevel())
	}
	job.Logger = redact.Logger(job.Logger)
	listener, err := net.Listen("unix", filepath.Join(dir, "socket"))
	if err != nil {
		return fmt.Errorf("%w; the path of a socket is limited to about 100 bytes, and --child-dir selects another directory", err)
	}
	defer listener.Close()
	if memory > 0 { // The JVM has the rest of the container.
		j.kafka.Fetches = jobcontext.NewFetchBudget(config.Get[int64](j.values, config.KafkaSourceMemory), memory)
	}
	ctx = jobcontext.With(ctx, func(v *jobcontext.Values) {
		v.Kafka = j.kafka
		v.Postgres = j.values.Postgres()
		v.Memory = memory
	})
	if role == "worker" {
		for _, w := range j.values.Warnings() { // A TaskManager may have other variables than the JobManager.
			job.Logger.Warn(w)
		}
		return remote.ServeWorkers(ctx, listener, job, memory)
	}
	j.logOptions(job.Logger)
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	conn, err := listener.Accept()
	if err != nil {
		return err
	}
	listener.Close()
	// The shim has received this error, with its class. An exit would be a second, different failure.
	if err := remote.ServeMaster(ctx, conn, job); err != nil && ctx.Err() == nil {
		job.Logger.Error("the attempt failed", "error", err)
	}
	return nil
}

// newChildLogger returns a logger whose lines begin with the level, which the shim reads. They have
// no time, because Flink's log adds it.
func newChildLogger(w io.Writer, level slog.Level) *slog.Logger {
	return slog.New(slog.NewTextHandler(levelFirst{w}, &slog.HandlerOptions{Level: level, ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
		if len(groups) == 0 && a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
			return slog.Attr{}
		}
		return a
	}}))
}

// levelFirst removes the key from the level at the start of each log record.
type levelFirst struct{ w io.Writer }

func (l levelFirst) Write(record []byte) (int, error) {
	if _, err := l.w.Write(bytes.TrimPrefix(record, []byte(slog.LevelKey+"="))); err != nil {
		return 0, err
	}
	return len(record), nil
}
