package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/pprof"
	"slices"
	"time"
)

// scaleSteps returns the powers of two below highest, and highest.
func scaleSteps(highest int) (steps []int) {
	for p := 1; p < highest; p *= 2 {
		steps = append(steps, p)
	}
	return append(steps, highest)
}

// scale repeats the command line args at each parallelism, and prints a table. Each run is a process
// of its own, so that it has its own peak memory.
func scale(ctx context.Context, f flags, args []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	highest := runtime.GOMAXPROCS(0)
	if slices.Contains(f.given, "parallelism") {
		highest = f.parallelism
	}
	fmt.Println("| Parallelism | M records/s | Speedup | CPU µs per record | Peak MB | Checkpoints | Warnings |\n|---|---|---|---|---|---|---|")
	var first float64
	for _, p := range scaleSteps(highest) {
		cmd := exec.CommandContext(ctx, self, append(slices.Clone(args), "-scale=false", "-json", fmt.Sprint("-parallelism=", p),
			fmt.Sprint("-records=", f.records*int64(min(p, runtime.GOMAXPROCS(0)))),
			fmt.Sprint("-checkpoint-interval=", cmp.Or(f.interval, time.Second)))...)
		cmd.Env, cmd.Stderr = append(os.Environ(), fmt.Sprint("GOMAXPROCS=", p)), os.Stderr
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // The run removes its checkpoints.
		var r result
		out, err := cmd.Output()
		if err == nil {
			err = json.Unmarshal(out, &r)
		}
		if err != nil {
			return fmt.Errorf("parallelism %d: %w", p, err)
		}
		first = cmp.Or(first, r.RecordsPerSecond)
		fmt.Printf("| %d | %.2f | %.2f | %.3f | %d | %d | %d |\n",
			p, r.RecordsPerSecond/1e6, r.RecordsPerSecond/first, r.CPUPerRecord, r.PeakRSS>>20, len(r.Checkpoints), r.Warnings)
	}
	return nil
}

// withContentionProfiles calls run, and writes the files prefix.mutex and prefix.block.
func withContentionProfiles(prefix string, run func() error) error {
	runtime.SetMutexProfileFraction(1)
	runtime.SetBlockProfileRate(int(10 * time.Microsecond))
	err := run()
	for _, name := range []string{"mutex", "block"} {
		var data bytes.Buffer
		err = errors.Join(err, pprof.Lookup(name).WriteTo(&data, 0), os.WriteFile(prefix+"."+name, data.Bytes(), 0o644))
	}
	return err
}
