package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/weirstream/weir/bench/internal/scaling"
)

// scale prints the table of -scale. Each run reads the same events, and must give the same reports.
func scale(ctx context.Context, o options) error {
	if o.load || o.profile != "" {
		return errors.New("-scale makes several runs; use -load and -cpuprofile with a single run")
	}
	return scaling.Table(os.Stdout, o.parallelism, o.rounds, func(cores int) (run scaling.Run, _ error) {
		line, err := scaling.Repeat(ctx, cores, "-scale=false", fmt.Sprint("-p=", cores))
		if err != nil {
			return run, err
		}
		fmt.Fprintf(os.Stderr, "cores=%d %s", cores, line)
		var rows, sum, nanos int64
		err = errors.Join(
			scaling.Scan(line, "rows=%d", &rows),
			scaling.Scan(line, "sum=%d", &sum),
			scaling.Scan(line, "cpu=%dns", &nanos),
			scaling.Scan(line, "rss=%dMB", &run.PeakMB),
			scaling.Scan(line, "rate=%f/s", &run.Rate),
		)
		run.CPUMicros = float64(nanos) / 1e3
		run.Results = fmt.Sprintf("rows=%d sum=%d", rows, sum)
		return run, err
	})
}
