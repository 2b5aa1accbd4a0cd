// Command snapshots measures the cost of checkpoints of large state and the time to restore them:
//
//	go run ./runtime/snapshots -backend lsm -memory 2000000000 -keys 100000000
//	go run ./runtime/snapshots -backend heap -keys 10000000 -value-bytes 8 -changed 1 -restore "" -crash
//
// It writes each key once and takes a checkpoint. For each percentage in -changed, it then updates
// that fraction of the keys repeatedly, and takes a checkpoint when each of those keys has changed.
// With -updates it measures the update rate for each key distribution. Finally it restores the last
// checkpoint at each parallelism in -restore. With -crash it instead kills a child process and
// measures the restart.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/weirstream/weir/bench/internal/dist"
	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/host/local"
)

type flags struct {
	backend            string
	memory, keys, warm int64
	valueBytes         int
	parallelism        int
	changed, restore   []int
	moving, sorted     bool
	crash, resume      bool
	// generated is true if the state comes from a generated savepoint. from is the savepoint's path
	// during the run that restores it.
	generated bool
	from      string
	// updates lists the key distributions to measure. during is the length of each measurement, and
	// interval the checkpoint interval in it.
	updates          []string
	during, interval time.Duration
	// rate limits the records per second during -updates. Zero means unlimited.
	rate          float64
	dir, localDir string
	json          bool
	// role is the role of a child process, or "" in the parent.
	role string
	log  *slog.Logger
}

func main() {
	f := flags{log: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))}
	changed := flag.String("changed", "1,10,100", "percentages of the keys that change from one checkpoint to the next")
	updates := flag.String("updates", "", "key distributions whose update rate is measured after -changed: uniform, hot (90 % of the records on 1 % of the keys), fixed (all records on 1 %)")
	flag.DurationVar(&f.during, "during", 30*time.Second, "length of each -updates measurement; a warm-up of half that length precedes it")
	flag.Int64Var(&f.warm, "warm", 0, "number of uniform updates before -updates; use enough to fill the memory, so that evictions are measured")
	flag.Float64Var(&f.rate, "rate", 0, "records per second during -updates (default: unlimited)")
	flag.DurationVar(&f.interval, "checkpoint-interval", 0, "repeat each -updates measurement with checkpoints at this interval")
	restore := flag.String("restore", "3,1", "parallelisms to restore at, one after the other")
	flag.StringVar(&f.backend, "backend", "lsm", "state backend: heap or lsm")
	flag.Func("memory", "memory of the backend, in `bytes` or with a unit, such as 2GB (default: the backend's default)", func(s string) (err error) {
		f.memory, err = config.ParseSize(s)
		return err
	})
	flag.Int64Var(&f.keys, "keys", 10_000_000, "number of keys")
	flag.IntVar(&f.valueBytes, "value-bytes", 100, "size of the values: 8 or 100")
	flag.IntVar(&f.parallelism, "parallelism", 2, "initial number of subtasks per operator")
	flag.BoolVar(&f.moving, "moving", false, "change different keys before each checkpoint; keys changed during the previous checkpoint count too")
	flag.BoolVar(&f.sorted, "sorted", false, "update each key of a -changed percentage once, in storage order, which avoids random reads and reduces compaction")
	flag.BoolVar(&f.crash, "crash", false, "kill a child process that holds the state, and measure its restart")
	flag.BoolVar(&f.resume, "continue", false, "resume from the state that an earlier run with the same keys left in -checkpoint-dir")
	flag.BoolVar(&f.generated, "savepoint", false, "restore a generated canonical savepoint instead of writing keys in random order; much faster, but needs twice the disk space")
	flag.StringVar(&f.dir, "checkpoint-dir", "", "checkpoint directory (default: a temporary directory)")
	flag.StringVar(&f.localDir, "local-dir", "", "local directory of the lsm backend (default: the backend's)")
	flag.BoolVar(&f.json, "json", false, "print one JSON object per line")
	flag.StringVar(&f.role, "role", "", "used by -crash for its child processes")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := f.complete(*changed, *restore, *updates, flag.Args())
	if err == nil {
		err = run(ctx, f)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "snapshots:", err)
		os.Exit(1)
	}
}

// complete validates the flags and parses the lists.
func (f *flags) complete(changed, restore, updates string, extra []string) (err error) {
	if f.changed, err = numbers(changed, 100); err != nil {
		return fmt.Errorf("-changed: %w", err)
	}
	if f.restore, err = numbers(restore, 128); err != nil {
		return fmt.Errorf("-restore: %w", err)
	}
	for name := range strings.FieldsFuncSeq(updates, func(r rune) bool { return r == ',' || r == ' ' }) {
		if _, known := dist.Hot[name]; !known {
			return fmt.Errorf("-updates: unknown distribution %q: want uniform, hot or fixed", name)
		}
		f.updates = append(f.updates, name)
	}
	switch {
	case len(extra) > 0:
		return fmt.Errorf("unexpected arguments %q: this command takes only flags", extra)
	case f.keys < 100 || f.parallelism < 1:
		return errors.New("-keys must be at least 100, -parallelism at least 1")
	case f.resume && (f.dir == "" || f.crash):
		return errors.New("-continue needs the -checkpoint-dir of an earlier run and cannot be combined with -crash")
	case f.generated && (f.resume || f.crash || f.valueBytes != 100 || f.keys > 1<<32):
		return errors.New("-savepoint needs at most 2^32 keys with values of 100 bytes and cannot be combined with -continue or -crash")
	case f.sorted && (f.moving || f.keys > 1<<32):
		return errors.New("-sorted needs at most 2^32 keys and cannot be combined with -moving")
	case f.during <= 0 || f.interval < 0 || f.rate < 0 || f.warm < 0:
		return errors.New("-during must be positive, and -checkpoint-interval, -rate and -warm must not be negative")
	case f.valueBytes != 8 && f.valueBytes != 100:
		return fmt.Errorf("invalid -value-bytes %d: want 8 or 100", f.valueBytes)
	case f.backend != string(local.Heap) && f.backend != string(local.LSM):
		return fmt.Errorf("invalid -backend %q: want heap or lsm", f.backend)
	}
	return nil
}

func numbers(list string, most int) (out []int, err error) {
	for text := range strings.SplitSeq(list, ",") {
		if text == "" {
			continue
		}
		n, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil || n < 1 || n > most {
			return nil, fmt.Errorf("invalid list %q: want numbers from 1 to %d", list, most)
		}
		out = append(out, n)
	}
	return out, nil
}

// measurement is one line of output.
type measurement struct {
	// What names the measured step: fill, updates, checkpoint, restore or crash.
	What string `json:"what"`
	// Changed is the percentage of keys that changed since the previous checkpoint.
	Changed int `json:"changed_percent,omitempty"`
	// Parallelism is the parallelism of a restore.
	Parallelism int     `json:"parallelism,omitempty"`
	Seconds     float64 `json:"seconds"`
	// Written is the number of bytes that a checkpoint wrote.
	Written int64 `json:"written_bytes,omitempty"`
	// PerSecond and During are the updates per second before and during the checkpoint.
	PerSecond float64 `json:"updates_per_second,omitempty"`
	During    float64 `json:"updates_per_second_during,omitempty"`
	// Checkpoints is the number of checkpoints. Mean and Longest are their durations in seconds.
	Checkpoints int     `json:"checkpoints,omitempty"`
	Mean        float64 `json:"checkpoint_seconds_mean,omitempty"`
	Longest     float64 `json:"checkpoint_seconds_longest,omitempty"`
	PeakRSS     int64   `json:"peak_rss_bytes,omitempty"`
}

func (m measurement) String() string {
	s := m.What
	if m.Changed > 0 {
		s += fmt.Sprintf(", %d %% changed", m.Changed)
	}
	if m.Parallelism > 0 {
		s += fmt.Sprintf(" at parallelism %d", m.Parallelism)
	}
	s += fmt.Sprintf(": %.3f s", m.Seconds)
	if m.Written > 0 {
		s += fmt.Sprintf(", %.1f MB written", float64(m.Written)/1e6)
	}
	if m.PerSecond > 0 {
		s += fmt.Sprintf(", %.0f updates/s", m.PerSecond)
	}
	if m.Checkpoints > 0 {
		s += fmt.Sprintf(", %d checkpoints of %.3f s, at most %.3f s", m.Checkpoints, m.Mean, m.Longest)
	}
	if m.During > 0 {
		s += fmt.Sprintf(", %.0f during it", m.During)
	}
	return s + fmt.Sprintf(", peak RSS %d MB", m.PeakRSS>>20)
}

func (f *flags) show(m measurement) {
	m.PeakRSS = process.PeakMemory()
	if f.json {
		b, _ := json.Marshal(m) // numbers and strings only
		fmt.Println(string(b))
		return
	}
	fmt.Println(m)
}

func run(ctx context.Context, f flags) error {
	if f.dir == "" {
		tmp, err := os.MkdirTemp("", "weir-snapshots-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(tmp)
		f.dir = tmp
	} else if entries, err := os.ReadDir(f.dir); f.role == "" && err == nil && len(entries) > 0 != f.resume {
		return fmt.Errorf("-checkpoint-dir %s must hold checkpoints of an earlier run with -continue, and must be empty otherwise", f.dir)
	}
	switch {
	case f.role != "":
		return child(ctx, f)
	case f.crash:
		return crash(ctx, f)
	}
	return measure(ctx, f)
}

// measure takes the checkpoint and update measurements, and then restores the job at each
// parallelism.
func measure(ctx context.Context, f flags) error {
	c := newControl(f.keys)
	if f.resume || f.generated {
		c.made.Store(f.keys)
	}
	if f.generated {
		if err := fillFromSavepoint(ctx, f, c); err != nil {
			return err
		}
		f.resume = true
	}
	begin := time.Now()
	r, err := start(ctx, f, c, f.parallelism)
	if err != nil {
		return err
	}
	if f.resume {
		err = r.restored(f, f.parallelism, begin)
	} else {
		err = r.fill(ctx, f, c, begin)
	}
	if err == nil {
		err = r.checkpoints(ctx, f, c)
	}
	if err == nil {
		err = r.updates(ctx, f, c)
	}
	if err = errors.Join(err, r.stop()); err != nil {
		return err
	}
	c.set.Store(1) // update one key only, so that the next checkpoint shows the data that the restore moved
	for _, p := range f.restore {
		if err := restore(ctx, f, c, p); err != nil {
			return err
		}
	}
	return nil
}

// restore restores the job, takes a checkpoint and stops the job.
func restore(ctx context.Context, f flags, c *control, parallelism int) error {
	begin := time.Now()
	r, err := start(ctx, f, c, parallelism)
	if err != nil {
		return err
	}
	if err = r.restored(f, parallelism, begin); err == nil {
		err = r.checkpoint(ctx, f, c, measurement{What: "checkpoint, the first", Parallelism: parallelism})
	}
	return errors.Join(err, r.stop())
}

// fillFromSavepoint generates a savepoint with all keys, restores it and takes a checkpoint.
func fillFromSavepoint(ctx context.Context, f flags, c *control) error {
	dir, err := os.MkdirTemp("", "weir-savepoint-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	begin := time.Now()
	if err := writeSavepoint(ctx, dir, f.keys); err != nil {
		return err
	}
	f.show(measurement{What: "savepoint generated", Seconds: time.Since(begin).Seconds()})
	f.from = filepath.Join(dir, savepointName)
	return restore(ctx, f, c, f.parallelism)
}

// restored waits until the job has processed a record and prints the time since begin.
func (r *running) restored(f flags, parallelism int, begin time.Time) error {
	err := r.awaitFirst()
	if err == nil {
		f.show(measurement{What: "restore", Parallelism: parallelism, Seconds: time.Since(begin).Seconds()})
	}
	return err
}

// fill waits until each key is written, and takes the first checkpoint.
func (r *running) fill(ctx context.Context, f flags, c *control, begin time.Time) error {
	if err := r.await(c, f.keys); err != nil {
		return err
	}
	took := time.Since(begin).Seconds()
	f.show(measurement{What: "fill", Seconds: took, PerSecond: float64(f.keys) / took})
	return r.checkpoint(ctx, f, c, measurement{What: "checkpoint, the first"})
}
