// Command shop measures a job with many tables and few rows: ten reports over a database of 16 tables and
// 50,000 rows. It loads the rows, and takes checkpoints without further input. Then it prints the peak memory,
// the size of the last checkpoint and a digest of the reports.
//
// With -life it runs the job in child processes, and prints one line for each of these phases:
//
//	load        the initial load and a checkpoint
//	changes     in the same process, single changes with a Sync during 30 checkpoints, and then SIGKILL
//	restart     a restore, changes during 3 checkpoints, and a stop
//	deployment  the same by another executable with one changed report
//	fresh       an initial load of the final rows by that executable
//
// rss is the peak memory of the process so far, cpu the CPU time of the phase, change-cpu that of one change and its
// Sync, and checkpoint-cpu that of one checkpoint. first and last are digests of the reports before and after the
// changes. The command fails unless the restart keeps the reports, and the deployment gives those of the fresh load.
//
// With the first argument "job" it is an ordinary Weir program with table sinks in place of the views.
//
// The command imports only public packages, so that bench/runtime/compile/run.sh can compile it against any release.
package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/runner"
)

// settings holds the flags.
type settings struct {
	scale, checkpoints, changes int64
	parallelism                 int
	idle                        time.Duration
	life, contention, analytics bool
	dir, until, profiles, child string
	options                     []runner.Option
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "job" {
		os.Args = slices.Delete(os.Args, 1, 2)
		runProgram()
		return
	}
	var s settings
	flag.IntVar(&s.parallelism, "p", 2, "parallelism")
	flag.Int64Var(&s.scale, "scale", 1, "size of the database, in units of about 50,000 rows")
	flag.BoolVar(&s.analytics, "analytics", false, "add five reports that share the largest table or use a total")
	flag.DurationVar(&s.idle, "idle", 10*time.Second, "without -life: how long the job runs after its load, with a checkpoint every second")
	flag.StringVar(&s.dir, "dir", "", "checkpoint directory, which is kept; the default is a temporary one")
	flag.BoolVar(&s.life, "life", false, "measure the life cycle")
	flag.Int64Var(&s.checkpoints, "checkpoints", 30, "with -life: number of checkpoints in the phase changes")
	flag.Int64Var(&s.changes, "changes", 10, "with -life: number of changes before each checkpoint")
	flag.StringVar(&s.until, "until", "fresh", "with -life: the last `phase`: changes, restart, deployment or fresh")
	flag.StringVar(&s.profiles, "profiles", "", "with -life: `directory` for the profiles PHASE.cpu and PHASE.heap")
	flag.BoolVar(&s.contention, "contention", false, "with -profiles: also write PHASE.mutex and PHASE.block, which costs CPU time")
	s.child = os.Getenv(phaseVariable)
	flag.Func("D", "configuration `key=value`, such as execution.checkpointing.incremental=false", func(option string) error {
		key, value, _ := strings.Cut(option, "=")
		s.options = append(s.options, runner.WithOption(key, value))
		return nil
	})
	flag.Func("http", "`address` of the dashboard; weir dashboard prints its link", func(address string) error {
		s.options = append(s.options, runner.WithHTTP(address))
		return nil
	})
	flag.BoolFunc("v", "write the job's log to standard error", func(string) error {
		s.options = append(s.options, runner.WithLogger(slog.Default()))
		return nil
	})
	flag.Parse()
	if err := run(context.Background(), s); err != nil {
		fmt.Fprintln(os.Stderr, "shop:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, s settings) (err error) {
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q; the command takes only flags", flag.Arg(0))
	}
	if least := min(s.scale, s.checkpoints, s.changes); least < 1 {
		return fmt.Errorf("-scale, -checkpoints and -changes must be at least 1, not %d", least)
	}
	if s.dir == "" {
		if s.dir, err = os.MkdirTemp("", "shop"); err != nil {
			return err
		}
		defer os.RemoveAll(s.dir)
	}
	switch {
	case s.child != "":
		return runChild(ctx, s)
	case s.life:
		return runLife(ctx, s)
	}
	return runIdle(ctx, s)
}
