package datagen

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/connector"
)

// reader generates the records of its splits round-robin, one batch of one split per poll.
type reader[T any] struct {
	ctx    connector.ReaderContext
	gen    func(records []T, first, step int64)
	millis func(int64) int64
	limit  *limiter
	splits []activeSplit
	turn   int
	noMore bool
	// slice is the length of the slice passed to FromSlice, or -1 for other sources. The split of a
	// slice ends at the slice's current length. When it is finished it moves to finished and stays
	// in snapshots, so that a restore with a longer slice can resume it.
	slice    int64
	finished []Split

	// Record i of the last poll has the index first+i*step. position is allocated once.
	first, step int64
	position    func(i int) string
}

type activeSplit struct {
	Split
	id     string
	paused bool
}

func (r *reader[T]) Start() error {
	if r.limit != nil {
		r.limit.start()
	}
	return nil
}

func (r *reader[T]) AddSplits(splits []Split) error {
	for _, s := range splits {
		if r.slice >= 0 {
			s.To = max(r.slice, s.Next)
		}
		r.splits = append(r.splits, activeSplit{Split: s, id: s.SplitID()})
	}
	return nil
}

func (r *reader[T]) NoMoreSplits() error {
	r.noMore = true
	return nil
}

func (r *reader[T]) Poll(out *connector.Output[T]) (connector.Status, error) {
	s := r.next(out)
	if s == nil {
		if r.noMore && len(r.splits) == 0 {
			return connector.End, nil
		}
		return connector.Nothing, nil
	}
	k := min(int64(out.Room()), s.left())
	if r.limit != nil {
		if k = r.limit.take(k); k == 0 {
			r.turn-- // it is still this split's turn
			return connector.Nothing, nil
		}
	}
	out.SetSplit(s.id)
	if r.position == nil {
		r.position = func(i int) string { return fmt.Sprintf("index %d", r.first+int64(i)*r.step) }
	}
	r.first, r.step = s.Next-int64(len(out.Vals))*s.Step, s.Step
	out.SetPositions(r.position)
	r.fill(out, s.Next, s.Step, int(k))
	s.advance(k)
	return connector.More, nil
}

// next finishes exhausted splits and returns the split whose turn it is, or nil if no split may
// emit.
func (r *reader[T]) next(out *connector.Output[T]) *activeSplit {
	r.splits = slices.DeleteFunc(r.splits, func(s activeSplit) bool {
		if s.left() > 0 {
			return false
		}
		out.FinishSplit(s.id)
		if r.slice >= 0 {
			r.finished = append(r.finished, s.Split)
		}
		return true
	})
	for range r.splits {
		r.turn = (r.turn + 1) % len(r.splits)
		if s := &r.splits[r.turn]; !s.paused {
			return s
		}
	}
	return nil
}

// fill appends k records, starting at index i.
func (r *reader[T]) fill(out *connector.Output[T], i, step int64, k int) {
	out.Vals = slices.Grow(out.Vals, k)
	vals := out.Vals[len(out.Vals) : len(out.Vals)+k]
	out.Times = slices.Grow(out.Times, k)
	times := out.Times[len(out.Times) : len(out.Times)+k]

	r.gen(vals, i, step)
	if r.millis == nil {
		for j := range times {
			times[j] = connector.NoTimestamp
		}
	} else {
		at := i
		for j := range times {
			times[j] = r.millis(at)
			at += step
		}
	}
	out.Vals = out.Vals[:len(out.Vals)+k]
	out.Times = out.Times[:len(out.Times)+k]
}

func (r *reader[T]) Snapshot(int64) ([]Split, error) {
	splits := append(make([]Split, 0, len(r.splits)), r.finished...)
	for _, s := range r.splits {
		if s.left() > 0 || r.slice >= 0 {
			splits = append(splits, s.Split)
		}
	}
	return splits, nil
}

func (r *reader[T]) PauseSplits(pause, resume []string) error {
	for i := range r.splits {
		s := &r.splits[i]
		if slices.Contains(pause, s.id) {
			s.paused = true
		}
		if slices.Contains(resume, s.id) {
			s.paused = false
		}
	}
	if len(resume) > 0 {
		r.ctx.Wake()
	}
	return nil
}

func (r *reader[T]) HandleEvent(any) error          { return nil }
func (r *reader[T]) CheckpointComplete(int64) error { return nil }

func (r *reader[T]) Close() error {
	if r.limit != nil {
		r.limit.stop()
	}
	return nil
}
