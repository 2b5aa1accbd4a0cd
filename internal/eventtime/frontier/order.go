package frontier

import (
	"context"
	"reflect"
)

// Order lets an enumerator assign its splits in the order of event time, and hold event time at the earliest split
// that it has not assigned. Use it on the enumerator's goroutine.
type Order struct {
	frontier *Frontier
	// First returns a watermark that precedes all records of a split, from the split's first records and their source
	// timestamps. records points to a slice. The result is math.MinInt64 if the records tell nothing. Any goroutine may call First.
	// It is nil if the job does not wait for the source's watermarks, so that they are not worth opening a split.
	First func(records any, times []int64) int64
	// Records is the type of the records that First takes.
	Records reflect.Type
	// Strategy names the watermark strategy. Stored results of First are invalid under another name.
	Strategy string
}

type orderKey struct{}

// WithOrder extends the context of an enumerator whose source makes watermarks.
func WithOrder(ctx context.Context, o Order) context.Context {
	o.frontier = FromContext(ctx)
	return context.WithValue(ctx, orderKey{}, &o)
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

// Folder describes a watched folder, for the status of a job whose event time the folder holds.
type Folder struct {
	Name string
	// GrowingFile is the earliest file that the source cannot read yet, or empty.
	GrowingFile string
}

// Describe sets Progress.Folder.
func (o *Order) Describe(folder Folder) {
	f := o.frontier
	f.mu.Lock()
	defer f.mu.Unlock()
	f.folder = folder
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
