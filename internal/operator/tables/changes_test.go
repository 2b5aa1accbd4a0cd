package tables_test

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// A row is a number. Its last digit is its key, and its other digits are its group or the key to which it refers.
type rows = table.Table[int64, int64]

func keyOf(row int64) int64   { return row % 10 }
func groupOf(row int64) int64 { return row / 10 }

// changesOf returns a harness that emits the changes of a query as text.
func changesOf(t *testing.T, query func(rows) rows) *streamtest.Harness[int64, string] {
	return streamtest.New(t, func(in stream.Stream[int64]) stream.Stream[string] {
		result := query(table.Latest(stream.KeyBy(in, keyOf), "rows"))
		return stream.Map(table.Changes(result, "changes"), func(c table.Change[int64, int64]) string {
			if c.New == nil {
				return fmt.Sprint(c.Key, " deleted")
			}
			return fmt.Sprint(c.Key, "=", *c.New)
		})
	})
}

func TestGroupVanishesWithItsLastRow(t *testing.T) {
	h := changesOf(t, func(all rows) rows {
		grouped := table.Filter(all, func(_, row int64) bool { return groupOf(row) > 0 })
		return table.GroupBy(grouped, "sizes", groupOf, agg.Count[int64]())
	})
	h.Push(71)
	h.Expect("7=1")
	h.Push(72)
	h.Expect("7=2")
	h.Rescale(2)
	h.Push(1)
	h.Expect("7=1")
	h.Push(2)
	h.Expect("7 deleted")
}

func TestJoinOnFollowsBothRows(t *testing.T) {
	h := changesOf(t, func(all rows) rows {
		reference := func(row int64) (int64, bool) { return groupOf(row), true }
		return table.JoinOn(all, all, "join", reference, func(_, other int64) int64 { return other })
	})
	h.Push(21)
	h.Expect()
	h.Push(82)
	h.Expect("1=82")
	h.Rescale(2)
	h.Push(92)
	h.Expect("1=92")
	h.Push(31)
	h.Expect("1 deleted")
}
