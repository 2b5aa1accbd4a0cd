//go:build long && cgo && !race

package age

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

const (
	// day is the time to live of an id.
	day = time.Second
	// An id has idLength characters, and takes idBytes on disk.
	idLength, idBytes = 36, 64
	idsPerDay         = 2048
)

// dedupeRun is a Dedupe of ids that never repeat, on lsm with so little memory that a thousand ids exceed it.
type dedupeRun struct {
	// Each day has some parts, which end with a checkpoint.
	days, parts int
	perDay      int64
	// shortRuns makes each part a run of its own.
	shortRuns bool
}

// sizes returns the smallest checkpoint of each day, because compactions come and go, as a multiple of the live state.
func (d dedupeRun) sizes(t *testing.T) []float64 {
	sizes := slices.Repeat([]float64{math.Inf(1)}, d.days)
	simulate(t, func(t *testing.T) {
		r := newRig(t, idLength, "state.backend.type=lsm", "state.backend.lsm.memory=64kb")
		r.setQuery(dedupe(day))
		r.start()
		perPart := d.perDay / int64(d.parts)
		for part := range d.days * d.parts {
			if d.shortRuns {
				r.restart()
			}
			r.spread(perPart, perPart/128, day/time.Duration(d.parts))
			r.checkpoint()
			size := float64(r.kept().bytes) / float64(d.perDay*idBytes)
			sizes[part/d.parts] = min(sizes[part/d.parts], size)
		}
		r.wantTables(0)
	})
	t.Logf("the checkpoint of each day, as a multiple of the live state: %.1f", sizes)
	return sizes
}

// wantBounded checks the last three days. The bound leaves room for deletions that are not compacted yet, and for
// Pebble's manifest.
func (d dedupeRun) wantBounded(t *testing.T) {
	if least := slices.Min(d.sizes(t)[d.days-3:]); least > 4 {
		t.Errorf("after %d times the time to live, the checkpoint has %.1f times the live state; want at most 4",
			d.days, least)
	}
}

// A user sizes the disk for the ids of one time to live, so the cleanup must keep up even if each record has a new key.
func TestDedupeOnDiskStaysBounded(t *testing.T) {
	dedupeRun{days: 50, parts: 2, perDay: idsPerDay}.wantBounded(t)
}

// Scheduled runs, deployments and restarts leave as little expired state as one long run.
func TestShortRunsRemoveExpiredState(t *testing.T) {
	dedupeRun{days: 10, parts: 8, perDay: 4 * idsPerDay, shortRuns: true}.wantBounded(t)
}

// With steady input and a time to live, the number of live ids is constant, so the checkpoints must level off too.
// See confluentinc/ksql#9071 and DTStack/flinkStreamSQL#270.
func TestDedupeOnDiskLevelsOff(t *testing.T) {
	sizes := dedupeRun{days: 100, parts: 1, perDay: idsPerDay}.sizes(t)
	early, late := mean(sizes[10:20]), mean(sizes[90:])
	if late > 2*early {
		t.Errorf("a checkpoint has grown from %.1f times the live state after 10 lifetimes to %.1f after 90",
			early, late)
	}
}

// A quiet job changes one key in 1,000 between two checkpoints. Checkpoints are incremental, so their bytes should
// follow the changes: 48 of them change 5 % of the state, and need not write all of it twice.
func TestQuietJobOnDiskWritesLittle(t *testing.T) {
	const keys, noteBytes, memory = 96_000, 208, 20 << 20
	profiles := func(r *state.Registry) keeper {
		note := state.ValueIn[record](r, "note")
		return keeper{store: func(_ *call, r record) error { return note.Set(record{Key: text(r.N, noteBytes)}) }}
	}
	simulate(t, func(t *testing.T) {
		r := newRig(t, idLength, "state.backend.type=lsm", fmt.Sprint("state.backend.lsm.memory=", memory))
		r.setQuery(process(func(r record) string { return text(r.N%keys, idLength) }, profiles))
		r.start()
		r.push(keys)
		r.checkpoint()
		size := r.kept().bytes
		quietSteps := func(n int) {
			for range n {
				r.spread(keys/1000, 3, 200*time.Millisecond)
				r.checkpoint()
				size = min(size, r.kept().bytes)
			}
		}
		quietSteps(16) // The compactions of the load end.
		r.storage.written.Store(0)
		quietSteps(48)
		r.wantTables(memory)
		written := r.storage.written.Load()
		t.Logf("48 checkpoints have written %d kB for a state of %d kB", written/1e3, size/1e3)
		if written > 2*size {
			t.Error("the checkpoints have written the state more than twice, although 5 % of it has changed")
		}
	})
}

// Six inputs each have one burst, at different times, and each burst has expired before the next. The budget holds
// any burst twice over, so the job should not run out of memory.
func TestPastPeaksDoNotUseUpTheBudget(t *testing.T) {
	const inputs, burst, calm = 6, 100_000, 57_600
	inputOf := func(r record) int64 {
		if r.N%(burst+calm) < burst {
			return r.N / (burst + calm)
		}
		return r.N % inputs
	}
	simulate(t, func(t *testing.T) {
		r := newRig(t, idLength, "state.backend.heap.memory=100mb", "pipeline.max-parallelism=128")
		r.setQuery(func(in records) records {
			var all []records
			for i := range int64(inputs) {
				own := stream.KeyBy(stream.Filter(in, func(r record) bool { return inputOf(r) == i }), byRecord)
				id := fmt.Sprint("dedupe", i)
				all = append(all, stream.Dedupe(own, id, time.Millisecond, stream.DedupeInEventTime()))
			}
			return stream.Union(all[0], all[1:]...)
		})
		r.start()
		for range inputs {
			r.spread(burst, 1, stepTime)
			for range 6 {
				r.spread(calm/6, 1, stepTime)
				r.checkpoint()
			}
		}
		if got := r.job.Status().RecordsOut; got != r.sent {
			t.Errorf("the job has passed on %d of %d distinct records", got, r.sent)
		}
	})
}
