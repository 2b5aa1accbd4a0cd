// Package scaling measures how a benchmark scales with cores. It repeats the program on 1, 2, 4 and more cores, and
// prints the speed-up and the CPU time per record.
package scaling

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// Run is the outcome of one run.
type Run struct {
	// Rate is in records per second.
	Rate float64
	// CPUMicros is the CPU time of the process for each record.
	CPUMicros float64
	PeakMB    int64
	// Results summarizes the output, and must be equal in all runs. It is empty if the input depends on the cores.
	Results string
}

// Steps returns the powers of two below highest, and highest.
func Steps(highest int) (steps []int) {
	for cores := 1; cores < highest; cores *= 2 {
		steps = append(steps, cores)
	}
	return append(steps, highest)
}

// Repeat runs this program again with further arguments, and returns its output. The new process has its own peak
// memory, and runs Go code on at most that many cores.
func Repeat(ctx context.Context, cores int, args ...string) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, self, slices.Concat(os.Args[1:], args)...)
	cmd.Env = append(os.Environ(), fmt.Sprint("GOMAXPROCS=", cores))
	cmd.Stderr = os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // The run removes its checkpoints.
	out, err := cmd.Output()
	return string(out), err
}

// Scan reads one figure from a line of a benchmark. The format is that of one word, such as "rss=%dMB".
func Scan(line, format string, figure any) error {
	for word := range strings.FieldsSeq(line) {
		if _, err := fmt.Sscanf(word, format, figure); err == nil {
			return nil
		}
	}
	return fmt.Errorf("the output %q has no word of the form %s", line, format)
}

// Table calls measure for each of the Steps in each round, and writes a row for each step. A machine's speed drifts, so
// a speed-up compares two runs of the same round. The row has the run with the median speed-up.
func Table(w io.Writer, highest, rounds int, measure func(cores int) (Run, error)) error {
	if highest < 1 || rounds < 1 {
		return fmt.Errorf("%d cores and %d rounds: both must be at least 1", highest, rounds)
	}
	type comparison struct {
		Run
		speedUp float64
	}
	byCores := map[int][]comparison{}
	for range rounds {
		var single Run
		for _, cores := range Steps(highest) {
			run, err := measure(cores)
			if err != nil {
				return fmt.Errorf("the run on %d cores: %w", cores, err)
			}
			if cores == 1 {
				single = run
			}
			if run.Results != single.Results {
				return fmt.Errorf("the results on %d cores are %s, but %s on one", cores, run.Results, single.Results)
			}
			byCores[cores] = append(byCores[cores], comparison{run, run.Rate / single.Rate})
		}
	}
	fmt.Fprintln(w, "| Cores | M records/s | Speed-up (range) | CPU µs per record | Peak MB |\n|---|---|---|---|---|")
	for _, cores := range Steps(highest) {
		runs := byCores[cores]
		slices.SortFunc(runs, func(a, b comparison) int {
			return cmp.Or(cmp.Compare(a.speedUp, b.speedUp), cmp.Compare(a.Rate, b.Rate))
		})
		median := runs[(rounds-1)/2]
		fmt.Fprintf(w, "| %d | %.3f | %.2f (%.2f to %.2f) | %.3f | %d |\n", cores, median.Rate/1e6,
			median.speedUp, runs[0].speedUp, runs[rounds-1].speedUp, median.CPUMicros, median.PeakMB)
	}
	return nil
}
