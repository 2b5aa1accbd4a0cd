//go:build long && cgo && !race

package age

import (
	"flag"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

var showLog = flag.Bool("log", false, "show the log of each job")

// patience is how long the rig waits for a job. It is generous, because it also applies to the real clock.
const patience = 2 * time.Minute

type (
	records = stream.Stream[record]
	query   = func(records) records
)

// rig runs a job with incremental checkpoints, which the test triggers.
type rig struct {
	t *testing.T
	// realClock is true outside a simulation.
	realClock bool
	options   []string
	build     func(*stream.Job)
	// send delivers the records from first up to end to the job's source. By default that is the generator.
	send func(first, end int64)
	// hasArrived reports whether the source has emitted all records that were sent.
	hasArrived func() bool
	// afterCheckpoint, if set, plays the part of the other programs, which for example consume the output.
	afterCheckpoint func()

	generator *generator
	storage   *meter
	scheme    *storagetest.Scheme
	// local is the job's local disk.
	local string

	job     *runner.Handle
	metrics *prometheus.Registry
	// sent counts all records, and sentBefore those of the earlier runs.
	sent, sentBefore int64
}

// simulate runs a test on a simulated clock, which advances only when all goroutines wait.
func simulate(t *testing.T, test func(*testing.T)) {
	collectGarbage() // Pebble pools channels, and a channel must not enter or leave a simulation.
	defer collectGarbage()
	// The goroutines mostly take turns, so a second processor would only spin, for a quarter of the CPU time.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, test)
}

// collectGarbage also empties every sync.Pool, which takes two collections.
func collectGarbage() {
	runtime.GC()
	runtime.GC()
}

// sleep lets time pass. In a simulation, the job finishes all its work first, including compactions.
func sleep(d time.Duration) { <-time.After(d) }

// newRig returns a rig whose records have keys of keyBytes. Each option has the form KEY=VALUE.
func newRig(t *testing.T, keyBytes int, options ...string) *rig {
	r := &rig{t: t, generator: newGenerator(keyBytes), storage: &meter{Blobs: mem.New()}, local: t.TempDir()}
	r.scheme = &storagetest.Scheme{Wrap: func(storage.Blobs) storage.Blobs { return r.storage }}
	r.send = func(_, end int64) { r.generator.release(end) }
	r.hasArrived = func() bool { return r.job.Status().RecordsIn >= r.sent-r.sentBefore }
	r.options = append([]string{
		"execution.checkpointing.dir=" + storageURL + checkpointFolder,
		"execution.checkpointing.interval=24h",
		"execution.checkpointing.num-retained=1",
		"parallelism.default=1",
		"pipeline.max-parallelism=16",
		"restart-strategy.type=none",
		"state.backend.lsm.dir=" + r.local + "/lsm",
	}, options...)
	return r
}

// generated adds the generator to a job.
func (r *rig) generated(j *stream.Job) records {
	return stream.From(j, "in", r.generator, watermark.Bounded[record](0, nil))
}

func discard(s records) { stream.To(s, "out", connector.Discard[record]()) }

// setQuery makes the job apply a query to the generated records.
func (r *rig) setQuery(q query) {
	r.build = func(j *stream.Job) { discard(q(r.generated(j))) }
}

// start starts the first run. The last run ends with the test.
func (r *rig) start() {
	r.t.Helper()
	r.startRun()
	r.t.Cleanup(func() { <-r.job.Done() })
}

// restart ends the run with a final snapshot and starts the next, as a schedule or a deployment does.
func (r *rig) restart() {
	r.t.Helper()
	expect.NoError(r.t, r.job.Stop(r.t.Context()))
	r.startRun()
}

func (r *rig) startRun() {
	r.t.Helper()
	log := slog.DiscardHandler
	if *showLog {
		log = slog.NewTextHandler(r.t.Output(), nil)
	}
	r.metrics = prometheus.NewRegistry()
	opts := []runner.Option{
		runner.WithLogger(slog.New(log)), runner.WithStorage(r.scheme), runner.WithRegisterer(r.metrics),
	}
	for _, option := range r.options {
		key, value, _ := strings.Cut(option, "=")
		opts = append(opts, runner.WithOption(key, value))
	}
	job, err := runner.Start(r.t.Context(), "age", r.build, opts...)
	expect.NoError(r.t, err)
	r.job, r.sentBefore = job, r.sent
	expect.NoError(r.t, job.WaitRunning(r.t.Context()))
}

// push sends n records at once.
func (r *rig) push(n int64) {
	r.send(r.sent, r.sent+n)
	r.sent += n
}

// spread sends n records in equal batches over the time d.
func (r *rig) spread(n, batches int64, d time.Duration) {
	for range batches {
		r.push(n / batches)
		sleep(d / time.Duration(batches))
	}
}

// await waits until a condition holds. what describes the condition.
func (r *rig) await(what string, holds func() bool) {
	r.t.Helper()
	deadline := time.Now().Add(patience)
	for pause := time.Millisecond; !holds(); pause = min(2*pause, 100*time.Millisecond) {
		if time.Now().After(deadline) {
			r.t.Fatalf("after %d records, the test has waited %v for %s", r.sent, patience, what)
		}
		select {
		case <-r.job.Done():
			r.t.Fatalf("the job has ended after %d records: %v", r.sent, r.job.Wait())
		case <-time.After(pause):
		}
	}
}

// checkpoint takes a checkpoint of all records so far. In a simulation, it also waits for the work that follows.
func (r *rig) checkpoint() {
	r.t.Helper()
	r.await("the source", r.hasArrived)
	if _, err := r.job.Checkpoint(r.t.Context()); err != nil {
		r.t.Fatalf("the checkpoint after %d records has failed: %v", r.sent, err)
	}
	if !r.realClock {
		synctest.Wait()
	}
	if failure := r.job.Status().Failure; failure != "" {
		r.t.Fatalf("the job has failed after %d records: %s", r.sent, failure)
	}
	if r.afterCheckpoint != nil {
		r.afterCheckpoint()
	}
}
