package funcsink

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/retry"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/jobcontext"
)

// function is the user's function with its options.
type function[T any] struct {
	config
	write     func(context.Context, []T) error
	recordKey func(T) string
}

func newFunction[T any](write func(context.Context, []T) error, opts []Option) function[T] {
	f := function[T]{config: newConfig(opts), write: write}
	f.require(write != nil, "the function of a funcsink sink is nil")
	return f
}

// batch holds the records of one call and their event times.
type batch[T any] struct {
	key     batchKey
	records []T
	times   []int64
}

// reset empties the batch and keeps its memory.
func (b *batch[T]) reset() {
	clear(b.records)
	b.records, b.times = b.records[:0], b.times[:0]
}

// send writes a batch and returns the number of records that were not rejected.
func (f *function[T]) send(ctx context.Context, counters counter, b *batch[T]) (int, error) {
	write := func(ctx context.Context, positions []int) error {
		records := make([]T, len(positions))
		for i, p := range positions {
			records[i] = b.records[p]
		}
		return f.write(ctx, records)
	}
	reject := func(position int, cause error) error {
		if f.deadLetter == nil && jobcontext.From(ctx).BadRecords.HasDir {
			cause = errors.New(cause.Error()) // Reject blames the record, even with a fatal cause.
		}
		return f.divert(ctx, counters, connector.NewRecordError(b.records[position], b.times[position], f.recordKey, cause))
	}
	return f.deliver(ctx, b.key, len(b.records), write, reject)
}

// deliver calls write with the positions of a batch's records until each record is written or has
// been passed to reject. It returns the number of written records.
func (c *config) deliver(ctx context.Context, key batchKey, size int, write func(context.Context, []int) error, reject func(int, error) error) (int, error) {
	positions := make([]int, size)
	for i := range positions {
		positions[i] = i
	}
	for callKey := key; len(positions) > 0; callKey = key.subset(positions) {
		rejected, err := c.retry(ctx, callKey, len(positions), func(ctx context.Context) error { return write(ctx, positions) })
		if err != nil {
			return 0, err
		}
		if len(rejected) == 0 {
			break
		}
		remaining := positions[:0]
		for i, p := range positions {
			if len(rejected) == 0 || rejected[0].index != i {
				remaining = append(remaining, p)
				continue
			}
			if err := reject(p, rejected[0].cause); err != nil {
				return 0, err
			}
			rejected = rejected[1:]
		}
		positions = remaining
	}
	return len(positions), nil
}

// retry calls write until it succeeds, rejects records or fails permanently.
func (c *config) retry(ctx context.Context, key batchKey, size int, write func(context.Context) error) ([]*rejection, error) {
	var rejected []*rejection
	calls := 0
	loop := retry.Loop{Operation: "writing a batch with the sink's function", First: c.firstPause, Limit: c.maxPause}
	err := loop.Do(ctx, func(*connector.Retry) (bool, error) {
		calls++
		err := redact.AboutRecord(c.call(ctx, key, write))
		// The end of the attempt may be the cause of a rejection, which then says nothing about the record.
		if err == nil || ctx.Err() != nil {
			return false, err
		}
		rejected = rejectionsIn(err)
		switch {
		case len(rejected) > 0:
			return true, checkIndexes(rejected, size)
		case errors.Is(err, connector.ErrFatal):
			return true, fmt.Errorf("write a batch of %s: %w", humanize.Count(int64(size), "record"), err)
		case calls-1 == c.retries:
			return true, fmt.Errorf("write a batch of %s: %w; the function has failed %s, so check the destination or raise funcsink.Retries",
				humanize.Count(int64(size), "record"), err, humanize.Count(int64(calls), "time"))
		}
		return false, err
	})
	return rejected, err
}

// call calls write once, with the key and the timeout in its context.
func (c *config) call(ctx context.Context, key batchKey, write func(context.Context) error) error {
	ctx = context.WithValue(ctx, keyInContext{}, key)
	if c.timeout == 0 {
		return write(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	err := write(ctx)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("the call has exceeded funcsink.Timeout of %v: %w", c.timeout, err)
	}
	return err
}

func checkIndexes(rejected []*rejection, size int) error {
	for _, r := range rejected {
		if r.index < 0 || r.index >= size {
			return connector.Fatal(fmt.Errorf("the sink's function has passed the index %d to funcsink.Reject, but the indexes of its batch are 0 to %d: %w", r.index, size-1, r.cause))
		}
	}
	return nil
}
