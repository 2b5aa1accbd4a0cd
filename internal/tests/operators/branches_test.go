package operators

import (
	"fmt"
	"slices"
	"testing"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

type ticket struct {
	ID    int
	Notes map[string]int
}

type tickets = stream.Stream[ticket]

// annotate changes a ticket, and returns the number of changes that the ticket has had.
func annotate(v ticket) int {
	v.Notes["changes"]++
	return v.Notes["changes"]
}

var copiedTickets = stream.NewTag[ticket]("copied")

type emitsTwice struct{}

func (emitsTwice) Process(c *stream.Ctx[int, ticket], v ticket) error {
	c.Emit(v)
	stream.EmitTo(c, copiedTickets, v)
	return nil
}

func TestChangeInOneBranchStaysThere(t *testing.T) {
	const n = 3000 // These are several batches.
	byID := func(in tickets) stream.Keyed[int, ticket] {
		return stream.KeyBy(in, func(v ticket) int { return v.ID })
	}
	for name, branch := range map[string]func(tickets) stream.Stream[int]{
		"chained": func(in tickets) stream.Stream[int] {
			return stream.Union(stream.Map(in, annotate), stream.Map(in, annotate))
		},
		"other subtasks": func(in tickets) stream.Stream[int] {
			return stream.Union(stream.Map(stream.Rebalance(in), annotate), stream.Map(stream.ToOne(in), annotate))
		},
		"union with itself": func(in tickets) stream.Stream[int] { return stream.Map(stream.Union(in, in), annotate) },
		"broadcast":         func(in tickets) stream.Stream[int] { return stream.Map(stream.Broadcast(in), annotate) },
		"side output": func(in tickets) stream.Stream[int] {
			main := stream.Process(byID(in), "twice", func(*state.Registry) emitsTwice { return emitsTwice{} })
			return stream.Union(stream.Map(main, annotate), stream.Map(stream.SideOutput(main, copiedTickets), annotate))
		},
		"table": func(in tickets) stream.Stream[int] {
			rows := table.Latest(byID(in), "rows")
			annotated := func(id string) stream.Stream[int] {
				changes := table.Changes(table.Map(rows, func(_ int, v ticket) int { return annotate(v) }), id)
				return stream.Map(changes, func(c table.Change[int, int]) int { return *c.New })
			}
			return stream.Union(annotated("a"), annotated("b"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			ids := make([]int, n)
			for i := range ids {
				ids[i] = i
			}
			got := streamtest.Run(t, func(j *stream.Job) stream.Stream[int] {
				newTicket := func(id int) ticket { return ticket{id, map[string]int{fmt.Sprint("note ", id): 1}} }
				return branch(stream.Map(stream.FromSlice(j, "ids", ids), newTicket))
			}, streamtest.Parallelism(2))
			if !slices.Equal(got, slices.Repeat([]int{1}, 2*n)) {
				t.Errorf("got %d results with up to %d changes, want %d with one change", len(got), slices.Max(got), 2*n)
			}
		})
	}
}
