package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/connector/nexmark"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// workload is a query with the size of its input.
type workload struct {
	query       query
	events      int64
	parallelism int
}

// run runs the query on Weir. If out is nil, the results are discarded.
func (w workload) run(ctx context.Context, out *collector) error {
	return runner.Run(ctx, "nexmark-"+w.query.name, func(j *stream.Job) {
		source := nexmark.Source(nexmark.Config{Events: w.events})
		w.query.build(stream.From(j, "events", source, watermark.Bounded[nexmark.Event](4*time.Second, nil)), out)
	}, runner.WithParallelism(w.parallelism))
}

// rate returns the events per second of a whole run, including the start of the job.
func (w workload) rate(ctx context.Context, cpuProfile string) (float64, error) {
	process.ResetPeakMemory()
	stopProfile, err := process.Profile(cpuProfile)
	if err != nil {
		return 0, err
	}
	defer stopProfile()
	begin := time.Now()
	err = w.run(ctx, nil)
	return float64(w.events) / time.Since(begin).Seconds(), err
}

// digest runs the query on Weir and returns the digest of its results.
func (w workload) digest(ctx context.Context) (digest, error) {
	out := &collector{}
	err := w.run(ctx, out)
	return out.total, err
}

// onFlink runs the query on Flink, twice in one JVM. The first run gives the digest and warms up
// the JVM, and the second gives the rate.
func (w workload) onFlink(ctx context.Context) (rate float64, d digest, err error) {
	const script = "peers/flink/run.sh"
	debug.FreeOSMemory()
	cmd := exec.CommandContext(ctx, script, "nexmark", w.query.name, strconv.FormatInt(w.events, 10), strconv.Itoa(w.parallelism))
	cmd.Stderr = os.Stderr
	printed, err := cmd.Output()
	if err != nil {
		return 0, d, fmt.Errorf("run Flink with %s, which needs bench as the working directory, Java 17 or newer, Maven and 11 GB of memory: %w", script, err)
	}
	text := strings.TrimSpace(string(printed))
	last := text[strings.LastIndexByte(text, '\n')+1:]
	if _, err := fmt.Sscanf(last, "rows=%d sum=%x rate=%f/s", &d.rows, &d.sum, &rate); err != nil {
		return 0, d, fmt.Errorf("read Flink's result %q: %w", last, err)
	}
	return rate, d, nil
}
