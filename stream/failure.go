package stream

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
)

// Failure is a record on which the function of an operator has failed; see FailuresTo.
type Failure[T any] struct {
	Record T
	// Err is the error that the function has returned, or describes its panic and the line.
	Err error
	// ErrText is the message of Err as valid UTF-8. The operator sets it, because JSON writes most errors
	// as {}. To read that JSON, use a struct without Err.
	ErrText string `json:",omitempty"`
}

// errText returns the ErrText of a failure. A MarshalJSON method cannot replace the field, because a
// struct that embeds the failure would inherit the method. A wrapper around Err would break == and type switches.
func errText(err error) string { return strings.ToValidUTF8(fmt.Sprint(err), "?") }

// FailuresTo sends the records on which an operator's own function returns an error or panics to a side
// output, with their event times, and lets the operator continue. T is the type of the operator's
// input; give the option twice for two inputs of different types. Read the failures with SideOutput;
// without a consumer, a failure still fails the attempt.
//
// The option covers the functions of maps, filters and process operators. On a keyed operator it also
// covers the function of KeyBy and a missing event time, and on a source (see FromWith) the timestamp
// function. docs/reference/operators.md has the rules for aggregates, joins and patterns.
//
// Nothing is undone: the records that the function emitted before it failed are passed on, and its
// changes of state and timers stay. Validate a record before you act on it.
//
// The option never diverts these failures: those of the engine, of a later operator, of OnTimer and the other
// hooks, and errors that match connector.ErrFatal. More than 1,000 failures within an hour fail the
// job; see MaxBadRecordsPerHour.
func FailuresTo[T any](tag Tag[Failure[T]]) Option {
	return option(declare.FailureTag{
		Side: declare.Side{Tag: tag.name, Records: erased.Of[Failure[T]]()}, Input: reflect.TypeFor[T](),
		Wrap: func(r stage.BadRecord) erased.Ref {
			return erased.RefTo(&Failure[T]{*r.Value.(*T), r.Err, errText(r.Err)})
		},
	}.Option())
}

// MaxBadRecordsPerHour fails the job, without a restart, if a source, an operator or a sink diverts,
// skips or dead-letters more than n records within an hour. Each process counts separately, from the
// start of the attempt. n must be positive, or -1 for no limit.
//
// The default is 1,000 for an operator with FailuresTo or the key bad-records.ID.dir, and otherwise no
// limit. The key bad-records.ID.max-per-hour takes precedence.
func MaxBadRecordsPerHour(n int64) Option {
	return option{Name: "MaxBadRecordsPerHour", Value: n}
}
