package state

import (
	"errors"

	"github.com/weirstream/weir/internal/state/cell"
)

// ErrNoKey is returned by a handle of keyed state that is used while there is no current key: in a
// constructor, in Open, in Close, or on another goroutine.
var ErrNoKey = cell.ErrNoKey

// ErrNil is returned for an attempt to store a nil pointer or a nil interface in state.
var ErrNil = cell.ErrNil

// ErrNoGroup is wrapped by the error of an access to the raw state of a key group that the subtask
// does not own.
var ErrNoGroup = cell.ErrNoGroup

// ErrIncompatible is wrapped by the errors that reject a snapshot because its states do not match
// the states that the operator declares.
var ErrIncompatible = cell.ErrIncompatible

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
