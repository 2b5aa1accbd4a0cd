package concurrent

import "context"

// Budget is a semaphore whose callers take several units at once, in the order of their arrival.
type Budget struct {
	// turn admits one caller at a time, because callers that each hold a part could block each other.
	turn, taken chan struct{}
}

// NewBudget returns a budget of a few units. A call takes time in proportion to its units.
func NewBudget(units int) *Budget {
	return &Budget{make(chan struct{}, 1), make(chan struct{}, units)}
}

// Do waits until the units are free, or the whole budget if that is less, and holds them while fn runs.
// It returns the error of fn, or of ctx if ctx ends first.
func (b *Budget) Do(ctx context.Context, units int, fn func() error) error {
	select {
	case b.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	held := 0
	defer func() {
		for range held {
			<-b.taken
		}
	}()
	for held < min(units, cap(b.taken)) && ctx.Err() == nil {
		select {
		case b.taken <- struct{}{}:
			held++
		case <-ctx.Done():
		}
	}
	<-b.turn
	if err := ctx.Err(); err != nil {
		return err
	}
	return fn()
}
