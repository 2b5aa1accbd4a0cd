//go:build long

package heap

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// largeKeys is enough keys for a chain that is replaced in parts.
const largeKeys = 110_000

// setRange changes n consecutive keys of largeKeys.
func (r *chainRig) setRange(rng *rand.Rand, first, n int) {
	keys := make([]int64, n)
	for i := range keys {
		keys[i] = int64((first + i) % largeKeys)
	}
	for part := range slices.Chunk(keys, 1000) {
		r.set(rng, part...)
	}
}

// restarted returns the rig of the run that resumes from a checkpoint.
func (r *chainRig) restarted(s stored) *chainRig {
	next := newChainRig(r.t)
	next.uploads = snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: r.id + 1, Stage: "s"}, s.files)
	next.restore(r, s)
	next.store.Chain().ResumeFrom(&s.sub, next.store.States())
	return next
}

func (s stored) size() int64 { return (&link{files: s.files}).bytes() }

// Each run takes one checkpoint. That writes what it would write without the restarts.
func TestChainStaysBoundedThroughShortRuns(t *testing.T) {
	for changed, runs := range map[int]int{largeKeys / 12: 20, largeKeys / 3: 8, largeKeys: 5} {
		t.Run(fmt.Sprint(changed), func(t *testing.T) {
			short, long := newChainRig(t), newChainRig(t)
			step := func(r *chainRig, run, keys int) stored {
				r.setRange(rand.New(rand.NewPCG(1, uint64(run))), run*changed, keys)
				return r.checkpoint(true)
			}
			got, base := step(short, 0, largeKeys), step(long, 0, largeKeys)
			for run := 1; run <= runs; run++ {
				short = short.restarted(got)
				got = step(short, run, changed)
				if want := step(long, run, changed); got.bytes != want.bytes || got.size() != want.size() {
					t.Fatalf("run %d writes %d of %d bytes, want %d of %d",
						run, got.bytes, got.size(), want.bytes, want.size())
				}
				if got.size() > chainLimit*base.bytes || changed < largeKeys/10 && got.bytes > base.bytes/3 {
					t.Fatalf("run %d writes %d of %d bytes, and the state has %d",
						run, got.bytes, got.size(), base.bytes)
				}
			}
			short.holds(got)
		})
	}
}

// grow adds a delta that replaces only the first bases, as each short run of cb3a4c40 does.
func (r *chainRig) grow(s stored) stored {
	f := r.store.Freeze()
	defer f.Release()
	part := numberPart{f, r.store.KeyFormat(), r.store.States()}
	w := &chainWriter{part: part, operator: "op", since: f.Number() - 1, whole: make([]bool, chainGroups)}
	w.whole[0], w.whole[1] = true, true
	r.id++
	up := r.uploads.Begin(r.id, r.blobs, "job/chk", true)
	file, err := up.PutData(r.t.Context(), func(to io.Writer) error { return w.write(r.t.Context(), to) })
	if err != nil {
		r.t.Fatal(err)
	}
	s.files, s.sub.Deltas, s.model = append(s.files, file), append(s.sub.Deltas, file.Name), r.model
	return s
}

func TestOvergrownChainShrinksAtTheNextStart(t *testing.T) {
	r, rng := newChainRig(t), rand.New(rand.NewPCG(2, 3))
	r.setRange(rng, 0, largeKeys)
	grown := r.checkpoint(true)
	for run := range 30 {
		r.setRange(rng, 100*run, 100)
		grown = r.grow(grown)
	}
	r = r.restarted(grown)
	all := r.checkpoint(false)
	if len(all.files) != 1 {
		t.Fatalf("the first checkpoint has %d files", len(all.files))
	}
	r.holds(all)
	part := r.checkpoint(true)
	if part.bytes == 0 || part.bytes > all.bytes/4 {
		t.Errorf("after a failure to write all %d bytes, the next checkpoint writes %d", all.bytes, part.bytes)
	}
	r.holds(part)
}

func TestIdleChainStopsReplacingBases(t *testing.T) {
	r, rng := newChainRig(t), rand.New(rand.NewPCG(4, 5))
	r.setRange(rng, 0, largeKeys)
	base := r.checkpoint(true)
	for i := range 5 {
		r.setRange(rng, i, largeKeys/7)
		r.checkpoint(true)
	}
	for range chainParts {
		r.checkpoint(true)
	}
	if s := r.checkpoint(true); s.bytes > 0 || s.size() > 2*base.bytes {
		t.Errorf("the checkpoint writes %d of %d bytes, and the state has %d", s.bytes, s.size(), base.bytes)
	}
}

// The last removals are too few to make the bases due.
func TestChainShrinksWithTheState(t *testing.T) {
	r, rng := newChainRig(t), rand.New(rand.NewPCG(4, 5))
	r.setRange(rng, 0, largeKeys)
	base := r.checkpoint(true)
	for k := range int64(largeKeys - 100) {
		if r.store.Lookup(k, r.hasher.Hash(k)) {
			r.n.Clear(r.cur.P, r.cur.Arena)
			delete(r.model, k)
		}
		if k%10_000 == 0 {
			r.checkpoint(true)
		}
	}
	for range chainParts + 1 {
		r.checkpoint(true)
	}
	s := r.checkpoint(true)
	if s.bytes > 0 || s.size() > chainSmallBytes {
		t.Errorf("with 100 keys, the checkpoint writes %d of %d bytes; the peak had %d", s.bytes, s.size(), base.bytes)
	}
	r.holds(s)
}

// Each checkpoint adds as many keys as the first one has, so the chain holds nothing that new bases would remove.
func TestGrowingStateIsNotWrittenAgain(t *testing.T) {
	r, rng := newChainRig(t), rand.New(rand.NewPCG(6, 7))
	const steps = 4
	var s stored
	var written int64
	for step := range steps {
		r.setRange(rng, step*largeKeys/steps, largeKeys/steps)
		s = r.checkpoint(true)
		written += s.bytes
	}
	if written > s.size() {
		t.Errorf("the checkpoints have written %d bytes for a chain of %d", written, s.size())
	}
	r.holds(s)
	// Changes without growth still lead to new bases.
	grown := s.size()
	for range 6 {
		r.setRange(rng, 0, largeKeys)
		s = r.checkpoint(true)
	}
	if s.size() > chainLimit*grown {
		t.Errorf("without further growth, the chain has gone from %d to %d bytes", grown, s.size())
	}
	r.holds(s)
}
