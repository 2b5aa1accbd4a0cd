// Command snapshots measures what checkpoints of a large state cost, and how
// soon a job goes on from one:
//
//	go run ./snapshots -backend lsm -memory 2000000000 -keys 100000000
//	go run ./snapshots -backend heap -keys 10000000 -value-bytes 8 -changed 1 -restore "" -crash
//
// It writes each key once and takes a checkpoint. Then, for each percentage, it
// updates that part of the keys over and over, and takes checkpoints between
// which each of them has changed. With -updates it measures how many a second each
// distribution of keys has. Then it restores the last checkpoint at each
// parallelism. With -crash a process of its own is killed and started again.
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

	"github.com/weirstream/weir/bench/dist"
	"github.com/weirstream/weir/internal/config"
	"github.com/weirstream/weir/runner/embedded"
)

type flags struct {
	backend            string
	memory, keys, warm int64
	valueBytes         int
	parallelism        int
	changed, restore   []int
	moving, sorted     bool
	crash, goOn        bool
	// generated says that the state comes from a savepoint, from is its path for that start.
	generated bool
	from      string
	// updates are the distributions of which the rate is measured, during is how
	// long, interval that of checkpoints meanwhile.
	updates          []string
	during, interval time.Duration
	// rate is how many records a second come meanwhile, 0 for as many as are taken.
	rate          float64
	dir, localDir string
	json          bool
	// role is that of a child process, "" for the command itself.
	role string
	log  *slog.Logger
}

func main() {
	f := flags{log: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))}
	changed := flag.String("changed", "1,10,100", "percentages of the keys that change from one checkpoint to the next")
	updates := flag.String("updates", "", "distributions of keys to measure updates of, after the percentages: uniform; hot, 90 % on 1 % of the keys; fixed, all on them")
	flag.DurationVar(&f.during, "during", 30*time.Second, "how long each of -updates is measured, after half as long to warm up")
	flag.Int64Var(&f.warm, "warm", 0, "uniform updates before the first of -updates: as many as fit into memory, so that evictions are measured, too")
	flag.Float64Var(&f.rate, "rate", 0, "records a second that come during -updates (default: as many as the job takes)")
	flag.DurationVar(&f.interval, "checkpoint-interval", 0, "measure each of -updates once more, with checkpoints this far apart")
	restore := flag.String("restore", "3,1", "parallelisms to restore at, one after the other")
	flag.StringVar(&f.backend, "backend", "lsm", "where state lives: heap or lsm")
	flag.Func("memory", "memory of the backend, in `bytes` or as 2GB (default: the backend's)", func(s string) (err error) {
		f.memory, err = config.ParseSize(s)
		return err
	})
	flag.Int64Var(&f.keys, "keys", 10_000_000, "number of keys")
	flag.IntVar(&f.valueBytes, "value-bytes", 100, "size of the values: 8 or 100")
	flag.IntVar(&f.parallelism, "parallelism", 2, "subtasks per operator at first")
	flag.BoolVar(&f.moving, "moving", false, "change other keys before each checkpoint, instead of the same; those changed during the one before count, too")
	flag.BoolVar(&f.sorted, "sorted", false, "change each key of a percentage once, in the order of their rows: spares random reads, and less is merged meanwhile")
	flag.BoolVar(&f.crash, "crash", false, "kill a process with that state and start it again")
	flag.BoolVar(&f.goOn, "continue", false, "begin with the state that an earlier run with the same keys left in -checkpoint-dir, instead of writing it")
	flag.BoolVar(&f.generated, "savepoint", false, "generate a canonical savepoint of the state and restore it, instead of writing keys in random order: many times as fast, and needs the room twice")
	flag.StringVar(&f.dir, "checkpoint-dir", "", "where checkpoints go (default: a temporary directory)")
	flag.StringVar(&f.localDir, "local-dir", "", "local directory of the lsm backend (default: the backend's)")
	flag.BoolVar(&f.json, "json", false, "print one JSON object a line")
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

// complete checks the flags and reads the lists.
func (f *flags) complete(changed, restore, updates string, extra []string) (err error) {
	if f.changed, err = numbers(changed, 100); err != nil {
		return fmt.Errorf("-changed: %w", err)
	}
	if f.restore, err = numbers(restore, 128); err != nil {
		return fmt.Errorf("-restore: %w", err)
	}
	for name := range strings.FieldsFuncSeq(updates, func(r rune) bool { return r == ',' || r == ' ' }) {
		if _, known := dist.Hot[name]; !known {
			return fmt.Errorf("-updates: no distribution %q: it is uniform, hot or fixed", name)
		}
		f.updates = append(f.updates, name)
	}
	switch {
	case len(extra) > 0:
		return fmt.Errorf("unknown arguments %q: everything is a flag", extra)
	case f.keys < 100 || f.parallelism < 1:
		return errors.New("-keys must be at least 100, -parallelism at least 1")
	case f.goOn && (f.dir == "" || f.crash):
		return errors.New("-continue needs the -checkpoint-dir of an earlier run, and does not go with -crash")
	case f.generated && (f.goOn || f.crash || f.valueBytes != 100 || f.keys > 1<<32):
		return errors.New("-savepoint is for at most 2^32 keys with values of 100 bytes, and goes with neither -continue nor -crash")
	case f.sorted && (f.moving || f.keys > 1<<32):
		return errors.New("-sorted is for at most 2^32 keys, and does not go with -moving")
	case f.during <= 0 || f.interval < 0 || f.rate < 0 || f.warm < 0:
		return errors.New("-during must be positive, -checkpoint-interval, -rate and -warm not negative")
	case f.valueBytes != 8 && f.valueBytes != 100:
		return fmt.Errorf("-value-bytes %d: it is 8 or 100", f.valueBytes)
	case f.backend != string(embedded.Heap) && f.backend != string(embedded.LSM):
		return fmt.Errorf("-backend %q: it is heap or lsm", f.backend)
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
			return nil, fmt.Errorf("%q: it is a list of numbers from 1 to %d", list, most)
		}
		out = append(out, n)
	}
	return out, nil
}

// measurement is a line of the result.
type measurement struct {
	// What was done: fill, updates, checkpoint, restore or crash.
	What string `json:"what"`
	// Changed is the percentage of keys that changed since the checkpoint before.
	Changed int `json:"changed_percent,omitempty"`
	// Parallelism is that of a restore.
	Parallelism int     `json:"parallelism,omitempty"`
	Seconds     float64 `json:"seconds"`
	// Written is what a checkpoint wrote to its directory.
	Written int64 `json:"written_bytes,omitempty"`
	// PerSecond are updates a second, before the checkpoint and during it.
	PerSecond float64 `json:"updates_per_second,omitempty"`
	During    float64 `json:"updates_per_second_during,omitempty"`
	// Checkpoints is how many were taken, and Mean and Longest how long they took.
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
	m.PeakRSS = peakRSS()
	if f.json {
		b, _ := json.Marshal(m) // numbers and texts only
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
	} else if entries, err := os.ReadDir(f.dir); f.role == "" && err == nil && len(entries) > 0 != f.goOn {
		return fmt.Errorf("-checkpoint-dir %s: with -continue there must be checkpoints of an earlier run, and without it none", f.dir)
	}
	switch {
	case f.role != "":
		return child(ctx, f)
	case f.crash:
		return crash(ctx, f)
	}
	return measure(ctx, f)
}

// measure runs the job at one parallelism after the other.
func measure(ctx context.Context, f flags) error {
	c := newControl(f.keys)
	if f.goOn || f.generated {
		c.made.Store(f.keys)
	}
	if f.generated {
		if err := fillFromSavepoint(ctx, f, c); err != nil {
			return err
		}
		f.goOn = true
	}
	begin := time.Now()
	r, err := start(ctx, f, c, f.parallelism)
	if err != nil {
		return err
	}
	if f.goOn {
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
	c.set.Store(1) // so that what is written after a restore is what that has moved
	for _, p := range f.restore {
		if err := restore(ctx, f, c, p); err != nil {
			return err
		}
	}
	return nil
}

// restore starts the job, takes a checkpoint and ends it.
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

// fillFromSavepoint leaves a checkpoint of all keys.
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

// restored waits until the job that was started at begin has processed a record.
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

func peakRSS() int64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return u.Maxrss << 10
}
