package stage

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/dump"
)

// BadRecord is what is known of a record on which an operator has failed.
type BadRecord struct {
	Operator string
	// Value points to the record, and is valid only during the call that passes the BadRecord. It is
	// nil if only Data is known.
	Value any
	// Data is the encoding of a record that a connector cannot decode or write.
	Data []byte
	// Partner points to the record of the other stream if a join has failed, and is otherwise nil.
	Partner any
	// Key, Split and Position are empty if they are not known.
	Key, Split, Position string
	// EventTime is in milliseconds since the epoch, or connector.NoTimestamp.
	EventTime int64
	Err       error
	// timer is true for a timer, which has only a Key and a Position.
	timer bool
}

// identity describes the record without its key and its content.
func (r *BadRecord) identity() string {
	if r.timer {
		return r.Position
	}
	text := "the record without event time"
	if r.EventTime != connector.NoTimestamp {
		text = "the record with event time " + humanize.EventTime(r.EventTime)
	}
	if r.Split != "" {
		text += fmt.Sprintf(" in split %q", r.Split)
	}
	if r.Position != "" {
		text += " at " + printable.Line(r.Position)
	}
	return text
}

// contentBytes bounds the rendering of a record.
const contentBytes = 1024

// content renders the beginning of the record on one line.
func (r *BadRecord) content() string {
	render := func(p any) string { return dump.Prefix(reflect.ValueOf(p).Elem().Interface(), contentBytes) }
	switch {
	case r.timer:
		return ""
	case r.Value == nil:
		return fmt.Sprintf("%q", r.Data[:min(len(r.Data), contentBytes)])
	case r.Partner == nil:
		return printable.Line(render(r.Value))
	}
	return printable.Line(render(r.Value) + " joined with " + render(r.Partner))
}

// RecordError is the failure of an operator on one record.
type RecordError struct {
	// Content is a bounded rendering of the record. It is data of the user, so the message includes it
	// only with graph.Failures.LogContent.
	Content string
	err     error
	// note ends the first line of the message, so that it precedes a stack trace.
	note string
}

// newRecordError returns the error for r. divertible is true if the configuration could set r aside.
func newRecordError(r BadRecord, f *graph.Failures, divertible bool) *RecordError {
	e := &RecordError{Content: r.content(), err: r.Err, note: "; it failed on " + r.identity()}
	if f.LogContent && !r.timer {
		e.note += ": " + e.Content
	}
	if divertible && !f.SetAside {
		e.note += "; " + SetAsideRemedy(r.Operator)
	}
	return e
}

// SetAsideRemedy names the configuration key that sets aside the bad records of an operator.
func SetAsideRemedy(operator string) string {
	return fmt.Sprintf("if the same record fails again, set such records aside with -D bad-records.%s.dir=DIRECTORY", operator)
}

func (e *RecordError) Error() string {
	first, rest, more := strings.Cut(e.err.Error(), "\n")
	if more {
		rest = "\n" + rest
	}
	return first + e.note + rest
}

func (e *RecordError) Unwrap() error { return e.err }

// NoRecord is the value of Current.Index between records.
const NoRecord = -1

// Current is what an operator is working on, so that a failure can name it. An error or a panic
// leaves it unchanged.
type Current struct {
	// Batch is the batch that the operator has received, and nil between batches. A source sets it
	// itself, and so does an operator that divides a batch.
	Batch *Rows
	// Index is the record of Batch, or NoRecord. The record loop of the operator stores it.
	Index int
	// Timer is the time of the timer that fires, if InTimer is true.
	Timer   int64
	InTimer bool
	// InTry is true during Context.Try. A keyed operator that omits Try while it does not divert sets
	// InTry itself.
	InTry bool
	// Stored takes precedence over Batch if its Value is not nil.
	Stored Stored
}

// Stored is a record that need not be in the current batch. Its fields are those of BadRecord.
type Stored struct {
	Value, Partner any
	EventTime      int64
}

func (b *Rows) describe(i int) BadRecord {
	r := BadRecord{Value: b.Layout.Records.Pointer(b.Val(i)), EventTime: b.Times[i]}
	if b.Origin != nil {
		r.Split, r.Position = b.Origin.Locate(i)
	}
	return r
}

// current describes the record or timer on which the operator has failed with err, if there is one.
func (c *Context) current(err error) (r BadRecord, ok bool) {
	switch cur := &c.Current; {
	case cur.Stored.Value != nil:
		r = BadRecord{Value: cur.Stored.Value, Partner: cur.Stored.Partner, EventTime: cur.Stored.EventTime}
		// A nil pointer in an interface is not nil, and content would dereference it.
		if r.Partner != nil && reflect.ValueOf(r.Partner).IsNil() {
			r.Partner = nil
		}
	case cur.InTimer:
		r = BadRecord{timer: true, Position: "the timer for " + humanize.EventTime(cur.Timer), EventTime: connector.NoTimestamp}
	case cur.Batch != nil && cur.Index != NoRecord:
		r = cur.Batch.describe(cur.Index)
	default:
		return r, false
	}
	r.Operator = c.Operator
	r.Err = err
	if c.runsForKey() {
		r.Key = c.running.Key()
	}
	return r, true
}

func (c *Context) runsForKey() (forKey bool) {
	if c.running != nil {
		_, forKey = c.running.Running()
	}
	return forKey
}

// WithRecord adds the current record or timer to an error of the operator, if there is one.
func (c *Context) WithRecord(err error) error { return c.withRecord(err, c.CausedByRecord(err)) }

func (c *Context) withRecord(err error, byRecord bool) error {
	r, ok := c.current(err)
	if !ok {
		return err
	}
	divertible := byRecord && c.couldDivert(r)
	e := newRecordError(r, &c.Failures, divertible)
	if byRecord && !divertible {
		e.note += "; this failure cannot be set aside, so if it repeats, correct the job and start it again"
	}
	return e
}

// couldDivert reports whether the operator could have diverted r, on which it has failed, if it had an output for that.
func (c *Context) couldDivert(r BadRecord) bool {
	// An operator without keys can divert each failure of its function.
	if !c.runsForKey() {
		return true
	}
	// A keyed operator can go on only after a failure within Try, or one that its screen finds before any state changes.
	inTry := c.Current.InTry || c.Current.Stored.Value != nil
	return inTry || c.failsScreen(r)
}

// Describe returns the error for a record that is not the current record. divertible is false if the
// operator cannot divert such a failure.
func (c *Context) Describe(r BadRecord, divertible bool) error {
	r.Operator = c.Operator
	return newRecordError(r, &c.Failures, divertible && c.CausedByRecord(r.Err))
}
