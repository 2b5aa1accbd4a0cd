package frontier

import "context"

// Order lets an enumerator assign its splits in the order of event time, and hold event time at the earliest split
// that it has not assigned. Use it on the enumerator's goroutine.
type Order struct {
	frontier *Frontier
	// First returns a watermark that precedes all records of a split, from the split's first records and their source
	// timestamps. records points to a slice. The result is math.MinInt64 if the records tell nothing. Any goroutine may call First.
	First func(records any, times []int64) int64
}

type orderKey struct{}

// WithOrder extends the context of an enumerator whose source makes watermarks. first is Order.First.
func WithOrder(ctx context.Context, first func(records any, times []int64) int64) context.Context {
	return context.WithValue(ctx, orderKey{}, &Order{FromContext(ctx), first})
}

// OrderOf returns the Order of an enumerator's context, or nil.
func OrderOf(ctx context.Context) *Order {
	o, _ := ctx.Value(orderKey{}).(*Order)
	return o
}

// Hold keeps event time at or below a watermark, until the next call. math.MaxInt64 ends the hold. If complete is true,
// no undiscovered split is behind the watermark, so event time need not wait for further discoveries to reach it.
func (o *Order) Hold(watermark int64, complete bool) {
	f := o.frontier
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hold, f.holdComplete = watermark, complete && watermark < unlimited
	f.update()
}

// Assign calls assign, which must send only splits whose records all follow first. Event time can then advance to first
// while the splits are on their way or being opened. Otherwise it would hardly move: among 16 readers of small files,
// one is nearly always opening a file.
func (o *Order) Assign(first int64, assign func() error) error {
	o.frontier.setSending(first)
	defer o.frontier.setSending(none)
	return assign()
}

func (f *Frontier) setSending(first int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sending = first
}

// Sending returns the first watermark of the splits that the enumerator is sending, or nil if it is unknown.
func (f *Frontier) Sending() *int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.sending == none {
		return nil
	}
	return new(f.sending)
}
