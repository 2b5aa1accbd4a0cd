package stream

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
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
// function. docs/connectors/bad-records.md has the rules for aggregates, joins and patterns.
//
// Nothing is undone: the records that the function emitted before it failed are passed on, and its
// changes of state and timers stay. Validate a record before you act on it.
//
// The option never diverts these failures: those of the engine, of a later operator, of OnTimer and the other
// hooks, and errors that match connector.ErrFatal. More than 1,000 failures within an hour fail the
// job; see MaxBadRecordsPerHour.
func FailuresTo[T any](tag Tag[Failure[T]]) Option {
	t := failureTag{tag.name, reflect.TypeFor[T](), reflect.TypeFor[Failure[T]](), func() stage.FailureOutput { return &failureOutput[T]{} }}
	return option(func(s *settings) { s.failureTags = append(s.failureTags, t) })
}

// MaxBadRecordsPerHour fails the job, without a restart, if a source, an operator or a sink diverts,
// skips or dead-letters more than n records within an hour. Each process counts separately, from the
// start of the attempt. n must be positive, or -1 for no limit.
//
// The default is 1,000 for an operator with FailuresTo or the key bad-records.ID.dir, and otherwise no
// limit. The key bad-records.ID.max-per-hour takes precedence.
func MaxBadRecordsPerHour(n int64) Option {
	return option(func(s *settings) { s.maxBadRecords = &n })
}

// failureTag is the value of FailuresTo.
type failureTag struct {
	name string
	// records is T, and failures is Failure[T].
	records, failures reflect.Type
	newOutput         func() stage.FailureOutput
}

// failureOutput is the stage.FailureOutput of FailuresTo.
type failureOutput[T any] struct{ stage.Emitter[Failure[T]] }

func (*failureOutput[T]) Accepts(value any) bool {
	_, ok := value.(*T)
	return ok
}

func (o *failureOutput[T]) Send(r stage.BadRecord) error {
	o.Emit(Failure[T]{*r.Value.(*T), r.Err, errText(r.Err)}, r.EventTime)
	return o.Flush()
}

// declareFailures checks the options for bad records, and keeps the tags in the job.
func (s *settings) declareFailures(j *Job) {
	if n := s.maxBadRecords; n != nil {
		if s.Failures.MaxPerHour = *n; *n == 0 || *n < -1 {
			j.failf(s.Site, "MaxBadRecordsPerHour(%d): the limit must be positive, or -1 for no limit", *n)
		}
	}
	for i, t := range s.failureTags {
		switch {
		case s.Role == graph.Sink:
			j.failf(s.Site, "FailuresTo does not apply to a sink; use the sink's dead-letter option, or the key bad-records.ID.dir")
		case s.Asynchronous:
			j.failf(s.Site, "FailuresTo does not apply to asynchronous calls; use AsyncFailuresTo")
		case t.name == "" || t.name == stage.SetAsideTag:
			j.failf(s.Site, "FailuresTo: %q cannot be the name of a tag", t.name)
		case !s.receives(t.records):
			j.failf(s.Site, "FailuresTo: the tag %q is for records of the type %v, which this %s does not receive", t.name, t.records, s.Kind)
		case slices.ContainsFunc(s.failureTags[:i], func(o failureTag) bool { return o.name == t.name || o.records == t.records }):
			j.failf(s.Site, "FailuresTo is given twice for the tag %q or the type %v", t.name, t.records)
		}
		if j.failureTags == nil {
			j.failureTags = map[output]failureTag{}
		}
		j.failureTags[output{s.Node, t.name}] = t
	}
}

// receives reports whether the operator's functions are called with records of a type.
func (s *settings) receives(records reflect.Type) bool {
	if source, ok := s.Body.(interface{ recordType() reflect.Type }); ok {
		return source.recordType() == records
	}
	return slices.ContainsFunc(s.Inputs, func(e graph.Edge) bool { return stage.RecordType(e) == records })
}

// output names a side output of a node.
type output struct {
	node *graph.Node
	tag  string
}

// enableFailureOutputs makes the producers of n divert to those outputs of FailuresTo that n consumes.
func (j *Job) enableFailureOutputs(n *graph.Node) {
	for _, e := range n.Inputs {
		if t, ok := j.failureTags[output{e.From, e.Tag}]; ok {
			if e.From.Failures.Outputs == nil {
				e.From.Failures.Outputs = map[string]any{}
			}
			e.From.Failures.Outputs[e.Tag] = t.newOutput
		}
	}
}
