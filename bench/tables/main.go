// Command tables measures the query of examples/revenue on generated changes, with a checkpoint every
// five seconds. "bench/compare.sh tables" compares it with Flink SQL.
//
// The job inserts 100,000 customers in 100 regions and a million orders. It then applies 10 million upserts and
// deletions, of which 2 % move a customer. The rate includes the insertions.
//
// With -twenty, the same changes go to a job with twenty joins and groupings, which shows the memory of tables.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

func main() {
	orders := flag.Int64("orders", 1e6, "number of orders, a multiple of 20; there are a tenth as many customers")
	changes := flag.Int64("changes", 1e7, "number of changes after the insertions, even")
	backend := flag.String("backend", "heap", "heap or lsm")
	profile := flag.String("cpuprofile", "", "file for a CPU profile")
	reads := flag.Int("reads", 0, "measure the cost and the latency of this many live reads per second")
	served := flag.Bool("served", false, "serve the result instead of passing it to a sink")
	url := flag.String("postgres", "", "with -reads, also measure as many queries by primary key on the database at this URL")
	twenty := flag.Bool("twenty", false, "run twenty joins and groupings, and print the memory of their state")
	flag.Parse()
	if err := run(workload{*orders, *changes, stream.StateBackend(*backend), *twenty}, *profile, *served, *reads, *url); err != nil {
		fmt.Fprintln(os.Stderr, "tables:", err)
		os.Exit(1)
	}
}

type workload struct {
	orders, changes int64
	backend         stream.StateBackend
	twenty          bool
}

func run(w workload, profile string, served bool, reads int, url string) error {
	orders := w.orders
	changes := w.changes
	backend := w.backend
	if orders <= 0 || orders%20 != 0 || changes < 0 || changes%2 != 0 {
		return errors.New("-orders must be a positive multiple of 20, and -changes must be even")
	}
	stopProfile, err := process.Profile(profile)
	if err != nil {
		return err
	}
	defer stopProfile()
	switch {
	case reads > 0 && url != "":
		return compareWithQueries(w, reads, url)
	case reads > 0:
		return compareReads(w, reads)
	case served:
		_, err := runServed(w, 0)
		return err
	}
	dir, err := os.MkdirTemp("", "tables")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if w.twenty {
		return runTwenty(w, dir)
	}
	var mu sync.Mutex
	result := map[string]revenue{}
	record := func(c table.Change[string, revenue]) bool {
		mu.Lock()
		defer mu.Unlock()
		delete(result, c.Key)
		if c.New != nil {
			result[c.Key] = *c.New
		}
		return true
	}
	n, start := orders+orders/10+changes, time.Now()
	err = runner.Run(context.Background(), "tables", func(j *stream.Job) {
		j.Parallelism(2)
		j.StateBackend(backend)
		j.Checkpoints(checkpoint.Options{Dir: dir, Interval: 5 * time.Second})
		events := stream.From(j, "source", datagen.Source(n, func(i int64) event { return generate(i, orders, n/2) }))
		stream.To(stream.Map(table.Changes(query(events), "changes"), record), "out", connector.Discard[bool]())
	})
	if err != nil {
		return err
	}
	fmt.Printf("regions=%d digest=%d rss=%dMB cpu=%.2fus rate=%.0f/s\n", len(result), digest(result), process.PeakMemory()>>20,
		float64(process.CPUTime())/1e3/float64(n), float64(n)/time.Since(start).Seconds())
	return nil
}
