package splitreader

import (
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Hooks define how a [StatefulReader] turns fetched elements into records and tracks the state of a
// split. E is the type of the elements that SplitReaders fetch, T the type of the records, and
// State the state of one split, which Emit updates in place. All hooks are required.
type Hooks[E, T any, S connector.Split, State any] struct {
	// Initial returns the state of a newly added split.
	Initial func(split S) State
	// Emit converts elements of one split into records, in order. It must advance the state past
	// all the elements, because a snapshot may follow. It receives at most as many elements as out
	// has room for, and may emit any number of records for each. times holds the elements' source
	// timestamps.
	Emit func(elements []E, times []int64, state *State, out *connector.Output[T]) error
	// Split converts the state into the split that a snapshot stores.
	Split func(id string, state *State) S
}

// StatefulReader is like [Reader], but for splits whose state is more than a position, such as an
// open window of a change log, a schema or a count. It ignores the End, Ends and Epoch of each
// [Batch].
type StatefulReader[E, T any, S connector.Split, State any] struct {
	*control
	*typed[T, S]
}

// NewStateful is like [NewWith], but creates a [StatefulReader]. It returns an error if a hook is
// nil.
func NewStateful[E, T any, S connector.Split, State any](ctx connector.ReaderContext, open func() (SplitReader[E, S], error), m Model[S], h Hooks[E, T, S, State], opts ...Option) (*StatefulReader[E, T, S, State], error) {
	if h.Initial == nil || h.Emit == nil || h.Split == nil {
		return nil, fmt.Errorf("splitreader: NewStateful needs the hooks Initial, Emit and Split")
	}
	c := coreOf(ctx, open, m, opts)
	c.hooks = hooks{
		initial: func(s connector.Split) any { return new(h.Initial(s.(S))) },
		split:   func(id string, state any) connector.Split { return h.Split(id, state.(*State)) },
		emit: stateful(func(b *anyBatch, from, to int, state any, out *anyOutput) error {
			elements := erased.Values[E](erased.SliceOf(b.Vals))
			return h.Emit(elements[from:to], b.Times[from:to], state.(*State), erased.Convert[connector.Output[T]](out))
		}).emit,
	}
	return &StatefulReader[E, T, S, State]{&control{c}, &typed[T, S]{c}}, nil
}

// stateful passes the elements of a batch between two indexes to Hooks.Emit.
type stateful func(b *anyBatch, from, to int, state any, out *anyOutput) error

func (convert stateful) emit(b *anyBatch, state any, out *anyOutput) (done bool, err error) {
	if len(b.bad) > 0 {
		return false, connector.Fatal(fmt.Errorf("split %s: a StatefulReader cannot move its state past the input of Batch.SetAside; call connector.SetAside in Hooks.Emit", b.Split))
	}
	from := b.emitted
	to := min(len(b.Vals), from+max(1, out.Room()))
	if from < to {
		out.SetSplit(b.Split)
		if err := convert(b, from, to, state, out); err != nil {
			return false, fmt.Errorf("split %s: %w", b.Split, err)
		}
	}
	b.emitted = to
	return to == len(b.Vals), nil
}
