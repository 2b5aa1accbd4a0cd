package endpoint

import (
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/window"
)

// polledOrigin is the stage.Origin of the records that a source passes on.
type polledOrigin struct {
	// output is the connector.Output of the last poll.
	output output
	// passed is the number of records of the poll that earlier batches have held.
	passed int
	// kept holds the index in output of each record that was not diverted. It is empty if the source
	// does not divert.
	kept []int
}

func (p *polledOrigin) Locate(i int) (split, position string) {
	i += p.passed
	if len(p.kept) > 0 {
		i = p.kept[i]
	}
	return p.output.SplitID(), p.output.Position(i)
}

// assignTimes gives the polled records their event times, and puts those that are not diverted into
// o.rest.
func (o *sourceOp) assignTimes() error {
	o.origin = polledOrigin{output: o.reader.output, kept: o.origin.kept[:0]}
	o.rest.Vals = *o.reader.vals
	o.rest.Times = *o.reader.times
	o.rest.Origin = &o.origin
	if o.Context.Diverts() {
		return o.assignOrDivert()
	}
	assigned := false
	defer func() {
		if !assigned {
			o.findPanic()
		}
	}()
	o.strategy.AssignAll(erased.Values[erased.Opaque](o.rest.Vals), o.rest.Times)
	assigned = true
	return nil
}

func (o *sourceOp) assign(i int) {
	o.strategy.AssignAll(erased.Values[erased.Opaque](o.factory.records.Sub(o.rest.Vals, i, i+1)), o.rest.Times[i:i+1])
}

// findPanic runs while the timestamp function panics. It calls the function again, record by record,
// and leaves the first record on which it panics as the current record.
func (o *sourceOp) findPanic() {
	defer func() { _ = recover() }() // This ends only the second panic.
	current := &o.Context.Current
	current.Batch = &o.rest
	for current.Index = range o.rest.Times {
		o.assign(current.Index)
	}
	current.Batch = nil
}

var errSourceNoTime = fmt.Errorf("%w %s", window.ErrNoTimestamp, operator.NoTimestampRemedy)

// assignOrDivert diverts the records on which the timestamp function fails. If the source generates
// watermarks, or would outside batch mode, a record without an event time is such a record.
func (o *sourceOp) assignOrDivert() error {
	b := &o.rest
	current := &o.Context.Current
	kept := o.origin.kept
	current.Batch = b
	for i := range b.Times {
		current.Index = i
		err := o.Context.Try(func() error {
			o.assign(i)
			if o.factory.strategy.Generates() && b.Times[i] == connector.NoTimestamp {
				return errSourceNoTime
			}
			kept = append(kept, i)
			return nil
		})
		if err != nil {
			return o.Fail(err)
		}
	}
	for to, from := range kept {
		o.factory.records.Set(b.Val(to), b.Val(from))
		b.Times[to] = b.Times[from]
	}
	b.Vals.Len, b.Times = len(kept), b.Times[:len(kept)]
	current.Batch, o.origin.kept = nil, kept
	return nil
}
