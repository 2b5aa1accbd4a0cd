//go:build long

package watermark

func NewBounded[T any]() Generator[T] { return &bounded[T]{highest: None} }

func (s *Splits[T]) ChannelActive(i int) bool { return s.combined.channels[i].state == active }
func (s *Splits[T]) ChannelIdle(i int) bool   { return s.combined.channels[i].state == idle }
func (s *Splits[T]) BusySplits() int          { return len(s.busy) }
func (s *Splits[T]) Strategy() *Strategy[T]   { return &s.strategy }
