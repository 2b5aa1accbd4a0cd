package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// liveSource has an empty initial load, so that the view answers during the whole run.
type liveSource struct{ *datagen.Sequence[event] }

type liveReader struct {
	connector.Reader[event, datagen.Split]
}

func (s liveSource) NewReader(ctx connector.ReaderContext) (connector.Reader[event, datagen.Split], error) {
	r, err := s.Sequence.NewReader(ctx)
	return liveReader{r}, err
}

func (liveReader) InitialBacklog() (int64, bool) { return 0, true }

// compareReads runs the saturated job three times each without and with reads, and compares the medians.
func compareReads(w workload, perSecond int) error {
	var rates [2][]float64
	for i := range 6 {
		rate, err := runServed(w, i%2*perSecond)
		if err != nil {
			return err
		}
		rates[i%2] = append(rates[i%2], rate)
	}
	slices.Sort(rates[0])
	slices.Sort(rates[1])
	fmt.Printf("%d reads/s cost %.1f %% of the rate\n", perSecond, 100*(1-rates[1][1]/rates[0][1]))
	return nil
}

// runServed runs the saturated job with reads of its view, and with those of others at the same rate.
func runServed(w workload, perSecond int, others ...*reads) (rate float64, err error) {
	orders := w.orders
	changes := w.changes
	backend := w.backend
	dir, err := os.MkdirTemp("", "tables")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	runtime.GC()
	n, start, cpu, view := orders+orders/10+changes, time.Now(), process.CPUTime(), table.NewView[string, revenue]()
	job, err := runner.Start(context.Background(), "tables", func(j *stream.Job) {
		j.Parallelism(2)
		j.StateBackend(backend)
		j.Checkpoints(checkpoint.Options{Dir: dir, Interval: 5 * time.Second})
		source := liveSource{datagen.Source(n, func(i int64) event { return generate(i, orders, n/2) })}
		table.Serve(query(stream.From(j, "source", source)), "view", view)
	})
	if err != nil {
		return 0, err
	}
	all := append([]*reads{{name: "Get", read: func(region string) (time.Duration, error) {
		begin := time.Now()
		_, _, err := view.Get(context.Background(), region)
		return time.Since(begin), err
	}}}, others...)
	var issuing sync.WaitGroup
	for _, r := range all {
		if perSecond > 0 {
			issuing.Go(func() { r.issue(time.Second/time.Duration(perSecond), job.Done()) })
		}
	}
	issuing.Wait()
	err = job.Wait()
	seconds := time.Since(start).Seconds()
	fmt.Printf("rate=%.0f/s cpu=%.2fus rss=%dMB\n", float64(n)/seconds, float64(process.CPUTime()-cpu)/1e3/float64(n), process.PeakMemory()>>20)
	for _, r := range all {
		err = errors.Join(err, r.err)
		if len(r.took) > 0 {
			fmt.Printf("  %s: reads=%.0f/s refused=%d p50=%v p99=%v p99-from-due=%v\n",
				r.name, float64(len(r.took))/seconds, r.refused, percentile(r.took, 50), percentile(r.took, 99), percentile(r.sinceDue, 99))
		}
	}
	return float64(n) / seconds, err
}

// reads holds the latencies of the answered reads of one kind. sinceDue includes the wait of the caller for a core.
type reads struct {
	name string
	read func(region string) (took time.Duration, err error)

	mu             sync.Mutex
	took, sinceDue []time.Duration
	refused        int
	err            error
}

// issue starts one read per interval, each on its own goroutine, so that slow reads do not lower the load.
func (r *reads) issue(interval time.Duration, done <-chan struct{}) {
	var running sync.WaitGroup
	defer running.Wait()
	names := regionNames()
	for i, start := 0, time.Now(); ; i++ {
		due := start.Add(time.Duration(i) * interval)
		select {
		case <-done:
			return
		default:
			time.Sleep(time.Until(due))
		}
		running.Go(func() { r.measure(names[i%regions], due) })
	}
}

func (r *reads) measure(region string, due time.Time) {
	took, err := r.read(region)
	sinceDue := time.Since(due)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err == nil:
		r.took, r.sinceDue = append(r.took, took), append(r.sinceDue, sinceDue)
	case errors.Is(err, state.ErrTooManyReads):
		r.refused++
	case !errors.Is(err, state.ErrNotReady):
		r.err = err
	}
}

func percentile(all []time.Duration, p int) time.Duration {
	slices.Sort(all)
	return all[len(all)*p/100].Round(time.Microsecond)
}
