package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/weirstream/weir/bench/internal/scaling"
)

// scale prints the table of -scale. The input grows with the cores, so that each run reaches its steady state.
func scale(ctx context.Context, o options) error {
	if o.restart || o.share > 0 || o.profile != "" {
		return errors.New("-scale makes several runs; use -restart, -share and -cpuprofile with a single run")
	}
	return scaling.Table(os.Stdout, int(o.parallelism), o.rounds, func(cores int) (run scaling.Run, _ error) {
		records := fmt.Sprint("-records=", o.records*int64(cores))
		line, err := scaling.Repeat(ctx, cores, "-scale=false", fmt.Sprint("-p=", cores), records)
		if err != nil {
			return run, err
		}
		fmt.Fprintf(os.Stderr, "cores=%d %s", cores, line)
		err = errors.Join(
			scaling.Scan(line, "cpu=%fus/rec", &run.CPUMicros),
			scaling.Scan(line, "rss=%dMB", &run.PeakMB),
			scaling.Scan(line, "rate=%f/s", &run.Rate),
		)
		return run, err
	})
}
