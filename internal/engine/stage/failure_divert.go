package stage

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/entry"
)

// SetAsideTag is the output of every operator for the records that the configuration sets aside. Its
// record type is BadRecord.
const SetAsideTag = "(bad records)"

// FailedCounter counts the records that an operator has sent to an output of stream.FailuresTo.
const FailedCounter = "numRecordsFailed"

// FailureOutput is a side output for the bad records of one type. It passes on each record at once,
// so it needs no flush.
type FailureOutput struct {
	*Emitter
	// accepted is the type of the BadRecord.Value that the output takes, or nil for all types.
	accepted reflect.Type
	wrap     func(BadRecord) erased.Ref
}

// NewFailureOutput returns an output for the bad records whose Value points to a record of a type. wrap
// converts each to a value of the type failures.
func NewFailureOutput(records reflect.Type, failures *erased.Type, wrap func(BadRecord) erased.Ref) *FailureOutput {
	o := &FailureOutput{Emitter: NewEmitter(failures), wrap: wrap}
	o.limit = 1
	if records != nil {
		o.accepted = reflect.PointerTo(records)
	}
	return o
}

func (o *FailureOutput) send(r BadRecord) error {
	o.Emit(o.wrap(r), r.EventTime)
	return o.Err()
}

// FailureOutput returns the output with a tag, or nil if the tag is not for bad records. The host
// connects such an output in place of the operator.
func (c *Context) FailureOutput(tag string) *FailureOutput {
	if o, ok := c.failureOutputs[tag]; ok {
		return o
	}
	var o *FailureOutput
	if create, ok := c.Failures.Outputs[tag].(func() *FailureOutput); ok {
		o = create()
	} else if tag == SetAsideTag && c.Failures.SetAside {
		o = NewFailureOutput(nil, erased.Of[BadRecord](), func(r BadRecord) erased.Ref { return erased.RefTo(&r) })
	} else {
		return nil
	}
	if c.failureOutputs == nil {
		c.failureOutputs = map[string]*FailureOutput{}
	}
	c.failureOutputs[tag] = o
	return o
}

// Diverts reports whether the operator has an output for bad records.
func (c *Context) Diverts() bool { return c.failureOutputs != nil }

// Try calls f, which runs user code for the current record or timer. If the operator diverts and the user
// code fails, Try diverts the record and returns nil. The operator must be able to continue after a panic
// of f. If the user code has recovered a failure of the engine, Try returns that failure, because the
// operator's state may no longer be accessible.
func (c *Context) Try(f func() error) error { return c.try(f, c.Divert) }

func (c *Context) try(f func() error, divert func(BadRecord) error) (err error) {
	outer := c.Current.InTry
	c.Current.InTry = true
	if c.Diverts() {
		err = c.callOrDivert(f, divert)
	} else {
		err = f()
	}
	if err == nil {
		err = c.Aborted()
	}
	// After a failure the flag stays set, so that the error can say whether the record could be set aside.
	c.Current.InTry = outer || err != nil
	return err
}

func (c *Context) callOrDivert(f func() error, divert func(BadRecord) error) error {
	err := callUser(f, false, c.runsForKey())
	if err == nil || !c.CausedByRecord(err) {
		return err
	}
	if r, ok := c.current(err); ok {
		return divert(r)
	}
	return err
}

// TryStored is Try for a record that need not be in the current batch.
func (c *Context) TryStored(s Stored, f func() error) error { return c.TryGroup(s, f, c.Divert) }

// TryPair is TryStored with the fields of a Stored as arguments. The compiler keeps those in registers, whereas the
// processor stalls when it copies a struct that has just been filled.
func (c *Context) TryPair(value, partner any, eventTime int64, f func() error) error {
	return c.tryStored(value, partner, eventTime, f, c.Divert)
}

// TryGroup is TryStored for a function of several records. divert must call Divert for each of them.
func (c *Context) TryGroup(s Stored, f func() error, divert func(BadRecord) error) error {
	return c.tryStored(s.Value, s.Partner, s.EventTime, f, divert)
}

func (c *Context) tryStored(value, partner any, eventTime int64, f func() error, divert func(BadRecord) error) error {
	s := &c.Current.Stored
	outerValue, outerPartner, outerTime := s.Value, s.Partner, s.EventTime
	s.Value, s.Partner, s.EventTime = value, partner, eventTime
	err := c.try(f, divert)
	if err == nil {
		s.Value, s.Partner, s.EventTime = outerValue, outerPartner, outerTime
	}
	return err
}

// CausedByRecord reports whether an error of user code can be the fault of the record. It is false for
// the failures of the engine that user code passes on.
func (c *Context) CausedByRecord(err error) bool {
	// While the task fails or is canceled, user code also fails on good records.
	canceled := c.Context != nil && c.Context.Err() != nil
	ending := c.Aborted() != nil || canceled
	return !ending && causedByRecord(err)
}

func causedByRecord(err error) bool {
	return !errors.Is(err, connector.ErrFatal) && !errors.Is(err, entry.ErrDecode) && !errors.Is(err, codec.ErrUnavailable)
}

// Divert sends a record to the operator's side output for its type, or else sets it aside. It returns
// r.Err if the operator has neither output. The caller must fail with any error. Divert runs on the
// stage's goroutine, after Open and not between PrepareSnapshot and the end of Snapshot.
func (c *Context) Divert(r BadRecord) error {
	for tag, o := range c.failureOutputs {
		if tag != SetAsideTag && o.accepted == reflect.TypeOf(r.Value) {
			return c.divertTo(tag, r)
		}
	}
	return c.divertTo(SetAsideTag, r)
}

func (c *Context) divertTo(tag string, r BadRecord) error {
	out := c.failureOutputs[tag]
	if out == nil {
		return r.Err
	}
	if err := c.countBadRecord(); err != nil {
		return fmt.Errorf("%w; the last cause: %w", err, redact.AboutRecord(r.Err))
	}
	r.Operator = c.Operator
	if tag == SetAsideTag {
		c.reportSetAside(r)
	} else {
		c.Metrics.Counter(FailedCounter).Add(1)
		c.Tally(health.FailedToSideOutput).Add(1, nil)
	}
	return out.send(r)
}

// reportSetAside counts and logs a record as a sink does for a dead letter.
func (c *Context) reportSetAside(r BadRecord) {
	c.Tally(health.SetAside).Add(1, func() (string, string) { return describeSetAside(c.Context, r, &c.Failures) })
	c.Metrics.Counter(connector.SkippedCounter).Add(1)
}

// describeSetAside is the Example for a record that is set aside.
func describeSetAside(ctx context.Context, r BadRecord, f *graph.Failures) (record, cause string) {
	record = r.identity()
	if r.Key != "" {
		record += " and key " + printable.Excerpt(r.Key)
	}
	if f.LogContent && !r.timer {
		record += ": " + r.content()
	}
	cause, _, _ = strings.Cut(r.Err.Error(), "\n")
	return health.Message(ctx, record), fmt.Sprintf("%s; the record is set aside in bad-records.%s.dir", health.Message(ctx, cause), r.Operator)
}
