package connector

import (
	"context"
	"errors"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/jobcontext"
)

// BadRecord is input that a source can never decode, or a record that a sink can never write.
type BadRecord struct {
	// Record is the record, or nil if only its encoding is known.
	Record any
	// Data is the encoding, or nil.
	Data []byte
	// Key, Split and Position identify the record. Each is empty if it is not known.
	Key, Split, Position string
	// EventTime is in milliseconds since the epoch, or [NoTimestamp].
	EventTime int64
	// Err is the cause. It must not be nil.
	Err error
}

// SetAside writes a bad record to the directory of the key bad-records.ID.dir, counts it and logs a
// warning. If the result is nil, the caller continues without the record. Otherwise the caller must
// fail with the result. Without the key, the result wraps r.Err and names the record and the key. A
// cause that matches [ErrFatal] or [codec.ErrUnavailable] is returned and never set aside.
//
// ctx must derive from a context that the engine has passed to the connector; with any other context,
// SetAside returns r.Err. SetAside does not retain r. Call it on the goroutine of one of these methods:
//
//   - Reader.Poll, in the poll that moves the split's position past the record.
//   - Writer.Write, Writer.Flush or Finisher.Finish.
//   - Committer.Commit, before the commit that leaves out the record.
//
// With exactly-once checkpoints, a reader or a writer sets a record aside exactly once. A committer
// does so at least once, because a commit may be repeated.
func SetAside(ctx context.Context, r BadRecord) error {
	if r.Err == nil {
		return Fatal(errors.New("connector.SetAside needs the cause in BadRecord.Err"))
	}
	if ctx.Err() != nil || errors.Is(r.Err, ErrFatal) || errors.Is(r.Err, codec.ErrUnavailable) {
		return r.Err
	}
	return jobcontext.From(ctx).BadRecords.SetAside(ctx, jobcontext.BadRecord(r))
}
