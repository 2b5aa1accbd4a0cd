// Command nexmark measures queries of the Nexmark benchmark. With -compare, it compares their rates and results with
// those of Apache Flink, which uses the DataStream API, object reuse and a fixed heap of 10 GB. No job takes
// checkpoints.
//
// Both engines generate the same events with the algorithm of connector/nexmark, and discard the results of the timed
// run. A separate run adds up hashes of all rows, or of the last row per key for q4, q9, q15 and q18. The command fails
// if the sums differ. That run also warms up Flink, which is timed from its first event to its last result. Weir is
// timed from the start of the job to its end.
//
// A comparison also times Weir's generator alone, after each query. That rate against Flink's is the limit of the
// query's ratio.
//
// With -cost, the only line has the CPU time per event and the peak memory of the timed run of one query, and the sum
// of the separate run. "bench/compare.sh release" reads that line.
//
// The queries have the same steps on both engines, except for q15, where each has the faster of two plans.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/weirstream/weir/bench/internal/process"
)

type flags struct {
	queries       []query
	events        int64
	parallelism   int
	compare, json bool
	cost          bool
	cpuProfile    string
}

func main() {
	f := flags{queries: queries()}
	flag.Func("queries", "comma-separated `names` of the queries to run (default: all)", func(s string) (err error) {
		f.queries, err = selectQueries(s)
		return err
	})
	flag.Int64Var(&f.events, "events", 0, "number of events (default: 10 or 40 million, depending on the query)")
	flag.IntVar(&f.parallelism, "parallelism", 2, "number of subtasks of each operator")
	flag.BoolVar(&f.compare, "compare", false, "run the queries on Flink too, and compare the results; needs Java 17 and Maven")
	flag.BoolVar(&f.cost, "cost", false, "print only the CPU time, the peak memory and the sum of the results; needs a single query")
	flag.BoolVar(&f.json, "json", false, "print one JSON object as the last line")
	flag.StringVar(&f.cpuProfile, "cpuprofile", "", "write a CPU profile of Weir's timed run to this `file`; needs a single query")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := f.validate(flag.Args())
	if err == nil {
		err = run(ctx, f, os.Stdout)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "nexmark:", err)
		os.Exit(1)
	}
}

func selectQueries(names string) (selected []query, err error) {
	all := queries()
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(all, func(q query) bool { return q.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown query %q; use one of %v", name, all)
		}
		selected = append(selected, all[i])
	}
	return selected, nil
}

func (f flags) validate(args []string) error {
	switch {
	case len(args) > 0:
		return fmt.Errorf("unexpected argument %q; select queries with -queries", args[0])
	case f.parallelism < 1:
		return fmt.Errorf("-parallelism is %d; use at least 1", f.parallelism)
	case f.events < 0 || f.events > 0 && f.events < int64(f.parallelism):
		return fmt.Errorf("-events is %d; use at least one event per subtask", f.events)
	case f.cpuProfile != "" && len(f.queries) != 1:
		return errors.New("-cpuprofile needs a single query; select it with -queries")
	case f.cost && len(f.queries) != 1:
		return errors.New("-cost needs a single query; select it with -queries")
	case f.cost && (f.compare || f.json):
		return errors.New("-cost prints its own line; omit -compare and -json")
	}
	return nil
}

// result is the outcome of a query. Rates are in events per second. Flink, Generator, Equal and Rows are set
// only in a comparison.
type result struct {
	Weir      float64 `json:"weir"`
	PeakRSS   int64   `json:"peak_rss_bytes"`
	Flink     float64 `json:"flink,omitempty"`
	Generator float64 `json:"generator,omitempty"`
	Equal     *bool   `json:"equal,omitempty"`
	Events    int64   `json:"events"`
	Rows      int64   `json:"rows,omitempty"`
}

type report struct {
	Queries map[string]result `json:"queries"`
	// GeometricMean is that of the ratios of Weir's rate to Flink's.
	GeometricMean float64 `json:"geometric_mean,omitempty"`
}

func run(ctx context.Context, f flags, out io.Writer) error {
	if f.cost {
		return measureCost(ctx, f, out)
	}
	r := report{Queries: map[string]result{}}
	var logRatios float64
	var differ []string
	for _, q := range f.queries {
		res, err := measure(ctx, f, q, out)
		if err != nil {
			return fmt.Errorf("%s: %w", q.name, err)
		}
		r.Queries[q.name] = res
		if f.compare {
			logRatios += math.Log(res.Weir / res.Flink)
			if !*res.Equal {
				differ = append(differ, q.name)
			}
		}
	}
	if f.compare {
		r.GeometricMean = math.Exp(logRatios / float64(len(f.queries)))
		fmt.Fprintf(out, "geometric mean of the ratios: %.2f\n", r.GeometricMean)
	}
	if f.json {
		if err := json.NewEncoder(out).Encode(r); err != nil {
			return err
		}
	}
	if len(differ) > 0 {
		return fmt.Errorf("the results of %s differ from Flink's", strings.Join(differ, ", "))
	}
	return nil
}

func (f flags) workload(q query) workload {
	w := workload{query: q, events: q.events, parallelism: f.parallelism}
	if f.events > 0 {
		w.events = f.events
	}
	w.events -= w.events % int64(f.parallelism) // Flink's source needs equal shares.
	return w
}

// measureCost prints the line of -cost.
func measureCost(ctx context.Context, f flags, out io.Writer) error {
	w := f.workload(f.queries[0])
	before := process.CPUTime()
	if _, err := w.rate(ctx, f.cpuProfile); err != nil {
		return err
	}
	cpu := process.CPUTime() - before
	peak := process.PeakMemory()
	d, err := w.digest(ctx)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s finished sum=%d cpu=%dns rss=%dMB written=%dMB\n",
		w.query, d.sum, cpu.Nanoseconds()/w.events, peak>>20, process.Written()>>20)
	return err
}

// measure runs one query and prints its line.
func measure(ctx context.Context, f flags, q query, out io.Writer) (result, error) {
	w := f.workload(q)
	rate, err := w.rate(ctx, f.cpuProfile)
	if err != nil {
		return result{}, err
	}
	peak := process.PeakMemory()
	if !f.compare {
		fmt.Fprintf(out, "%-4s Weir %6.2f M events/s, peak %d MB\n", q.name, rate/1e6, peak>>20)
		return result{Weir: rate, PeakRSS: peak, Events: w.events}, nil
	}
	generatorRate, err := workload{generatorAlone(), w.events, w.parallelism}.rate(ctx, "")
	if err != nil {
		return result{}, err
	}
	flinkRate, want, err := w.onFlink(ctx)
	if err != nil {
		return result{}, err
	}
	got, err := w.digest(ctx)
	if err != nil {
		return result{}, err
	}
	equal, verdict := got == want, fmt.Sprintf("%d equal rows", got.rows)
	if !equal {
		verdict = fmt.Sprintf("DIFFERENT RESULTS: Weir has %v, Flink has %v", got, want)
	}
	fmt.Fprintf(out, "%-4s Weir %6.2f, Flink %6.2f M events/s, ratio %5.2f, limit %5.1f, peak %d MB, %s\n",
		q.name, rate/1e6, flinkRate/1e6, rate/flinkRate, generatorRate/flinkRate, peak>>20, verdict)
	return result{
		Weir: rate, PeakRSS: peak, Flink: flinkRate, Generator: generatorRate,
		Equal: &equal, Events: w.events, Rows: got.rows,
	}, nil
}
