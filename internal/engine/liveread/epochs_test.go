package liveread

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/ordered"
	"github.com/weirstream/weir/internal/state/ordered/memtree"
	"github.com/weirstream/weir/state"
)

// epochRig is one source subtask and two tables with one subtask each. The test is their tasks and the reader.
type epochRig struct {
	t       *testing.T
	epochs  *Epochs
	feed    *Feed
	writers [2]*Writer
	// source and members never rest unless a test says so. posted receives an element when source is woken.
	source  *Member
	members [2]*Member
	// woken counts the wake-ups of members.
	woken         [2]int
	posted        chan struct{}
	inTransaction bool
}

type servedBody struct{ target *Target }

func (b servedBody) ReadTarget() *Target { return b.target }

func (r *epochRig) PostObserve()                     {}
func (r *epochRig) End(context.Context) (any, error) { return 0, nil }
func (r *epochRig) Reached(any) bool                 { return true }
func (r *epochRig) Reloading(string) bool            { return false }
func (r *epochRig) Settled() bool                    { return !r.inTransaction }

func newEpochRig[K comparable](t *testing.T) *epochRig {
	field := &entry.Field{
		Name: "rows", Result: reflect.TypeFor[string](), PartBytes: func([][]byte) int { return 0 },
		Decode: func(pieces [][]byte) (any, error) { return string(pieces[0]), nil },
	}
	source := &graph.Stage{Nodes: []*graph.Node{{Role: graph.Source}}, Parallelism: 1}
	var served []*graph.Stage
	for range 2 {
		target := NewTarget[K]([]*entry.Field{field})
		target.Serve()
		head := &graph.Node{Role: graph.Sink, Served: true, Body: servedBody{target}}
		served = append(served, &graph.Stage{Nodes: []*graph.Node{head}, Parallelism: 1, MaxParallelism: 1, Inputs: []graph.CrossEdge{{From: source}}})
	}
	r := &epochRig{t: t, epochs: NewEpochs(t.Context(), served, false), posted: make(chan struct{}, 1)}
	r.feed = r.epochs.NewFeed(source, 0)
	r.feed.Track(r)
	r.feed.Bind(r)
	r.source = r.epochs.NewMember(source, func() { r.posted <- struct{}{} })
	r.posted <- struct{}{}
	for i, s := range served {
		r.members[i] = r.epochs.NewMember(s, func() { r.woken[i]++ })
		r.writers[i] = r.epochs.NewWriter(s, 0, func() (ordered.Store, error) { return memtree.New(memory.NewPool(0), ""), nil })
		r.check(r.writers[i].Open(field))
	}
	t.Cleanup(func() { // Each Close waits for the snapshots of its own store.
		r.writers[0].Close()
		r.writers[1].Close()
	})
	return r
}

func (r *epochRig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *epochRig) set(value string) {
	for _, w := range r.writers {
		r.check(w.Set(erased.RefTo(new(int)), []byte(value)))
	}
}

// passEpoch waits for an epoch, and passes its end through the source and the first tables.
func (r *epochRig) passEpoch(tables int) {
	<-r.posted
	r.feed.EndEpoch(true)
	r.source.Next()
	for i := range tables {
		r.endEpoch(i)
	}
}

func (r *epochRig) endEpoch(table int) {
	r.t.Helper()
	if !r.members[table].Due() {
		r.t.Fatalf("the epoch is not due in table %d", table)
	}
	r.check(r.writers[table].EndEpoch())
	r.members[table].Next()
}

func (r *epochRig) passCheckpoint(id int64) {
	r.feed.BeginCheckpoint()
	r.feed.Checkpoint(id, true)
	for _, w := range r.writers {
		r.check(w.Checkpoint(id))
	}
}

func (r *epochRig) wantIdle() {
	r.t.Helper()
	time.Sleep(time.Hour) //nolint:forbidigo // The time is that of synctest.
	synctest.Wait()
	if len(r.posted) > 0 {
		r.t.Fatal("an epoch has begun")
	}
}

// want checks the row of each table. "?" stands for a table that is not ready.
func (r *epochRig) want(rows string) {
	r.t.Helper()
	got := ""
	for _, table := range r.epochs.tables {
		row, _, err := Get[string](r.t.Context(), table.target, "rows", 0)
		if errors.Is(err, state.ErrNotReady) {
			row, err = "?", nil
		}
		r.check(err)
		got += row
	}
	if got != rows {
		r.t.Fatalf("the tables show %q, want %q", got, rows)
	}
}

func newLoadedRig(t *testing.T) *epochRig {
	r := newEpochRig[int](t)
	r.set("a")
	r.writers[0].Loaded()
	r.passEpoch(2)
	r.want("a?")
	r.writers[1].Loaded()
	r.passEpoch(2)
	r.want("aa")
	r.wantIdle()
	return r
}

func TestTablesAdvanceTogetherAndOnlyOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoadedRig(t)
		r.set("b")
		r.passEpoch(1)
		r.want("aa")
		r.endEpoch(1)
		r.want("bb")
		r.wantIdle()
		r.writers[1].Close()
		r.want("??")
	})
}

func TestEpochPassesMembersAtRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoadedRig(t)
		r.source.Rest()
		r.members[1].Rest()
		r.woken = [2]int{}
		for _, row := range []string{"b", "c", "d", "e", "f"} {
			r.check(r.writers[0].Set(erased.RefTo(new(int)), []byte(row)))
			r.endEpoch(0)
			r.want(row + "a")
			r.wantIdle()
		}
		r.members[0].Rest()
		r.check(r.epochs.tables[1].awaitEpoch(t.Context()))
		if r.woken != [2]int{5, 0} {
			t.Errorf("the tables were woken %v times, want 5 and 0", r.woken)
		}
	})
}

func TestEpochWaitsForItsElementsAndHoldsBackLaterOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoadedRig(t)
		m := r.members[1]
		m.Rest()
		early := r.source.Send(m)
		r.check(r.writers[0].Set(erased.RefTo(new(int)), []byte("b")))
		r.passEpoch(1)
		late := r.source.Send(m)
		r.want("aa")
		m.Resume()
		if m.Due() || !m.Admits(early) || m.Admits(late) {
			t.Fatal("the member has not resumed within the epoch of its first element")
		}
		m.Received()
		m.Rest() // The later element keeps it within the epoch.
		r.want("aa")
		r.endEpoch(1)
		r.want("ba")
		if !m.Admits(late) {
			t.Error("the later element still waits")
		}
	})
}

func TestNoEpochIsClosedWhileABarrierLeavesTheSources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoadedRig(t)
		r.feed.BeginCheckpoint()
		r.set("b")
		r.wantIdle()
		r.feed.Checkpoint(1, true)
		r.passEpoch(2)
		r.want("bb")
	})
}

func TestNoCutWithinATransactionIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoadedRig(t)
		r.set("b")
		r.inTransaction = true // The epoch has begun already.
		r.passEpoch(2)
		r.passCheckpoint(1)
		r.wantIdle()
		r.want("aa")

		r.set("c")
		r.inTransaction = false
		r.feed.Observe(true)
		if len(r.posted) == 0 {
			t.Fatal("no epoch ends directly after the transaction")
		}
		r.passEpoch(2)
		r.want("cc")
	})
}

func TestOlderEpochDoesNotReplaceACheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoadedRig(t)
		r.set("b")
		r.passEpoch(1)
		r.set("c")
		r.passCheckpoint(1)
		r.want("cc")
		r.endEpoch(1)
		r.want("cc")
	})
}

// The deletion of the empty key has no bytes.
func TestLastChangeOfEachKeyIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newEpochRig[string](t)
		random := rand.New(rand.NewPCG(1, 1))
		want := map[any]any{}
		w := r.writers[0]
		w.Loaded()
		for epoch := range 100 {
			for range 50 {
				key := []string{"", "a", "b"}[random.IntN(3)]
				delete(want, key)
				if random.IntN(2) == 0 {
					r.check(w.Delete(erased.RefTo(&key)))
				} else {
					want[key] = "row"
					r.check(w.Set(erased.RefTo(&key), []byte("row")))
				}
			}
			r.passEpoch(2)
			rows, err := r.epochs.tables[0].target.ScanRange(t.Context(), Range{})
			r.check(err)
			got := map[any]any{}
			for _, row := range rows {
				got[row.Key] = row.Value
			}
			if !maps.Equal(got, want) {
				t.Fatalf("epoch %d shows %q, want %q", epoch, got, want)
			}
		}
	})
}
