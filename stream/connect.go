package stream

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
)

// Connected is a pair of streams, possibly of different types, that one function consumes. See
// CoProcess, KeyedBroadcastProcess and BroadcastProcess.
type Connected[A, B Connectable] struct {
	first  A
	second B
}

// Connectable is a Stream or a Keyed.
type Connectable interface{ input() declare.Input }

func (s Stream[T]) input() declare.Input {
	return declare.Input{Stream: declare.Stream(s), Records: erased.Of[T]()}
}

func (s Keyed[K, T]) input() declare.Input { return declare.Untyped(declare.Keyed[K, T](s)) }

// Connect pairs two streams of the same job for a function with two inputs. There is no order
// between the records of the two streams. The function's watermark is the lower of the two, so a
// stream that is not idle and has no watermarks holds back event time.
func Connect[A, B Connectable](first A, second B) Connected[A, B] {
	declare.Connect(first.input().Stream, second.input().Stream)
	return Connected[A, B]{first, second}
}
