package endpoint

import (
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/window"
)

// stamper calls the timestamp function of a strategy for an operator.
type stamper struct {
	op *operator.Base
	// strategy is that of the job, also in batch mode.
	strategy *splittime.Strategy
	// source receives the former times of each batch. It is nil if they are not the timestamps of the source.
	source *sourceTimes
}

// stamp replaces the times of b. If the operator diverts, stamp removes the diverted records from b, and appends the
// former index of each other record to kept.
func (s *stamper) stamp(b *stage.Rows, kept []int) ([]int, error) {
	if s.source != nil && s.strategy.Assign != nil && s.strategy.Generates() {
		s.source.keep(b.Times)
	}
	if s.op.Context.Diverts() {
		return s.stampOrDivert(b, kept)
	}
	assigned := false
	defer func() {
		if !assigned {
			s.findPanic(b)
		}
	}()
	s.strategy.AssignAll(b.Vals, b.Times)
	assigned = true
	return kept, nil
}

func (s *stamper) stampOne(b *stage.Rows, i int) {
	s.strategy.AssignAll(b.Layout.Records.Sub(b.Vals, i, i+1), b.Times[i:i+1])
}

// findPanic runs while the timestamp function panics. It calls the function again, record by record,
// and leaves the first record on which it panics as the current record.
func (s *stamper) findPanic(b *stage.Rows) {
	defer func() { _ = recover() }() // This ends only the second panic.
	current := &s.op.Context.Current
	current.Batch = b
	for current.Index = range b.Times {
		s.stampOne(b, current.Index)
	}
	current.Batch = nil
}

var errSourceNoTime = fmt.Errorf("%w %s", window.ErrNoTimestamp, operator.NoTimestampRemedy)

// stampOrDivert diverts the records on which the timestamp function fails. If the strategy generates
// watermarks, a record without an event time is such a record.
func (s *stamper) stampOrDivert(b *stage.Rows, kept []int) ([]int, error) {
	current := &s.op.Context.Current
	current.Batch = b
	for i := range b.Times {
		current.Index = i
		err := s.op.Context.Try(func() error {
			s.stampOne(b, i)
			if s.strategy.Generates() && b.Times[i] == connector.NoTimestamp {
				return errSourceNoTime
			}
			kept = append(kept, i)
			return nil
		})
		if err != nil {
			return nil, s.op.Fail(err)
		}
	}
	for to, from := range kept {
		b.Layout.Records.Set(b.Val(to), b.Val(from))
		b.Times[to] = b.Times[from]
	}
	if s.source != nil {
		s.source.compact(kept)
	}
	b.Vals.Len, b.Times = len(kept), b.Times[:len(kept)]
	current.Batch = nil
	return kept, nil
}
