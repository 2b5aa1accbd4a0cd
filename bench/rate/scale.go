package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"time"

	"github.com/weirstream/weir/bench/internal/scaling"
)

// scale repeats the command line at each parallelism, and prints a table.
func scale(ctx context.Context, f flags) error {
	highest := runtime.GOMAXPROCS(0)
	if slices.Contains(f.given, "parallelism") {
		highest = f.parallelism
	}
	fmt.Println("| Parallelism | M records/s | Speedup | CPU µs per record | Peak MB | Checkpoints | Warnings |\n|---|---|---|---|---|---|---|")
	var first float64
	for _, p := range scaling.Steps(highest) {
		out, err := scaling.Repeat(ctx, p, "-scale=false", "-json", fmt.Sprint("-parallelism=", p),
			fmt.Sprint("-records=", f.records*int64(min(p, runtime.GOMAXPROCS(0)))),
			fmt.Sprint("-checkpoint-interval=", cmp.Or(f.interval, time.Second)))
		var r result
		if err == nil {
			err = json.Unmarshal([]byte(out), &r)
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
