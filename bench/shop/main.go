// Command shop measures a job with many tables and few rows: ten reports over a database of 16 tables and
// 50,000 rows. It loads the rows, and takes checkpoints without further input. Then it prints the peak memory,
// the size of the last checkpoint and a digest of the reports.
//
// The command imports only public packages, so that bench/compile/run.sh can compile it against any release.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

func main() {
	idle := flag.Duration("idle", 10*time.Second, "how long the job runs after its load, with a checkpoint every second")
	dir := flag.String("dir", "", "checkpoint directory, which is kept; the default is a temporary one")
	opts := []runner.Option{runner.WithParallelism(2)}
	flag.Func("D", "configuration `key=value`, such as execution.checkpointing.incremental=true", func(s string) error {
		key, value, _ := strings.Cut(s, "=")
		opts = append(opts, runner.WithOption(key, value))
		return nil
	})
	flag.Func("http", "`address` of the dashboard", func(address string) error {
		opts = append(opts, runner.WithHTTP(address))
		return nil
	})
	flag.Parse()
	if err := run(context.Background(), *dir, *idle, opts); err != nil {
		fmt.Fprintln(os.Stderr, "shop:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, dir string, idle time.Duration, opts []runner.Option) (err error) {
	if dir == "" {
		if dir, err = os.MkdirTemp("", "shop"); err != nil {
			return err
		}
		defer os.RemoveAll(dir)
	}
	var served []report
	job, err := runner.Start(ctx, "shop", func(j *stream.Job) {
		j.Checkpoints(checkpoint.Options{Dir: dir, Interval: time.Second})
		source := quietSource{datagen.Source(totalRows, func(i int64) int64 { return i })}
		served = reports(loadShop(stream.From(j, "database", source, watermark.NoEventTime[int64]())))
	}, opts...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, job.Stop(ctx)) }()
	if _, err := awaitDigest(ctx, job, served); err != nil {
		return err
	}
	before := cpuTime()
	time.Sleep(idle)
	idleCPU := cpuTime() - before
	digest, err := awaitDigest(ctx, job, served)
	if err != nil {
		return err
	}
	began := time.Now()
	id, err := job.Checkpoint(ctx)
	if err != nil {
		return err
	}
	files, bytes, err := writtenFor(dir, id, began)
	if err != nil {
		return err
	}
	fmt.Printf("digest=%x rss=%dMB files=%d bytes=%d idle-cpu=%.1f%%\n", digest, peakMemory()>>20, files, bytes, 100*idleCPU.Seconds()/idle.Seconds())
	return nil
}

// awaitDigest waits for the end of the load, and returns a digest of all reports.
func awaitDigest(ctx context.Context, job *runner.Handle, served []report) (uint64, error) {
	digest := fnv.New64a()
	for _, write := range served {
		err := write(ctx, digest)
		for ; errors.Is(err, state.ErrNotReady); err = write(ctx, digest) {
			select {
			case <-job.Done():
				return 0, errors.Join(err, job.Wait())
			case <-time.After(20 * time.Millisecond):
			}
		}
		if err != nil {
			return 0, err
		}
	}
	return digest.Sum64(), nil
}

// writtenFor counts the files below dir that were written for a checkpoint, which was requested at a time.
func writtenFor(dir string, id int64, since time.Time) (files int, bytes int64, err error) {
	const clockTick = 10 * time.Millisecond // File times come from a coarse clock.
	err = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // An earlier checkpoint is being removed.
			return nil
		}
		if err == nil && strings.HasPrefix(info.Name(), "chk-") && info.IsDir() && info.Name() != fmt.Sprint("chk-", id) {
			return filepath.SkipDir
		}
		if err == nil && !info.IsDir() && info.ModTime().After(since.Add(-clockTick)) {
			files, bytes = files+1, bytes+info.Size()
		}
		return err
	})
	return files, bytes, err
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // The arguments are valid.
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// peakMemory returns the largest resident size in bytes on Linux, and 0 elsewhere.
func peakMemory() (bytes int64) {
	status, _ := os.ReadFile("/proc/self/status")
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(peak, &bytes)
	return bytes << 10
}
