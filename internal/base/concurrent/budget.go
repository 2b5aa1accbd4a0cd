package concurrent

import (
	"context"

	"golang.org/x/sync/semaphore"
)

// Budget is a weighted semaphore that also admits a request for more than all its units.
type Budget struct {
	units int
	free  *semaphore.Weighted
}

// NewBudget returns a budget of the given number of units.
func NewBudget(units int) *Budget { return &Budget{units, semaphore.NewWeighted(int64(units))} }

// Do waits until the units are free, or the whole budget if that is less, and holds them while fn runs.
// It returns the error of fn, or of ctx if ctx ends first.
func (b *Budget) Do(ctx context.Context, units int, fn func() error) error {
	held := int64(min(units, b.units))
	if err := b.free.Acquire(ctx, held); err != nil {
		return err
	}
	defer b.free.Release(held)
	return fn()
}
