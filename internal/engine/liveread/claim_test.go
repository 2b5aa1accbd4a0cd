package liveread

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// sizedRig has values whose stored size is rig.value, and a budget with 10,000 free bytes.
type sizedRig struct {
	*rig
	budget
	// garbage is memory that becomes free when it is collected, and copied counts the values that were read.
	garbage, copied int64
}

func newSizedRig(t *testing.T) *sizedRig {
	r := &sizedRig{rig: newRig(t)}
	r.pool, r.collect = 80, func() { r.garbage = 0 }
	r.free = func() (int64, bool) { return 10_000 - r.garbage, true }
	for _, s := range r.subtasks {
		s.Post, s.Peek = nil, func(item Item) (any, error) {
			if err := item.Admit(r.value); err != nil {
				return nil, err
			}
			r.copied++
			return r.value, nil
		}
	}
	return r
}

func (r *sizedRig) read(ctx context.Context, c *Claim, size int) error {
	c.budget, r.value = &r.budget, size
	_, err := r.Current(ctx, c, r.items[:1])
	return err
}

func (r *sizedRig) wantUnused(t *testing.T) {
	t.Helper()
	if r.pooled.Load() != 0 || r.granted != 0 {
		t.Errorf("%d bytes of the pool and %d granted bytes were not returned", r.pooled.Load(), r.granted)
	}
}

func TestOnlyAReadThatCannotFitIsRefused(t *testing.T) {
	r := newSizedRig(t)
	for _, c := range []struct {
		size          int
		extra, copied int64
		want          error
	}{{10, 0, 1, nil}, {4900, 0, 1, nil}, {5100, 0, 0, ErrNoMemory}, {10, 9000, 2, nil}, {10, 11_000, 1, ErrNoMemory}} {
		r.garbage, r.copied = 9000, 0
		claim := Claim{Extra: func(any) int64 { return c.extra }}
		expect.ErrorIs(t, r.read(t.Context(), &claim, c.size), c.want)
		claim.Release()
		if r.copied != c.copied {
			t.Errorf("%+v: the value was copied %d times", c, r.copied)
		}
		r.wantUnused(t)
	}
}

func TestLargeReadsWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSizedRig(t)
		var first, small, impatient, second Claim
		expect.ErrorIs(t, r.read(t.Context(), &first, 2000), nil)
		expect.ErrorIs(t, r.read(t.Context(), &small, 10), nil)
		ctx, cancel := context.WithTimeout(t.Context(), 1)
		defer cancel()
		expect.Error(t, r.read(ctx, &impatient, 2000), "memory that other live reads hold")
		done := make(chan error)
		go func() { done <- r.read(t.Context(), &second, 2000) }()
		synctest.Wait()
		if r.copied != 2 {
			t.Errorf("%d values were copied, want 2", r.copied)
		}
		first.Release()
		expect.ErrorIs(t, <-done, nil)
		small.Release()
		impatient.Release()
		second.Release()
		r.wantUnused(t)
	})
}

func TestCommittedReadGetsTheMemoryOfAllItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSizedRig(t)
		claim, done := Claim{budget: &r.budget}, make(chan error, 1)
		go func() {
			_, err := r.Committed(t.Context(), &claim, r.items)
			done <- err
		}()
		// The first checkpoint gives the size, and the second is aborted.
		for _, id := range []int{1000, 1001, 1002} {
			synctest.Wait()
			r.barrier(id, 0, 1)
			r.Ended(int64(id), id != 1001)
		}
		expect.ErrorIs(t, <-done, nil)
		claim.Release()
		r.wantUnused(t)
	})
}
