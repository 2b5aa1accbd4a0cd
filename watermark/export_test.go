//go:build long

package watermark

import "github.com/weirstream/weir/internal/gotype/erased"

// typedBounded is the generator of Bounded as a Generator.
type typedBounded[T any] struct{ bounded }

func (b *typedBounded[T]) OnBatch(vals []T, times []int64) (int, bool) {
	return b.bounded.OnBatch(erased.SliceOf(vals), times)
}

func NewBounded[T any]() Generator[T] { return &typedBounded[T]{bounded{highest: None}} }

func (s *Splits[T]) ChannelActive(i int) bool { return s.combined.channels[i].state == active }
func (s *Splits[T]) ChannelIdle(i int) bool   { return s.combined.channels[i].state == idle }
func (s *Splits[T]) BusySplits() int          { return len(s.busy) }
func (s *Splits[T]) Strategy() *Strategy[T]   { return &Strategy[T]{config: s.strategy} }
