// Command features measures what a feature adds to the CPU time of a job:
//
//	go run ./runtime/features
//	go run ./runtime/features -records 5000000 -cpuprofile cpu.out watched-folder
//
// The arguments name the features; the default is all. Each feature runs at two sizes, so that a cost which grows faster
// than the input shows. The small size is a twentieth of -records, and the keys and the files grow with the records. A job
// with the feature alternates with its baseline, and the table has the median of their ratios. All jobs use only the
// public packages, and take a checkpoint every second.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// A feature is a job that can be built in two ways.
type feature struct {
	name, baseline string
	// build builds the job with the feature, or else its baseline.
	build func(t trial, on bool)
	// files writes the input of the job into a folder. It is nil for a job that generates its input.
	files func(dir string, in input, on bool) error
	// options apply to the job with the feature.
	options []runner.Option
}

// A trial is one run of a job.
type trial struct {
	input
	job *stream.Job
	// dir holds the files that the job reads or writes.
	dir string
}

const smallShare = 20

func main() {
	records := flag.Int64("records", 2_000_000, "records of the large size")
	pairs := flag.Int("pairs", 3, "runs of each job and of its baseline")
	profile := flag.String("cpuprofile", "", "write a CPU profile to this file")
	flag.Parse()
	stopProfile, err := process.Profile(*profile)
	if err == nil {
		err = printTable(flag.Args(), *records, *pairs)
		stopProfile()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "features:", err)
		os.Exit(1)
	}
}

func printTable(names []string, records int64, pairs int) error {
	if records < smallShare*recordsPerFile || pairs < 1 {
		return fmt.Errorf("-records must be at least %d, and -pairs at least 1", smallShare*recordsPerFile)
	}
	chosen, err := choose(names)
	if err != nil {
		return err
	}
	sizes := []input{{records / smallShare}, {records}}
	fmt.Printf("| feature | baseline | ns/record of %d | ratio | ns/record of %d | ratio |\n", sizes[0].records, sizes[1].records)
	fmt.Println("|---|---|---|---|---|---|")
	for _, f := range chosen {
		row := fmt.Sprintf("| %s | %s |", f.name, f.baseline)
		for _, in := range sizes {
			cpu, ratio, err := f.compare(in, pairs)
			if err != nil {
				return fmt.Errorf("%s: %w", f.name, err)
			}
			row += fmt.Sprintf(" %d | %.2f |", cpu.Nanoseconds()/in.records, ratio)
		}
		fmt.Println(row)
	}
	return nil
}

func choose(names []string) (chosen []feature, _ error) {
	all := slices.Concat(operatorFeatures, fileFeatures)
	if len(names) == 0 {
		return all, nil
	}
	for _, name := range names {
		i := slices.IndexFunc(all, func(f feature) bool { return f.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no feature %q", name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// compare returns the medians of the feature's CPU time and of its ratio to the baseline's.
func (f feature) compare(in input, pairs int) (cpu time.Duration, ratio float64, _ error) {
	var times []time.Duration
	var ratios []float64
	for range pairs {
		baseline, err := f.measure(in, false)
		if err != nil {
			return 0, 0, err
		}
		with, err := f.measure(in, true)
		if err != nil {
			return 0, 0, err
		}
		times = append(times, with)
		ratios = append(ratios, float64(with)/float64(baseline))
	}
	slices.Sort(times)
	slices.Sort(ratios)
	return times[pairs/2], ratios[pairs/2], nil
}

// measure returns the CPU time of one run, without the time that it takes to write the input.
func (f feature) measure(in input, on bool) (_ time.Duration, err error) {
	dir, err := os.MkdirTemp("", "weir-features-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	data := dir + "/data"
	if f.files != nil {
		if err := f.files(data, in, on); err != nil {
			return 0, err
		}
	}
	warnings := slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})
	options := []runner.Option{
		runner.WithLogger(slog.New(warnings)),
		runner.WithParallelism(2),
		runner.WithOption("execution.checkpointing.dir", dir+"/checkpoints"),
		runner.WithOption("execution.checkpointing.interval", "1s"),
	}
	if on {
		options = append(options, f.options...)
	}
	build := func(job *stream.Job) { f.build(trial{in, job, data}, on) }
	runtime.GC() // The garbage of the previous run must not count.
	before := process.CPUTime()
	err = runner.Run(context.Background(), "features", build, options...)
	return process.CPUTime() - before, err
}
