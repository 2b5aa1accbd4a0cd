package stream

import (
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/window"
)

// polledOrigin is the stage.Origin of the records that a source passes on.
type polledOrigin struct {
	// output is the connector.Output of the last poll.
	output interface {
		SplitID() string
		Position(i int) string
	}
	// passed is the number of records of the poll that earlier batches have held.
	passed int
	// kept holds the index in output of each record that was not diverted. It is empty if the source
	// does not divert.
	kept []int
}

func (p *polledOrigin) Locate(i int) (split, position string) {
	if i += p.passed; len(p.kept) > 0 {
		i = p.kept[i]
	}
	return p.output.SplitID(), p.output.Position(i)
}

// assignTimes gives the polled records their event times, and puts those that are not diverted into
// o.rest.
func (o *sourceOp[T, S, E]) assignTimes() error {
	o.origin = polledOrigin{output: o.out, kept: o.origin.kept[:0]}
	o.rest = stage.Rows[T]{Vals: o.out.Vals, Times: o.out.Times, Origin: &o.origin}
	if o.Context.Diverts() {
		return o.assignOrDivert()
	}
	assigned := false
	defer func() {
		if !assigned {
			o.findPanic()
		}
	}()
	o.factory.strategy.AssignAll(o.rest.Vals, o.rest.Times)
	assigned = true
	return nil
}

func (o *sourceOp[T, S, E]) assign(i int) {
	o.factory.strategy.AssignAll(o.rest.Vals[i:i+1], o.rest.Times[i:i+1])
}

// findPanic runs while the timestamp function panics. It calls the function again, record by record,
// and leaves the first record on which it panics as the current record.
func (o *sourceOp[T, S, E]) findPanic() {
	defer func() { _ = recover() }() // This ends only the second panic.
	current := &o.Context.Current
	current.Batch = &o.rest
	for current.Index = range o.rest.Vals {
		o.assign(current.Index)
	}
	current.Batch = nil
}

var errSourceNoTime = fmt.Errorf("%w %s", window.ErrNoTimestamp, noTimestampRemedy)

// assignOrDivert diverts the records on which the timestamp function fails. If the source generates
// watermarks, a record without an event time is such a record.
func (o *sourceOp[T, S, E]) assignOrDivert() error {
	b, current, kept := &o.rest, &o.Context.Current, o.origin.kept
	current.Batch = b
	for i := range b.Vals {
		current.Index = i
		err := o.Context.Try(func() error {
			if o.assign(i); o.factory.needsTimes && b.Times[i] == connector.NoTimestamp {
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
		b.Vals[to], b.Times[to] = b.Vals[from], b.Times[from]
	}
	b.Vals, b.Times = b.Vals[:len(kept)], b.Times[:len(kept)]
	current.Batch, o.origin.kept = nil, kept
	return nil
}
