// Package splitreader builds a [connector.Reader] on top of a blocking client, like Flink's
// SourceReaderBase.
//
// You implement a [SplitReader], which fetches batches on its own goroutine, called the fetcher.
// [New] wraps one SplitReader in a [Reader]; [NewWith] opens as many as a [Model] requires. The
// Reader receives whole batches through a bounded queue, and handles split positions, pausing, the
// end of the input and shutdown. Use [StatefulReader] if a split needs more state than a position.
// To receive the enumerator's events, embed the Reader in a struct that has its own HandleEvent.
package splitreader

import (
	"bytes"
	"context"
	"time"

	"github.com/weirstream/weir/connector"
)

// Split is a split that knows its position.
type Split[S any] interface {
	connector.Split
	// At returns a copy of the split that has been read up to position. position is the End, or one
	// of the Ends, of a batch of this split, and epoch is that batch's Epoch.
	At(position, epoch int64) S
}

// SplitReader fetches the records of splits. All its methods are called on the fetcher's goroutine.
// A panic in any of them fails the reader.
type SplitReader[T any, S connector.Split] interface {
	// Fetch waits for records of one split and adds them to into, which is empty. It may return
	// without records. Fetch is called only while there are unfinished splits.
	//
	// The reader cancels ctx when splits are added, paused or resumed, and when it closes. Fetch must
	// then return early, with ctx.Err() or nil; the records that it has appended are still emitted.
	// Any error that does not wrap context.Canceled fails the reader, so replace a client's own
	// error for a canceled call with ctx.Err().
	Fetch(ctx context.Context, into *Batch[T]) error
	// HandleSplits adds splits. It must not block.
	HandleSplits(added []S) error
	// Close releases all resources. It is called once, even after an error.
	Close() error
}

// Pauser is an optional interface of a [SplitReader] that can stop fetching individual splits.
// Without it, a running split would have to wait for a paused split of the same fetcher, so the
// splits of a fetcher can only be paused together. In either case, Fetch is not called while all
// splits of a fetcher are paused.
type Pauser interface {
	// PauseSplits pauses and resumes the fetching of splits by id. The ids may include finished
	// splits. It must not block.
	PauseSplits(pause, resume []string)
}

// CatchUpReporter is a SplitReader that can confirm that a split has nothing to
// read. It makes the reader a connector.CatchUpReporter, whose documentation has the
// meaning of the time.
type CatchUpReporter[S connector.Split] interface {
	// CaughtUp returns the latest time at which the split is known to have had no
	// record after the given position, or the zero time. The position is that of
	// the emitted records, so batches that are fetched and wait count as lag.
	//
	// Unlike the other methods, CaughtUp is called on the reader's goroutine,
	// concurrently with Fetch, and possibly before HandleSplits. It must not block.
	CaughtUp(split S) time.Time
}

// Batch holds the result of one fetch from one split.
type Batch[T any] struct {
	// Split is the split's id, or "" if the fetch returned nothing.
	Split string
	// Vals and Times are the records and their source timestamps in
	// milliseconds (connector.NoTimestamp for none), of equal length, possibly
	// empty.
	Vals  []T
	Times []int64
	// Ends holds the split's position after each record in Vals. The reader may emit a batch over
	// several polls, but never separates records with equal positions. If Ends is empty, the batch
	// is emitted as a whole.
	Ends []int64
	// End is the split's position after the batch. Append updates it. A batch without records and
	// without input that is set aside keeps the old position if End and Epoch are both 0. To move a
	// split back to position 0 with such a batch, set an Epoch other than 0. The job warns once if a
	// batch with neither follows one with another position, because it cannot tell which was meant.
	End int64
	// Epoch is a second component of the positions, for splits that need it, such as Kafka's leader
	// epoch.
	Epoch int64
	// Finished is true if this is the last batch of the split.
	Finished bool
	// Position names a record in errors, such as "offset 17", from its entry in Ends and the Epoch. It
	// runs on the reader's goroutine. If it is nil, the name is "the position before END".
	Position func(end, epoch int64) string

	emitted int
	bad     []badRecord
}

// badRecord is undecodable input that precedes Vals[before].
type badRecord struct {
	connector.BadRecord
	before int
}

// SetAside adds undecodable input that follows the records appended so far. The [Reader] sets r.Split
// and passes r to [connector.SetAside] in the poll that moves past it, and fails if that fails. End and
// the positions of later records must be after the input, and those of earlier records must not.
// SetAside copies r.Data.
//
// A [StatefulReader] refuses such a batch; call connector.SetAside in Hooks.Emit instead.
func (b *Batch[T]) SetAside(r connector.BadRecord) {
	r.Data = bytes.Clone(r.Data)
	b.bad = append(b.bad, badRecord{r, len(b.Vals)})
}

// Append adds a record with its source timestamp in milliseconds and the split's position after the
// record.
func (b *Batch[T]) Append(v T, millis, end int64) {
	b.Vals = append(b.Vals, v)
	b.Times = append(b.Times, millis)
	b.Ends = append(b.Ends, end)
	b.End = end
}

type options struct {
	capacity     int
	closeTimeout time.Duration
	onFinished   func(id string)
}

// Option configures a [Reader] or a [StatefulReader].
type Option func(*options)

// OnFinished sets a function that is called when the last record of a split has been emitted. It
// runs within that Poll, on the reader's goroutine. A source that assigns one split at a time can
// request the next split there.
func OnFinished(f func(id string)) Option {
	return func(o *options) { o.onFinished = f }
}

// Capacity sets how many fetched batches may wait to be emitted, across all fetchers. The default
// is 2, and the minimum is 1.
func Capacity(batches int) Option {
	return func(o *options) { o.capacity = max(1, batches) }
}

// CloseTimeout sets how long Close waits for fetches to return before it fails. The default is 30
// s.
func CloseTimeout(d time.Duration) Option {
	return func(o *options) { o.closeTimeout = d }
}
