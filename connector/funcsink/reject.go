package funcsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/jobcontext"
)

// Reject returns the error with which the function reports that a record can never be written.
// index is the record's position in the batch as the function has received it. To reject several
// records, combine the errors with [errors.Join]. Other errors of the same call are ignored.
//
// The sink assumes that a call that rejects a record has written none of its batch:
//
//   - By default, the job ends with a [*connector.RecordError] for the first rejected record. The
//     next start passes all records of the batch again.
//   - With [DeadLetter], the rejected records go to the dead-letter function. The sink then calls the
//     function with the remaining records, as a new batch with another [IdempotencyKey] and its own
//     retries.
//   - Without DeadLetter, the key bad-records.ID.dir has the same effect; see [connector.SetAside].
//
// If the call has written some records, they are therefore written twice. With [WriteAhead], the new
// key depends only on the old key and on the remaining records. The output stays exact if the
// function rejects the same records whenever it receives the batch.
func Reject(index int, cause error) error {
	if cause == nil {
		cause = errors.New("the sink's function has rejected it")
	}
	return &rejection{index, cause}
}

type rejection struct {
	index int
	cause error
}

func (r *rejection) Error() string { return fmt.Sprintf("record %d is rejected: %v", r.index, r.cause) }
func (r *rejection) Unwrap() error { return r.cause }

// rejectionsIn returns the rejections in err, ordered by index and with one for each index.
func rejectionsIn(err error) []*rejection {
	found := appendRejections(nil, err)
	slices.SortStableFunc(found, func(a, b *rejection) int { return cmp.Compare(a.index, b.index) })
	return slices.CompactFunc(found, func(a, b *rejection) bool { return a.index == b.index })
}

func appendRejections(found []*rejection, err error) []*rejection {
	switch e := err.(type) { //nolint:errorlint // errors.As would stop at the first rejection.
	case *rejection:
		return append(found, e)
	case interface{ Unwrap() error }:
		return appendRejections(found, e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			found = appendRejections(found, inner)
		}
	}
	return found
}

// counter counts records in the metrics of a writer or a committer.
type counter interface{ Count(name string, n int64) }

// skipReporter is a connector.Counter with the context of a call.
type skipReporter struct {
	counter
	ctx context.Context
}

func (r skipReporter) Context() context.Context { return r.ctx }

// divert passes a bad record to the dead-letter function or sets it aside. It returns an error if the
// sink can do neither.
func (c *config) divert(ctx context.Context, counters counter, e *connector.RecordError) error {
	if handled, err := badrecord.Divert(ctx, e, c.deadLetter != nil); handled {
		return err
	}
	if c.deadLetter == nil {
		e.Err = badrecord.WithRemedy(ctx, fmt.Errorf("%w; correct the cause, or set funcsink.DeadLetter", e.Err))
		return e
	}
	if err := jobcontext.From(ctx).BadRecords.CheckLimit(1); err != nil {
		return fmt.Errorf("%w; the last cause: %w", err, redact.AboutRecord(e.Err))
	}
	identity, cause := e.Identity(), e.Err
	if err := c.deadLetter(ctx, e); err != nil {
		return fmt.Errorf("pass %s to the dead-letter function: %w", identity, redact.AboutRecord(err))
	}
	connector.ReportSkipped(skipReporter{counters, ctx}, 1, identity, cause)
	counters.Count(connector.DeadLetteredCounter, 1)
	return nil
}
