package stream

import (
	"encoding/json"

	"github.com/weirstream/weir/internal/encoding/errorcopy"
)

// AsyncFailure is a record for which the function of an AsyncMap has produced no result.
type AsyncFailure[T any] struct {
	Record T
	// Err is the error of the last attempt, or an error that wraps ErrAsyncTimeout.
	Err error
	// Attempts is the number of calls for the record since the job was last restored.
	Attempts int
}

// asyncFailureJSON is the JSON format of an AsyncFailure.
type asyncFailureJSON[T any] struct {
	Record T
	errorcopy.JSON
	Attempts int
}

// MarshalJSON writes an object with the members Record, Err, Causes and Attempts. Err is the error's
// message or null, and Causes lists the type and the message of each error in its chain. A
// struct that embeds an AsyncFailure inherits this method, so give such a field a name.
func (f AsyncFailure[T]) MarshalJSON() ([]byte, error) {
	cause, err := errorcopy.ToJSON(f.Err)
	if err != nil {
		return nil, err
	}
	return json.Marshal(&asyncFailureJSON[T]{f.Record, cause, f.Attempts})
}

// UnmarshalJSON reads what MarshalJSON writes. Err has the message of the original error, and
// errors.Is matches the errors that the original wrapped, such as ErrAsyncTimeout. errors.As does
// not find their types.
func (f *AsyncFailure[T]) UnmarshalJSON(src []byte) error {
	var stored *asyncFailureJSON[T]
	if err := json.Unmarshal(src, &stored); err != nil || stored == nil {
		return err
	}
	*f = AsyncFailure[T]{stored.Record, stored.Copy(), stored.Attempts}
	return nil
}
