package stream

import "github.com/weirstream/weir/internal/engine/graph"

// Connected is a pair of streams, possibly of different types, that one function consumes. See
// CoProcess, KeyedBroadcastProcess and BroadcastProcess.
type Connected[A, B Connectable] struct {
	first  A
	second B
}

// Connectable is a Stream or a Keyed.
type Connectable interface{ of() *Job }

func (s Stream[T]) of() *Job   { return s.job }
func (s Keyed[K, T]) of() *Job { return s.stream.job }

// Connect pairs two streams of the same job for a function with two inputs. There is no order
// between the records of the two streams. The function's watermark is the lower of the two, so a
// stream that is not idle and has no watermarks holds back event time.
func Connect[A, B Connectable](first A, second B) Connected[A, B] {
	a, b := first.of(), second.of()
	at := site()
	a.refuseZero(at)
	b.refuseZero(at)
	if a != b {
		a.failf(at, "Connect: the streams belong to two jobs")
	}
	return Connected[A, B]{first, second}
}

// twoInputs returns the edges of an operator with two inputs.
func twoInputs(first, second []graph.Edge) []graph.Edge {
	for _, e := range second {
		e.Second = true
		first = append(first, e)
	}
	return first
}
