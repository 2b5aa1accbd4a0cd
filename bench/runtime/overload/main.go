// Command overload measures a job of which one part is slow. Sleeps model the slowness, so most scenarios need little
// CPU time. scenarios.go describes them. A run works for -run, stops with a savepoint, and prints one line:
//
//	rate        records per second through the bottleneck, without the first quarter of the run
//	share       that rate against the bottleneck's own limit
//	queued      the most work for the bottleneck that was in flight
//	checkpoint  median/longest, with a checkpoint every second; ">" marks one that had not ended
//	stop        the stop with a savepoint; ">" if it had not ended after -stop
//	batch, cpu  records per call of the sink, and CPU time per record
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/stream"
)

var (
	name     = flag.String("scenario", "deep", fmt.Sprint(slices.Sorted(maps.Keys(scenarios))))
	depth    = flag.Int("depth", 2, "fast keyed stages before the slow part")
	p        = flag.Int("p", 2, "parallelism")
	cost     = flag.Duration("cost", 0, "duration of the slow step; 0 is the scenario's default")
	rate     = flag.Float64("rate", 0, "records per second of the source; 0 is the scenario's default")
	duration = flag.Duration("run", 20*time.Second, "time before the stop")
	stopWait = flag.Duration("stop", 20*time.Second, "longest wait for the stop")
	timed    = flag.Bool("watermarks", false, "give the source watermarks")
	profile  = flag.String("cpuprofile", "", "file for a CPU profile")
	quota    = flag.Duration("quota", 0, "run only for this time in each 100 ms, as under a container's CPU quota")
)

func main() {
	flag.Parse()
	if *quota > 0 && os.Getenv("OVERLOAD_CHILD") == "" {
		throttle()
		return
	}
	build := scenarios[*name]
	if build == nil {
		log.Fatalf("unknown scenario %q", *name)
	}
	m, j := &probe{yield: 1}, stream.NewJob("overload")
	m.options = local.Options{Parallelism: *p, StopTimeout: -1, Schemes: []storage.Scheme{&m.store},
		Checkpoint: checkpoint.Options{Dir: "sleepy://checkpoints", Interval: time.Second}}
	build(m, j)
	g, err := j.Build()
	check(err)
	job, err := local.New(g, m.options)
	check(err)
	endProfile, err := process.Profile(*profile)
	check(err)
	defer endProfile()
	m.began = time.Now()
	go func() { check(job.Run(context.Background())) }()
	var samples []sample
	for m.now() < *duration {
		time.Sleep(100 * time.Millisecond)
		samples = append(samples, m.sample())
	}
	stopped, stop := make(chan struct{}), ""
	go func() {
		_, err := job.StopWithSavepoint(context.Background(), "sleepy://savepoints")
		check(err)
		close(stopped)
	}()
	select {
	case <-stopped:
	case <-time.After(*stopWait):
		stop = ">"
	}
	stop += fmt.Sprintf("%.1fs", (m.now() - samples[len(samples)-1].at).Seconds())
	fmt.Printf("%s depth=%d p=%d%s checkpoint=%s stop=%s rss=%dMB\n", *name, *depth, *p, m.report(samples), checkpoints(job), stop, process.PeakMemory()>>20)
	if dir := m.options.LSMDir; dir != "" {
		_ = os.RemoveAll(dir)
	}
}

// throttle runs the program as a child, which it stops and continues.
func throttle() {
	self, err := os.Executable()
	check(err)
	child := exec.Command(self, os.Args[1:]...)
	child.Env, child.Stdout, child.Stderr = append(os.Environ(), "OVERLOAD_CHILD=1"), os.Stdout, os.Stderr
	check(child.Start())
	go func() {
		for {
			time.Sleep(*quota)
			_ = child.Process.Signal(syscall.SIGSTOP)
			time.Sleep(100*time.Millisecond - *quota)
			_ = child.Process.Signal(syscall.SIGCONT)
		}
	}()
	check(child.Wait())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
