//go:build long

package remote_test

import (
	"fmt"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// rowBytes is the size of the result of rowOf.
const rowBytes = 1000

func rowOf(index int64) string { return fmt.Sprintf("%*d", rowBytes, index) }

// tableLookup passes on its records, and fails unless its broadcast table is whole. For each record with the label
// "log" it adds a row to an operator list.
type tableLookup struct {
	rows  int64
	table state.Broadcast[int64, string]
	log   state.OperatorList[string]
}

func (l *tableLookup) ProcessBroadcast(_ *stream.Ctx[stream.NoKey, record], r record) error {
	return l.table.Put(r.Index, rowOf(r.Index))
}

func (l *tableLookup) Process(ctx *stream.Ctx[stream.NoKey, record], r record) error {
	row, _, err := l.table.Get(r.Index % l.rows)
	if err != nil {
		return err
	}
	if row != rowOf(r.Index%l.rows) || int64(l.table.Len()) != l.rows {
		return fmt.Errorf("the table has %d of %d rows, or a wrong row", l.table.Len(), l.rows)
	}
	if r.Label == "log" {
		l.log.Add(rowOf(r.Index))
	}
	ctx.Emit(r)
	return nil
}

// lookUpInTable adds a tableLookup. Its table comes from one split, so all subtasks have equal copies.
func lookUpInTable(j *stream.Job, s stream.Stream[record], rows int64) stream.Stream[record] {
	table := newFeed(rows).release(rows)
	table.splits = 1
	both := stream.Connect(s, stream.Broadcast(read(j, "table", table)))
	return stream.BroadcastProcess(both, "lookup", func(r *state.Registry) *tableLookup {
		return &tableLookup{rows, state.BroadcastIn[int64, string](r, "table"), state.OperatorListIn[string](r, "log")}
	})
}
