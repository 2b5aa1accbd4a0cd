package connector

import (
	"fmt"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/dump"
)

// RecordError reports a record that a sink can never write, for example because it cannot be
// encoded or violates a constraint. It matches [ErrFatal] in errors.Is, because a restart would
// produce the same record.
//
// Unless bad-records.log-content is set, the job hides the key, the record and the values that Err
// quotes, in its log and in the text of the error that it returns.
type RecordError struct {
	// Key identifies the record. It is empty if the sink knows no key.
	Key string
	// EventTime is in milliseconds since the epoch, or [NoTimestamp].
	EventTime int64
	// Record is the record, or nil if the sink has only its encoding.
	Record any
	// Err is the cause.
	Err error
}

// NewRecordError returns the error for a record. If key is nil or panics, the error has no key.
func NewRecordError[T any](record T, eventTime int64, key func(T) string, cause error) (e *RecordError) {
	e = &RecordError{EventTime: eventTime, Record: record, Err: cause}
	if key != nil {
		defer func() { _ = recover() }() // What has made the record bad may also break key.
		e.Key = key(record)
	}
	return e
}

// identityBytes is the longest part of a value that identifies a record.
const identityBytes = 80

// Identity describes the record by its key and its event time. A record without a key is described
// by the beginning of its value, including unexported fields and regardless of a String method.
func (e *RecordError) Identity() string {
	eventTime := humanize.EventTime(e.EventTime)
	switch text, isText := e.Record.(string); {
	case e.Key != "":
		return fmt.Sprintf("the record with key %s and event time %s", printable.Excerpt(e.Key), eventTime)
	case isText:
		return fmt.Sprintf("the record %s with event time %s", printable.Excerpt(text), eventTime)
	case e.Record != nil:
		return fmt.Sprintf("the record %q with event time %s", dump.Prefix(e.Record, identityBytes), eventTime)
	}
	return "the record with event time " + eventTime
}

// Error returns the identity of the record and the cause.
func (e *RecordError) Error() string {
	return fmt.Sprintf("cannot write %s: %v", e.Identity(), printable.Cause(e.Err))
}

// Unwrap returns Err.
func (e *RecordError) Unwrap() error { return e.Err }

// Is reports whether target is [ErrFatal].
func (e *RecordError) Is(target error) bool { return target == ErrFatal }

// DeadLetteredCounter is the name of the counter of the records that a sink has written to its
// dead-letter output. The sink also reports these records with [ReportSkipped].
const DeadLetteredCounter = "recordsDeadLettered"
