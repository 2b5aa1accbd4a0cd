//go:build unix && (long || killpoints)

package killmatrix

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/storage/s3"
	"github.com/weirstream/weir/stream"
)

// The exit codes of a victim.
const (
	exitFinished = 0
	exitFailed   = 1
	exitStopped  = 10 // by a signal, with a last snapshot
	exitFenced   = 11 // by a newer attempt
	exitCanceled = 12
)

// The signals that control a victim.
const (
	suspendSignal   = syscall.SIGTERM
	cancelSignal    = syscall.SIGINT
	failSignal      = syscall.SIGHUP
	savepointSignal = syscall.SIGUSR1
	stopSignal      = syscall.SIGUSR2 // with savepoint
)

// TestMain also lets the test binary run as the victim, the child process that is killed, and as
// the program that the Flink tests submit.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "victim" {
		v := new(victim)
		os.Exit(v.main(os.Args[2:]))
	}
	if len(os.Args) > 1 && (os.Args[1] == "run" || os.Args[1] == "flink") {
		new(program).main()
	}
	code := m.Run()
	if account := all.String(); account != "" {
		fmt.Fprintln(os.Stdout, account)
	}
	os.Exit(code)
}

// victim is the job as a child process. It reports events on its standard output, one per line.
type victim struct {
	job
	dir         string
	shared      bool
	standby     bool
	parallelism int
	interval    time.Duration
	// local is the directory of state on local disk, "" for state in memory.
	local string
	// localCopy is the directory of the local copy of checkpoints, or "".
	localCopy string
	// restore is the snapshot of -s, or "".
	restore string
	// send selects the job of buildWithSenders.
	send bool
}

var onDisk = flag.Bool("lsm", false, "keep the state of the jobs on local disk, with next to no memory")

func (v *victim) main(args []string) int {
	f := flag.NewFlagSet("victim", flag.ExitOnError)
	v.define(f)
	f.StringVar(&v.dir, "dir", "", "checkpoint directory")
	f.StringVar(&v.restore, "s", "", "snapshot to restore")
	f.BoolVar(&v.shared, "shared", false, "do without the directory's lock, as on a storage without locks")
	f.BoolVar(&v.standby, "standby", false, "wait for the process that runs the job; -dir may then be a URL on S3")
	f.BoolVar(&v.send, "send", false, "run a job whose records come from senders in its process instead")
	f.IntVar(&v.parallelism, "parallelism", 1, "parallelism")
	f.StringVar(&v.local, "local", "", "directory for state on local disk, instead of in memory")
	f.StringVar(&v.localCopy, "local-copy", "",
		"directory for the local copy of checkpoints, which are then incremental")
	f.DurationVar(&v.interval, "interval", 100*time.Millisecond, "checkpoint interval")
	if err := f.Parse(args); err != nil {
		return exitFailed
	}
	j, err := v.make()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return exitFailed
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	v.listen(ctx, j, cancel)
	err = j.Run(ctx)
	switch {
	case err == nil && j.Status().State == "suspended":
		return exitStopped
	case err == nil, errors.Is(err, recovery.ErrFinished):
		return exitFinished
	case errors.Is(err, recovery.ErrFenced):
		return exitFenced
	case errors.Is(err, errCanceled):
		return exitCanceled
	}
	fmt.Fprintln(os.Stderr, "failed:", err)
	return exitFailed
}

var errCanceled = errors.New("cancelled by a signal")

func (v *victim) make() (*local.Job, error) {
	s := stream.NewJob("killmatrix")
	if !v.send {
		v.build(s)
	} else if err := v.buildWithSenders(s); err != nil {
		return nil, err
	}
	g, err := s.Build()
	if err != nil {
		return nil, err
	}
	o := local.Options{
		Parallelism: v.parallelism,
		RestorePath: v.restore,
		Checkpoint:  checkpoint.Options{Interval: v.interval, Dir: v.dir, SavepointDir: v.dir + "-savepoints"},
		Restart:     checkpoint.FixedDelay{Attempts: checkpoint.Unlimited, Delay: 100 * time.Millisecond},
		Logger:      slog.New(slog.NewTextHandler(os.Stderr, nil)).With("pid", os.Getpid()),
		OnEvent: func(e local.Event) {
			switch e.Kind {
			case local.Started, local.Failed, local.StandingBy:
				fmt.Fprintln(os.Stdout, e.Kind)
			case local.CheckpointCompleted:
				fmt.Fprintln(os.Stdout, "completed", runtime.NumGoroutine())
			}
		},
	}
	g.LocalCopyDir, o.Checkpoint.Incremental = v.localCopy, v.localCopy != ""
	if v.local != "" {
		// Few key groups, so that most keys are on disk.
		o.StateBackend = local.LSM
		o.LSMDir = v.local
		o.LSMMemory = 1000
		o.MaxParallelism = 4
	}
	if v.standby {
		o.Standby, o.Schemes, o.Checkpoint.SavepointDir = true, []storage.Scheme{s3.Storage()}, ""
	}
	if v.shared {
		o.Storage = file.New(v.dir)
	}
	return local.New(g, o)
}

// listen handles the control signals until ctx ends.
func (v *victim) listen(ctx context.Context, j *local.Job, cancel context.CancelCauseFunc) {
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, suspendSignal, cancelSignal, failSignal, savepointSignal, stopSignal)
	take := func(what func(context.Context, string) (string, error)) {
		path, err := what(ctx, "")
		fmt.Fprintln(os.Stderr, "savepoint:", path, err)
	}
	go func() {
		for s := range signals {
			switch s {
			case suspendSignal:
				j.Suspend()
			case cancelSignal:
				cancel(errCanceled)
			case failSignal:
				v.fail.Store(true)
			case savepointSignal:
				go take(j.Savepoint)
			case stopSignal:
				go take(j.StopWithSavepoint)
			}
		}
	}()
}
