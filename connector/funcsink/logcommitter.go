package funcsink

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/readback"
)

// publishedCounter is the name under which write-ahead sinks count their published records.
const publishedCounter = "recordsPublished"

type publishFunc = func(context.Context, *writeahead.Batch[[]byte]) error

// attemptError is an error that must fail the attempt, because its retries are used up.
type attemptError struct{ error }

func (e attemptError) Unwrap() error { return e.error }

// publish calls the function with each batch in a part of the log.
func (s *WriteAheadSink[T]) publish(ctx context.Context, committer connector.CommitterContext, part *writeahead.Batch[[]byte]) error {
	const remedy = "run the previous version of the job until it has published the log, and suspend it"
	var decoder codec.Codec[T]
	format, err := recordFormat(part.Format)
	if err == nil {
		decoder, err = codec.Resolve(bind(ctx, s.records), format)
	}
	if err == nil {
		err = change.RefuseRenames(decoder)
	}
	if err != nil {
		return connector.Fatal(fmt.Errorf("the sink's codec cannot read the records in the write-ahead log: %w; %s", err, remedy))
	}
	change.LogWarnings(committer.Logger(), decoder)
	var b batch[T]
	decode := func(data []byte, eventTime int64) error {
		record, err := readback.Decode(decoder, data)
		switch {
		case err == nil:
			b.records, b.times = append(b.records, record), append(b.times, eventTime)
			return nil
		case isCodecOutage(ctx, err):
			return fmt.Errorf("decode a record of the write-ahead log: %w", err)
		}
		return &connector.RecordError{EventTime: eventTime, Err: fmt.Errorf("decode it from the write-ahead log: %w; correct the codec, or %s", err, remedy)}
	}
	return part.Encoded(ctx, func(entry []byte, _ int64) (err error) {
		b.reset()
		if b.key, err = scanEntry(entry, decode); err != nil {
			return err
		}
		written, err := s.function.send(ctx, committer, &b)
		if err != nil {
			return attemptError{err}
		}
		committer.Count(publishedCounter, int64(written))
		return nil
	})
}

// logCommitter is the committer of the log. That committer retries without a limit, so logCommitter
// cancels it when the function has used up its retries.
type logCommitter struct {
	connector.Committer[writeahead.Committable]
	// cancel ends the current call of Commit, and failure is the reason.
	cancel  context.CancelFunc
	failure error
}

func newLogCommitter(ctx connector.CommitterContext, records codec.Format, publish publishFunc) (connector.Committer[writeahead.Committable], error) {
	c := &logCommitter{}
	inner, err := newLog(records, func(ctx context.Context, part *writeahead.Batch[[]byte]) error {
		err := publish(ctx, part)
		if failure, ok := errors.AsType[attemptError](err); ok {
			c.failure = failure.error
			c.cancel()
		}
		return err
	}).NewCommitter(logContext{ctx})
	if err != nil {
		return nil, err
	}
	c.Committer = inner
	return c, nil
}

func (c *logCommitter) Commit(ctx context.Context, committables []writeahead.Committable) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.cancel, c.failure = cancel, nil
	err := c.Committer.Commit(ctx, committables)
	if c.failure != nil {
		return c.failure
	}
	return err
}

// logContext drops the log's count of published records, which is a count of entries.
type logContext struct{ connector.CommitterContext }

func (c logContext) Count(name string, n int64) {
	if name != publishedCounter {
		c.CommitterContext.Count(name, n)
	}
}
