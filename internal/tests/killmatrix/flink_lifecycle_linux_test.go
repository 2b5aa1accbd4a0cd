//go:build long || killpoints

package killmatrix

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// committedReadings checks the output of a job that has stopped before the end of its input, and
// returns the readings in it.
func (c *campaign) committedReadings() (readings []reading, totals []total) {
	c.Helper()
	numbers, totals := c.output.read()
	for _, f := range checkNumbered(c.readings, numbers) {
		if f.kind != "lost" {
			c.Fatal(f)
		}
	}
	for _, n := range numbers {
		readings = append(readings, n.Reading)
	}
	if len(readings) == 0 || len(readings) == len(c.readings) {
		c.Fatalf("%d of %d readings are committed, want some", len(readings), len(c.readings))
	}
	return readings, totals
}

// Savepoint, stop, drain and cancel work through Flink's own REST API.
func TestFlinkLifecycle(t *testing.T) {
	f := startFlink(t)
	for _, load := range []string{"light", "back-pressure"} {
		begin := func(t *testing.T) (c *campaign, slow []string) {
			if load == "light" {
				return newFlinkCampaign(t, 40), nil
			}
			// The input arrives at once, and the job is much slower.
			return newCampaignAt(t, *seed, 300_000, 100_000), []string{"-delay", "1ms"}
		}
		t.Run("stop/"+load, func(t *testing.T) {
			c, slow := begin(t)
			j := c.submit(f, 2, slow...)
			j.awaitCheckpoints(3)
			j.savepoint()
			j.stop(false)
			j.wantNoFailures()
			c.committedReadings()
			j = c.submit(f, 3)
			c.concludeOn(j)
			j.wantNoFailures()
		})
		t.Run("drain/"+load, func(t *testing.T) {
			c, slow := begin(t)
			j := c.submit(f, 2, slow...)
			j.awaitCheckpoints(3)
			j.savepoint()
			j.stop(true)
			j.wantNoFailures()
			// All windows have fired.
			if faults := checkTotals(c.committedReadings()); len(faults) > 0 {
				t.Errorf("%d faults, the first is %v", len(faults), faults[0])
			}
		})
	}
	t.Run("cancel", func(t *testing.T) {
		c := newFlinkCampaign(t, 40)
		j := c.submit(f, 2)
		j.awaitCheckpoints(3)
		if err := f.call(http.MethodPatch, "/jobs/"+j.id+"?mode=cancel", nil, nil); err != nil {
			t.Fatal(err)
		}
		j.awaitNoChildren()
		c.concludeOn(c.submit(f, 1))
	})
	// No periodic checkpoint is due, so the final snapshot commits all output.
	t.Run("bounded", func(t *testing.T) {
		c := newFlinkCampaign(t, 20)
		c.interval = time.Hour
		j := c.submit(f, 2)
		c.concludeOn(j)
		j.wantNoFailures()
	})
}

// wantParallelism waits for checkpoints, and checks the parallelism of the keyed operator in them.
func (j *flinkJob) wantParallelism(want int) {
	j.Helper()
	if got := j.parallelism(); got != want {
		j.Fatalf("parallelism %d, want %d", got, want)
	}
}

func (j *flinkJob) parallelism() int {
	j.Helper()
	for _, op := range j.awaitCheckpoints(5).Operators {
		if op.ID == "count" {
			return op.Parallelism
		}
	}
	return 0
}

// A job moves from the embedded runner to Flink and back, with another parallelism at each step.
func TestFlinkMoves(t *testing.T) {
	f := startFlink(t)
	for _, backend := range []string{"heap", "lsm"} {
		begin := func(t *testing.T) *campaign {
			c := newFlinkCampaign(t, 40)
			c.parallelism = 2
			c.onDisk = backend == "lsm"
			c.flags = []string{"-all-state"}
			return c
		}
		t.Run("directory/"+backend, func(t *testing.T) {
			c := begin(t)
			c.halt(10, suspendSignal, exitStopped)
			for _, parallelism := range []int{3, 1} {
				j := c.submit(f, parallelism)
				j.wantParallelism(parallelism)
				j.stop(false)
				j.wantNoFailures()
				c.committedReadings()
			}
			c.finish(0)
			c.wantExact()
		})
		// Each step has a new checkpoint directory, so that only the savepoint carries the state.
		t.Run("savepoint/"+backend, func(t *testing.T) {
			c := begin(t)
			c.halt(10, stopSignal, exitStopped)
			found, err := filepath.Glob(c.checkpointDir + "-savepoints/*/_metadata")
			if err != nil || len(found) != 1 {
				t.Fatalf("savepoints %v, want one: %v", found, err)
			}
			c.checkpointDir = t.TempDir()
			j := c.submit(f, 3, "-s", filepath.Dir(found[0]))
			j.wantParallelism(3)
			location := j.stop(false)

			c.checkpointDir = t.TempDir()
			j = c.runJar(f, c.jar(1), location)
			j.wantParallelism(1)
			// A restart resumes from the newest checkpoint, and no longer from the savepoint.
			c.killOnFlink(j)
			j.awaitCheckpoints(3)
			location = j.stop(false)

			c.checkpointDir = t.TempDir()
			c.feeder.rest(t)
			args := append([]string{"run", "--http", "off", "-s", weirSavepoint(location)}, c.runFlags(2)...)
			if out, err := exec.Command(os.Args[0], args...).CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			c.wantExact()
		})
	}
}

// The adaptive scheduler rescales a running job.
func TestFlinkRescale(t *testing.T) {
	f := startFlink(t, "adaptive")
	c := newFlinkCampaign(t, 60)
	c.flags = []string{"-all-state"}
	j := c.submit(f, 2)
	j.wantParallelism(2)
	type requirement struct {
		Parallelism struct {
			Lower int `json:"lowerBound"`
			Upper int `json:"upperBound"`
		} `json:"parallelism"`
	}
	route := "/jobs/" + j.id + "/resource-requirements"
	var vertices map[string]*requirement
	if err := f.call(http.MethodGet, route, nil, &vertices); err != nil {
		t.Fatal(err)
	}
	scalable := slices.DeleteFunc(slices.Collect(maps.Values(vertices)), func(r *requirement) bool { return r.Parallelism.Upper == 1 })
	for _, parallelism := range []int{4, 1, 3} {
		attempt := j.newest().Attempt
		for _, r := range scalable {
			r.Parallelism.Upper = parallelism
		}
		if err := f.call(http.MethodPut, route, vertices, nil); err != nil {
			t.Fatal(err)
		}
		j.awaitRecovery(attempt)
		j.await(fmt.Sprint("parallelism ", parallelism), func() bool { return j.parallelism() == parallelism })
	}
	for range 3 {
		c.killOnFlink(j)
	}
	j.awaitCheckpoints(2)
	c.concludeOn(j)
}

// The jar of the command "flink jar" runs in application mode, with program arguments.
func TestFlinkApplicationMode(t *testing.T) {
	needFlink(t)
	c := newFlinkCampaign(t, 60)
	f := startFlink(t, "application="+c.jar(1), "argument=--parallelism=2")
	var list struct{ Jobs []struct{ ID string } }
	if !eventually(func() bool { return f.call(http.MethodGet, "/jobs", nil, &list) == nil && len(list.Jobs) == 1 }) {
		t.Fatalf("jobs %v, want one", list.Jobs)
	}
	j := &flinkJob{T: t, cluster: f, id: list.Jobs[0].ID, checkpointDir: c.checkpointDir}
	j.wantParallelism(2)
	c.killOnFlink(j)
	j.awaitCheckpoints(3)
	c.feeder.rest(t)
	// The cluster ends with its job.
	jobManager := fmt.Sprintf("/proc/%d/exe", f.pid("jobmanager-1"))
	j.await("the end of the JobManager", func() bool { return !exists(jobManager) })
	j.awaitNoChildren()
	c.wantExact()
}
