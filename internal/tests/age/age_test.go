//go:build long && cgo && !race

package age

import (
	"flag"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	everything = flag.Bool("all", false, "add the variations of features, and run jobs without keyed state on lsm too")
	youngSteps = flag.Int("steps", 16, "the steps of the young job, a multiple of 16; short runs on heap take half")
	perStep    = flag.Int64("records", 192, "the number of records in a step, a multiple of 64 from 192")
)

const (
	// A step takes this time on the simulated clock, and ends with a checkpoint.
	stepTime = 400 * time.Millisecond
	// State, input files and topics live for lifeSteps.
	lifeSteps = 2
	life      = lifeSteps * stepTime
	// A short run has runSteps. Its 768 records are fewer than the 1,024 between two sweeps of the disk.
	runSteps = 4
	// The old job has ageFactor times the steps of the young job, and may cost maxGrowth times as much.
	ageFactor, maxGrowth = 10, 1.5
	// Long keys let few records exceed the memory of lsm: the 384 keys of a lifetime have 36 KiB.
	keyBytes  = 96
	lsmMemory = 16 << 10
)

// A feature is an operator or a connector under test.
type feature struct {
	name  string
	state stateKind
	// setUp gives the rig its job, whose live data must be the same after each lifetime.
	setUp func(*rig)
}

// stateKind describes the state of a job, and thus what must reach the disk on lsm.
type stateKind int

const (
	unkeyed stateKind = iota
	keyed
	// spilled is keyed state with collections that are too large for the rows of their keys.
	spilled
)

// variations returns the features only with the flag -all. They are further cases of code that another feature runs.
func variations(features []feature) []feature {
	if *everything {
		return features
	}
	return nil
}

func TestCostDoesNotFollowAge(t *testing.T) {
	features := slices.Concat(
		stateFeatures(), eventTTLFeatures(), windowFeatures(), customWindowFeatures(), joinFeatures(), otherFeatures(), reduceOfFeatures(), tableFeatures(), connectorFeatures())
	forVariants(t, features, func(t *testing.T, v variant) {
		simulate(t, func(t *testing.T) { v.compareAges(v.newRig(t)) })
	})
}

// A variant is one way to run a feature.
type variant struct {
	feature
	backend   string
	shortRuns bool
}

func forVariants(t *testing.T, features []feature, test func(*testing.T, variant)) {
	// With GOGC in the environment, a job holds no ballast, which would add megabytes to Go's heap at random.
	t.Setenv("GOGC", "400")
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	for _, f := range features {
		backends := []string{"heap", "lsm"}
		if f.state == unkeyed && !*everything { // Only keyed state uses the backend.
			backends = backends[:1]
		}
		t.Run(f.name, func(t *testing.T) {
			for _, backend := range backends {
				t.Run(backend+" in one run", func(t *testing.T) { test(t, variant{f, backend, false}) })
				t.Run(backend+" in short runs", func(t *testing.T) { test(t, variant{f, backend, true}) })
			}
		})
	}
}

func (v variant) newRig(t *testing.T) *rig {
	return newRig(t, keyBytes, "state.backend.type="+v.backend, fmt.Sprint("state.backend.lsm.memory=", lsmMemory))
}

// youth returns the steps of the young job. It takes more than twelve steps to reach its usual size, because Pebble
// compacts after twelve checkpoints and arenas grow slowly. Short runs on heap have neither reason, and take half.
func (v variant) youth() int {
	if v.shortRuns && v.backend == "heap" {
		return *youngSteps / 2
	}
	return *youngSteps
}

// compareAges runs the job until it is old, and compares the cost of its last steps with that of its first steps.
func (v variant) compareAges(r *rig) {
	v.setUp(r)
	heapBefore := r.goHeap()
	r.start()
	young := v.measure(r, heapBefore)
	for range (ageFactor - 2) * v.youth() {
		v.step(r)
	}
	old := v.measure(r, heapBefore)

	var report []string
	for i, q := range quantities {
		before, after := q.young(young[i]), mean(old[i])
		if r.realClock { // The values include work in progress, such as files that are about to be deleted.
			after = slices.Min(old[i])
		}
		report = append(report, fmt.Sprintf("%s: %d, then %d", q.name, before, after))
		if float64(after) > max(maxGrowth*float64(before), float64(before+q.slack)) {
			r.t.Errorf("the %s have grown from %d after %d steps to %d after %d; by step: %v, then %v",
				q.name, before, v.youth(), after, ageFactor*v.youth(), young[i], old[i])
		}
	}
	r.t.Log(strings.Join(report, "; "))
}

func (v variant) step(r *rig) {
	// The first run has one step, so that the young and the old steps include equally many restarts.
	if done := r.sent / *perStep; v.shortRuns && done%runSteps == 1 {
		r.restart()
	}
	if r.realClock {
		r.push(*perStep)
	} else {
		r.spread(*perStep, 2, stepTime)
	}
	r.checkpoint()
}

// measure runs as many steps as the young job has, and returns their costs.
func (v variant) measure(r *rig, heapBefore int64) (c costs) {
	var tableBytes int64
	for range v.youth() {
		requestsBefore := r.storage.requests.Load()
		v.step(r)
		kept := r.kept()
		c.add(storedBytes, kept.bytes)
		c.add(storedFiles, kept.files)
		c.add(diskBytes, r.onDisk("").bytes)
		c.add(stateMemory, r.stateMemory())
		c.add(requests, r.storage.requests.Load()-requestsBefore)
		tableBytes = max(tableBytes, r.onDisk(tableSuffix).bytes)
	}
	c.add(goHeap, r.goHeap()-heapBefore) // Collections are too slow for each step.
	if v.backend == "lsm" {
		v.wantOnDisk(r, tableBytes)
	}
	if status := r.job.Status(); status.RecordsOut == 0 || status.RecordsLate > 0 {
		r.t.Errorf("the job does not work: its sinks have got %d records, and %d were late",
			status.RecordsOut, status.RecordsLate)
	}
	return c
}

// wantOnDisk checks that the job tests the disk, and not only the cache of lsm.
func (v variant) wantOnDisk(r *rig, tableBytes int64) {
	if v.state != unkeyed && tableBytes <= lsmMemory {
		r.t.Errorf("the state does not reach the disk: its tables have %d bytes, and the memory has %d",
			tableBytes, lsmMemory)
	}
	if v.state == spilled && !r.hasSpilled() {
		r.t.Error("no collection has spilled")
	}
}
