package liveread

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
)

// rig has two subtasks and an item of each. All items have the same value, and a negative value panics.
type rig struct {
	Router
	items  []Item
	value  int
	posted []func()
	fail   context.CancelFunc
}

func newRig(t *testing.T) *rig {
	ctx, cancel := context.WithCancel(t.Context())
	r := &rig{fail: cancel}
	for i := range 2 {
		err := r.Attach(&Subtask{
			Context: ctx, Index: i, Parallelism: 2, MaxParallelism: 2, Checkpoints: true, Loaded: func() bool { return true },
			Post: func(f func()) { r.posted = append(r.posted, f) },
			Peek: func(Item) (any, error) { return len(make([]byte, r.value)), nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		hash := uint32(0)
		for keygroup.Group(hash, 2) != i {
			hash += 0x9e3779b9
		}
		r.items = append(r.items, Item{Hash: hash})
	}
	return r
}

func (r *rig) startCommitted(t *testing.T) <-chan answer {
	done := make(chan answer, 1)
	go func() {
		values, err := r.Committed(t.Context(), new(Claim), r.items)
		done <- answer{values: values, err: err}
	}()
	synctest.Wait()
	return done
}

func (r *rig) barrier(id int, subtasks ...int) {
	r.value = id
	for _, i := range subtasks {
		r.Barrier(r.subtasks[i], int64(id))
	}
}

func TestCommittedValuesComeFromOneCompletedCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.barrier(1, 0)
		done := r.startCommitted(t)
		r.barrier(1, 1)
		r.Ended(1, true)
		r.barrier(2, 0, 1)
		r.Ended(2, false)
		r.barrier(3, 0, 1)
		r.barrier(4, 0)
		r.Ended(3, true)
		if a := <-done; a.err != nil || !slices.Equal(a.values, []any{3, 3}) {
			t.Errorf("got %v, want the values of checkpoint 3", a)
		}

		done = r.startCommitted(t)
		r.barrier(5, 0, 1)
		r.fail()
		expect.ErrorIs(t, (<-done).err, state.ErrNotReady)
	})
}

func TestWaitingReadsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		abandoned, cancel := context.WithCancel(t.Context())
		cancel()
		wantCurrent := func(want error) {
			_, err := r.Current(abandoned, new(Claim), r.items[:1])
			expect.ErrorIs(t, err, want)
		}
		for range maxWaiting {
			r.startCommitted(t)
			wantCurrent(context.Canceled)
		}
		expect.ErrorIs(t, (<-r.startCommitted(t)).err, state.ErrTooManyReads)
		wantCurrent(state.ErrTooManyReads)
		r.posted[0]()
		wantCurrent(context.Canceled)
	})
}

func TestPanicFailsOnlyTheRead(t *testing.T) {
	r := newRig(t)
	r.value, r.subtasks[0].Post = -1, nil
	_, err := r.Current(t.Context(), new(Claim), r.items[:1])
	expect.Error(t, err, "panicked")
}
