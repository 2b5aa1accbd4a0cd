package backendtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/sections"
)

// HeapIncremental is Heap with delta snapshots.
var HeapIncremental = Backend{Name: "heap, incremental", Prepare: func(_ testing.TB, o *heap.Options) { o.Incremental = true }}

// RunDeltas runs the part of the suite that covers delta snapshots. It writes random chains of
// deltas and restores each at a random parallelism.
func RunDeltas(t *testing.T, b Backend, o Options) {
	t.Run("int64", func(t *testing.T) {
		deltas(t, b, o, func(r *rand.Rand) int64 { return r.Int64N(600) - 300 })
	})
	t.Run("string", func(t *testing.T) {
		deltas(t, b, o, func(r *rand.Rand) string { return fmt.Sprintf("%0*d", r.IntN(60), r.IntN(10)) })
	})
	t.Run("struct", func(t *testing.T) {
		deltas(t, b, o, func(r *rand.Rand) pair { return pair{fmt.Sprintf("%0*d", r.IntN(40), 1), r.Int32N(9)} })
	})
}

func deltas[K comparable](t *testing.T, b Backend, o Options, key func(*rand.Rand) K) {
	for seed := range uint64(o.Seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := &deltaRun[K]{run: newRun[K](t, b, whole(), seed, key), blobs: mem.New()}
			r.drive(o.Steps)
			// A restored store continues the chain that it was restored from.
			last := r.chains[len(r.chains)-1]
			o := newRun[K](t, b, whole(), seed+100, key)
			r.close()
			*o.now = last.now
			o.wm = last.wm
			o.model = clone(last.model)
			o.restore(r.readSections(last, whole()), whole())
			last.number, last.frozen = 1, nil
			again := &deltaRun[K]{run: o, blobs: r.blobs, chains: []*chain[K]{last}, files: r.files}
			again.drive(o.rng.IntN(60) + 30)
			again.end()
		})
	}
}

// deltaRun is a run that writes its snapshots as base and delta files.
type deltaRun[K comparable] struct {
	*run[K]
	blobs  *mem.Blobs
	chains []*chain[K]
	// writing holds the snapshots that are not complete yet.
	writing []*chain[K]
	files   int
}

// chain is a snapshot as files.
type chain[K comparable] struct {
	*modelSnapshot[K]
	number uint32
	frozen *heap.Frozen
	files  []snapshot.File
}

func (r *deltaRun[K]) drive(steps int) {
	r.t.Helper()
	for range steps {
		switch r.rng.IntN(10) {
		case 0, 1:
			r.write()
		case 2:
			if n := len(r.writing); n > 0 {
				r.complete(r.rng.IntN(n))
			}
		default:
			for r.step(); len(r.moments) > 0; r.moments = r.moments[1:] {
				<-r.moments[0].done
				r.check(r.moments[0].err)
			}
		}
	}
	r.write()
	for len(r.writing) > 0 {
		r.complete(0)
	}
	for _, c := range r.chains {
		r.verifyRestore(c)
	}
}

// write starts a snapshot: either a delta against a completed snapshot or a full snapshot.
func (r *deltaRun[K]) write() {
	r.rewriteSometimes()
	f := r.store.Freeze()
	c := &chain[K]{number: f.Number(), frozen: f,
		modelSnapshot: &modelSnapshot[K]{model: clone(r.model), wm: r.wm, now: *r.now, done: make(chan struct{})}}
	since := uint32(0)
	for _, old := range slices.Backward(r.chains) {
		if f.CanEncodeDelta(old.number) && r.rng.IntN(8) > 0 {
			c.files, since = slices.Clone(old.files), old.number
			break
		}
	}
	r.files++
	name := fmt.Sprint("file-", r.files)
	whole := r.rng.IntN(2 * groups)
	key := r.store.KeyFormat()
	go func() {
		defer close(c.done)
		defer f.Release()
		var file snapshot.File
		c.err = r.blobs.Put(context.Background(), name, func(w io.Writer) (err error) {
			file, err = encodeFile(w, f, key, since, whole)
			return err
		})
		file.Name = name
		c.files = append(c.files, file)
	}()
	r.t.Cleanup(func() { <-c.done })
	r.writing = append(r.writing, c)
}

// encodeFile writes all key groups of a snapshot. In a delta, the key group whole is written in
// full.
func encodeFile(w io.Writer, f *heap.Frozen, key codec.Format, since uint32, whole int) (file snapshot.File, err error) {
	out := snapshot.NewFileWriter(w, snapshot.S2)
	if since != 0 {
		out = snapshot.NewDeltaWriter(w, snapshot.S2)
	}
	for g := f.Groups().First; g <= f.Groups().Last && err == nil; g++ {
		op := out.Operator("op", key)
		err = out.BeginGroup(g)
		switch {
		case since == 0:
			err = errors.Join(err, f.EncodeGroup(g, op))
		case g == whole:
			err = errors.Join(err, op.Section(snapshot.State{Kind: snapshot.AllKeys}, 0, nil), f.EncodeGroup(g, op))
		default:
			err = errors.Join(err, f.EncodeDelta(since, g, op))
		}
		err = errors.Join(err, out.EndGroup())
	}
	size, crc, closed := out.Close()
	return snapshot.File{Size: size, CRC: crc}, errors.Join(err, closed)
}

// complete ends a snapshot in progress. It sometimes simulates a failure, and the snapshot's files
// are then never used.
func (r *deltaRun[K]) complete(i int) {
	r.t.Helper()
	c := r.writing[i]
	r.writing = slices.Delete(r.writing, i, i+1)
	<-c.done
	r.check(c.err)
	if r.rng.IntN(4) == 0 && len(r.writing) > 0 {
		return
	}
	for _, old := range r.chains {
		if old.number > c.number {
			r.verifyRestore(c) // a newer snapshot completed first, so no delta builds on c
			return
		}
	}
	r.chains = append(r.chains, c)
	if r.rng.IntN(3) > 0 {
		c.frozen.Completed(c.number)
	}
	for len(r.chains) > 4 {
		r.verifyRestore(r.chains[0])
		r.chains = r.chains[1:]
	}
}

// readSections returns the sections of the groups in a chain of the store.
func (r *deltaRun[K]) readSections(c *chain[K], mine keygroup.Range) []section {
	r.t.Helper()
	op := &snapshot.Operator{ID: "op", KeyFormat: new(r.store.KeyFormat()), States: r.store.States()}
	all, err := readChain(r.blobs, "", c.files, op, mine)
	r.check(err)
	return all
}

// readChain returns the sections of the groups in the files of a chain.
func readChain(blobs storage.Blobs, dir string, chain []snapshot.File, op *snapshot.Operator,
	mine keygroup.Range,
) ([]section, error) {
	ctx := context.Background()
	files, err := snapshot.OpenChain(ctx, blobs, dir, chain, mine)
	if err != nil {
		return nil, err
	}
	return sections.Read(ctx, files, op, mine)
}

// verifyRestore restores a snapshot at a random parallelism and compares all state with the model.
func (r *deltaRun[K]) verifyRestore(c *chain[K]) {
	r.t.Helper()
	parallelism := 1 + r.rng.IntN(3)
	for sub := range parallelism {
		mine := keygroup.RangeOf(sub, parallelism, groups)
		o := newRun[K](r.t.(*testing.T), Heap, mine, 1, r.key)
		*o.now, o.wm = c.now, c.wm
		for k, content := range c.model {
			if mine.Contains(keygroup.Group(r.hash(k), groups)) {
				o.model[k] = content.clone()
			}
		}
		o.restore(r.readSections(c, mine), mine)
		o.all()
		o.fireAll(entry.EventTime)
		o.fireAll(entry.ProcessingTime)
		o.close()
	}
}
