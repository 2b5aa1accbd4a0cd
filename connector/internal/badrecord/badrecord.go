// Package badrecord holds the rules by which the connectors choose between the key bad-records.ID.dir
// and their own options for bad records.
//
// A handler or a dead-letter output takes precedence over the key, and the key over an option that only
// skips. A panic is set aside by the key, and otherwise fails the attempt.
package badrecord

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

// ErrSkippedType is wrapped by the error of a codec for a record that the program does not want. Such a record is not
// bad, so a source passes it to SkipType whatever its options are.
var ErrSkippedType = errors.New("the codec has registry.SkipUnknownTypes")

// SkippedType returns the error for the records of a type that the program does not want. The description names that
// type, and is the same for all its records.
func SkippedType(description string) error { return &skippedType{description} }

type skippedType struct{ description string }

func (e *skippedType) Error() string { return e.description + ", and " + ErrSkippedType.Error() }
func (*skippedType) Unwrap() error   { return ErrSkippedType }

// SkipType counts a record whose error wraps that of SkippedType. A healthy job may skip most of a topic, so the log
// names each type once, and the record causes neither the repeated warning about skipped records nor their alert.
func SkipType(c connector.Counter, record string, cause error) {
	ctx := c.Context()
	drops := health.DropsOf(ctx, health.Skipped)
	if e, ok := errors.AsType[*skippedType](cause); ok && drops != nil && health.FirstTime(ctx, e.description) {
		health.Logger(ctx).Warn("the source skips all records of an unknown type; if you need them, add a field, "+
			"or give a field the tag record with that name", "first", record, "cause", e.Error())
	}
	drops.ExpectUnknownType()
	c.Count("unknownTypesSkipped", 1)
	c.Count(connector.SkippedCounter, 1)
}

type panicError struct{ error }

func (e panicError) Unwrap() error { return e.error }

// Recover turns a panic into *err. It must be deferred directly.
func Recover(err *error) {
	if p := recover(); p != nil {
		cause, ok := p.(error)
		if !ok {
			cause = fmt.Errorf("%v", p)
		}
		*err = panicError{fmt.Errorf("panic: %w\n%s", cause, debug.Stack())}
	}
}

// IsPanic reports whether err comes from Recover.
func IsPanic(err error) bool {
	_, ok := errors.AsType[panicError](err)
	return ok
}

// Append is c.Append with Recover.
func Append[T any](c codec.Codec[T], dst []byte, v T) (_ []byte, err error) {
	defer Recover(&err)
	return c.Append(dst, v)
}

func causedByRecord(cause error) bool {
	return !errors.Is(cause, connector.ErrFatal) && !errors.Is(cause, codec.ErrUnavailable)
}

// SetsAside reports whether the key applies to a record. hasHandler is true if the connector has a
// handler or a dead-letter output.
func SetsAside(ctx context.Context, cause error, hasHandler bool) bool {
	return jobcontext.From(ctx).BadRecords.HasDir && causedByRecord(cause) && (!hasHandler || IsPanic(cause))
}

// WithRemedy adds the key to cause, if the key would set the record aside.
func WithRemedy(ctx context.Context, cause error) error {
	if !causedByRecord(cause) {
		return cause
	}
	return jobcontext.From(ctx).BadRecords.WithRemedy(cause, jobcontext.DirSetting)
}

// Divert handles the bad record of a sink, unless the sink's own options decide about the record.
func Divert(ctx context.Context, e *connector.RecordError, hasHandler bool) (handled bool, err error) {
	if !IsPanic(e.Err) && !SetsAside(ctx, e.Err, hasHandler) {
		return false, nil
	}
	return true, connector.SetAside(ctx, connector.BadRecord{Record: e.Record, Key: e.Key, EventTime: e.EventTime, Err: e.Err})
}
