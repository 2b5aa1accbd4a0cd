package jobtest

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// Gate pauses a split until the gate is opened. It outlives the attempts of a job: once opened, it
// stays open.
type Gate struct {
	reached, opened   chan struct{}
	onReach, onOpened sync.Once
}

// NewGate returns a closed gate.
func NewGate() *Gate {
	return &Gate{reached: make(chan struct{}), opened: make(chan struct{})}
}

// Open lets the split continue.
func (g *Gate) Open() { g.onOpened.Do(func() { close(g.opened) }) }

// IsOpen reports whether Open has been called.
func (g *Gate) IsOpen() bool {
	select {
	case <-g.opened:
		return true
	default:
		return false
	}
}

// Wait blocks until the gate is open.
func (g *Gate) Wait() { <-g.opened }

// Reached returns a channel that is closed once the source has emitted everything before the gate.
// A checkpoint triggered after that covers those records.
func (g *Gate) Reached() <-chan struct{} { return g.reached }

func (g *Gate) reach() { g.onReach.Do(func() { close(g.reached) }) }

// Hold returns an item that waits for a gate. If a script ends with a gate that is never opened,
// its input never ends.
func Hold[T any](g *Gate) Item[T] { return Item[T]{gate: g} }

// Splits adds a source with one split per script. The splits are distributed round-robin over the
// subtasks. A split that emits nothing for the duration idle stops holding back event time; 0
// disables that.
func Splits[T any](j *stream.Job, id string, idle time.Duration, splits ...[]Item[T]) stream.Stream[T] {
	return read(j, id, idle, splits)
}

func read[T any](j *stream.Job, id string, idle time.Duration, splits [][]Item[T], opts ...stream.Option) stream.Stream[T] {
	s := stream.FromWith(j, id, &scripts[T]{splits}, opts, strategy[T](idle))
	return stream.FlatMap(s, func(i Item[T], emit func(T)) {
		if !i.wm {
			emit(i.V)
		}
	}, append(opts, stream.ID(id+"-records"))...)
}

func strategy[T any](idle time.Duration) watermark.Strategy[Item[T]] {
	s := watermark.Custom(watermark.Punctuated(func(i Item[T], _ time.Time) (time.Time, bool) {
		return time.UnixMilli(i.At), i.wm
	}), nil).WithTimestamps(func(i Item[T], _ int64) int64 {
		if i.wm { // A record that is ahead of the clock would not reach the generator.
			return min(i.At, time.Now().UnixMilli())
		}
		return i.At
	}).MaxAhead(200 * 365 * 24 * time.Hour)
	if idle > 0 {
		s = s.Idle(idle)
	}
	return s
}

// scripts is the source behind Splits.
type scripts[T any] struct{ items [][]Item[T] }

// position is a split: the index of a script and of its next item.
type position struct{ Script, Next int }

// SplitID implements connector.Split.
func (p position) SplitID() string { return strconv.Itoa(p.Script) }

func (s *scripts[T]) Bounded() bool                          { return true }
func (s *scripts[T]) SplitCodec() codec.Codec[position]      { return codec.JSON[position]() }
func (s *scripts[T]) EnumeratorCodec() codec.Codec[assigned] { return codec.JSON[assigned]() }

func (s *scripts[T]) NewEnumerator(ctx connector.EnumeratorContext[position], restored *assigned) (connector.Enumerator[position, assigned], error) {
	d := &scriptEnumerator{ctx: ctx, done: make(assigned, len(s.items))}
	if restored != nil {
		copy(d.done, *restored)
	}
	return d, nil
}

func (s *scripts[T]) NewReader(ctx connector.ReaderContext) (connector.Reader[Item[T], position], error) {
	return &scriptReader[T]{ctx: ctx, items: s.items, stop: make(chan struct{}), watched: map[*Gate]bool{}}, nil
}

// assigned records for each script whether it was assigned to a reader.
type assigned []bool

// scriptEnumerator assigns the scripts to the readers.
type scriptEnumerator struct {
	ctx  connector.EnumeratorContext[position]
	done assigned
}

// AddReader assigns all of a reader's splits at once, because the watermark could pass the records
// of a split that arrived later.
func (d *scriptEnumerator) AddReader(subtask int) error {
	var mine []position
	for i := subtask; i < len(d.done); i += d.ctx.Parallelism() {
		if !d.done[i] {
			d.done[i] = true
			mine = append(mine, position{Script: i})
		}
	}
	if len(mine) > 0 {
		if err := d.ctx.Assign(subtask, mine...); err != nil {
			return err
		}
	}
	return d.ctx.NoMoreSplits(subtask)
}

// AddSplitsBack keeps the splits for the reader's next registration.
func (d *scriptEnumerator) AddSplitsBack(splits []position, _ int) error {
	for _, p := range splits {
		d.done[p.Script] = false
	}
	return nil
}

func (d *scriptEnumerator) Start() error                         { return nil }
func (d *scriptEnumerator) HandleSplitRequest(int, string) error { return nil }
func (d *scriptEnumerator) HandleSourceEvent(int, any) error     { return nil }
func (d *scriptEnumerator) Snapshot(int64) (assigned, error) {
	return append(assigned(nil), d.done...), nil
}
func (d *scriptEnumerator) CheckpointComplete(int64) error { return nil }
func (d *scriptEnumerator) Close() error                   { return nil }

// scriptReader reads the scripts of one subtask. It switches to the next script on each poll.
type scriptReader[T any] struct {
	ctx     connector.ReaderContext
	items   [][]Item[T]
	splits  []position
	at      int
	noMore  bool
	stop    chan struct{}
	waiting sync.WaitGroup
	watched map[*Gate]bool
}

func (r *scriptReader[T]) Start() error                   { return nil }
func (r *scriptReader[T]) NoMoreSplits() error            { r.noMore = true; return nil }
func (r *scriptReader[T]) HandleEvent(any) error          { return nil }
func (r *scriptReader[T]) CheckpointComplete(int64) error { return nil }
func (r *scriptReader[T]) PauseSplits(_, _ []string) error {
	return fmt.Errorf("scripts cannot be paused")
}
func (r *scriptReader[T]) AddSplits(splits []position) error {
	r.splits = append(r.splits, splits...)
	return nil
}

func (r *scriptReader[T]) Snapshot(int64) ([]position, error) {
	return append([]position(nil), r.splits...), nil
}

func (r *scriptReader[T]) Close() error {
	close(r.stop)
	r.waiting.Wait()
	return nil
}

func (r *scriptReader[T]) Poll(out *connector.Output[Item[T]]) (connector.Status, error) {
	for range len(r.splits) {
		r.at = (r.at + 1) % len(r.splits)
		s := &r.splits[r.at]
		if s.Next > len(r.items[s.Script]) {
			continue // ended
		}
		out.SetSplit(s.SplitID())
		for s.Next < len(r.items[s.Script]) && out.Room() > 0 && r.emit(s, out) {
		}
		if s.Next == len(r.items[s.Script]) {
			out.FinishSplit(s.SplitID())
			s.Next++
			return connector.More, nil
		}
		if len(out.Vals) > 0 {
			return connector.More, nil
		}
	}
	if r.noMore && r.ended() {
		return connector.End, nil
	}
	return connector.Nothing, nil
}

// emit processes the next item of a split. It returns false at a closed gate.
func (r *scriptReader[T]) emit(s *position, out *connector.Output[Item[T]]) bool {
	item := r.items[s.Script][s.Next]
	if item.gate == nil {
		out.Emit(item)
		s.Next++
		return true
	}
	if item.gate.IsOpen() {
		s.Next++
		return true
	}
	if len(out.Vals) == 0 {
		item.gate.reach()
		r.watch(item.gate)
	}
	return false
}

// watch wakes the reader when the gate opens.
func (r *scriptReader[T]) watch(g *Gate) {
	if r.watched[g] {
		return
	}
	r.watched[g] = true
	r.waiting.Go(func() {
		select {
		case <-g.opened:
			r.ctx.Wake()
		case <-r.stop:
		}
	})
}

func (r *scriptReader[T]) ended() bool {
	for _, s := range r.splits {
		if s.Next <= len(r.items[s.Script]) {
			return false
		}
	}
	return true
}
