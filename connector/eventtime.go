package connector

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/eventtime/frontier"
)

// CatchUpReporter is a Reader that can confirm that a split has nothing to read.
// Such a split becomes idle, or follows the wall clock, only after its reader has
// confirmed this for the whole timeout. For any other reader the timeout runs
// while the engine polls the reader and gets no record of the split, which cannot
// distinguish a quiet split from one that is waiting for its turn or for a server.
//
// A reader that wraps another reader should forward the method with [CaughtUp].
type CatchUpReporter interface {
	// CaughtUp returns the latest time at which the reader knows that all records
	// then in the split are among those it has emitted. For a remote system this is
	// when the request that showed it was sent. The time is zero while records are
	// fetched or lagging, and while the system cannot be reached. A reader that can
	// check on the spot returns time.Now().
	//
	// The split is "" if the reader has no split; a zero time then means that a
	// split may be on its way. ok is false if the reader cannot answer for this split.
	//
	// CaughtUp is called often, on the stage's goroutine, and must not block.
	CaughtUp(split string) (at time.Time, ok bool)
}

// CaughtUp calls the method of a reader that is a [CatchUpReporter]. For any other
// reader ok is false.
func CaughtUp(reader any, split string) (at time.Time, ok bool) {
	if r, is := reader.(CatchUpReporter); is {
		return r.CaughtUp(split)
	}
	return time.Time{}, false
}

// Discovery lets an enumerator that looks for new splits periodically report each
// round to the engine. Event time then advances only as far as the last finished
// round allows, so that the first records of a new split are not late.
type Discovery struct{ frontier *frontier.Frontier }

// NewDiscovery declares that the enumerator will report its rounds. Call it no
// later than in the enumerator's Start, with the context of the EnumeratorContext.
// It returns nil if the job does not need the reports. A nil *Discovery may be used.
func NewDiscovery(ctx context.Context) *Discovery {
	if f := frontier.FromContext(ctx); f != nil && f.Discovers() {
		return &Discovery{f}
	}
	return nil
}

// Begin starts a round. Call it, from any goroutine, before listing the input. Call
// done when the listing has succeeded and every split found so far has been
// assigned. After a listing that failed or may be incomplete, do not call done.
func (d *Discovery) Begin() (done func()) {
	if d == nil {
		return func() {}
	}
	round := d.frontier.Begin()
	return func() { d.frontier.Done(round) }
}
