package state

import (
	"errors"
)

var (
	// ErrNotReady is wrapped by the error of a live read, such as runner.Value or table.View.Get, while
	// the job is starting, restoring, loading or standing by, and after it has ended. The key may exist.
	ErrNotReady = errors.New("the state is not ready")
	// ErrTooManyReads is wrapped by the error of a live read if 1,024 reads are already waiting: current
	// reads of keyed state for the key's subtask, or committed reads for the operator.
	ErrTooManyReads = errors.New("too many reads are waiting")
)

var (
	errNoReduce         = errors.New("the reduce function is nil")
	errNoAggregator     = errors.New("the aggregator is nil")
	errAccumulatorCodec = errors.New("the aggregator defines how its accumulator is stored; remove the codec option")
)
