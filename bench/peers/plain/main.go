// Command plain runs the jobs of bench/orders, and profile and tumbling of bench/rate, as a team would
// write them without an engine: one goroutine with maps and slices, and no shuffle, watermarks or
// checkpoints. "bench/compare.sh plain" compares its CPU time with that of Weir.
//
// The jobs "orders" and "events" only run a generator.
package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
)

// jobs holds the loops by name. Each returns the sum of its results.
var jobs = map[string]func(input) int64{
	"orders": onlyOrders, "events": onlyEvents,
	"totals": totals, "join": join, "sessions": sessions, "buffer": buffer, "pattern": pattern, "index": index,
	"profile": profile, "tumbling": tumbling,
}

func main() {
	var in input
	names := strings.Join(slices.Sorted(maps.Keys(jobs)), ", ")
	job := flag.String("job", "join", "one of "+names)
	flag.Int64Var(&in.records, "records", 4e6, "number of records, even")
	flag.Uint64Var(&in.keys, "keys", 1e5, "number of customers or keys")
	flag.Parse()
	loop := jobs[*job]
	if loop == nil || in.records <= 0 || in.records%2 != 0 || in.keys == 0 {
		fmt.Fprintf(os.Stderr, "plain: -job must be one of %s; -records must be positive and even, and -keys must be positive\n", names)
		os.Exit(2)
	}
	began := time.Now()
	sum := loop(in)
	n := float64(in.records)
	fmt.Printf("%s plain keys=%d finished sum=%d rss=%dMB cpu=%.4fus/rec rate=%.0f/s\n",
		*job, in.keys, sum, process.PeakMemory()>>20, process.CPUTime().Seconds()*1e6/n, n/time.Since(began).Seconds())
}
