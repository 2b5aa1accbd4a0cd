package state

import (
	"fmt"
	"iter"
	"reflect"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// OperatorList is a handle on one list per subtask. It is not scoped to a key and is kept in
// memory. When a job is restored with a different parallelism, the elements of all subtasks are
// redistributed evenly and in order.
type OperatorList[T any] struct{ elements[T] }

// OperatorListIn declares an operator list. It accepts the options Codec and Migrate. The default
// codec is codec.For.
func OperatorListIn[T any](r *Registry, name string, opts ...Option) OperatorList[T] {
	return OperatorList[T]{elementsIn[T](r, name, snapshot.EvenSplit, opts)}
}

// UnionList is a handle on one list per subtask. It is not scoped to a key and is kept in memory.
// On every restore, even with the same parallelism, each subtask receives the elements of all
// subtasks, in subtask order.
//
// Before the next snapshot, each subtask must use Update or Clear to drop the elements that it does
// not own. An element that several subtasks keep is stored, and restored, several times.
type UnionList[T any] struct{ elements[T] }

// UnionListIn declares a union list. It accepts the options Codec and Migrate. The default codec is
// codec.For.
func UnionListIn[T any](r *Registry, name string, opts ...Option) UnionList[T] {
	return UnionList[T]{elementsIn[T](r, name, snapshot.UnionList, opts)}
}

// elements implements the methods of OperatorList and UnionList.
type elements[T any] struct{ l *operatorList[T] }

func elementsIn[T any](r *Registry, name string, kind snapshot.ListKind, opts []Option) elements[T] {
	l := &operatorList[T]{name: name, kind: kind}
	var err error
	o := collect(opts)
	l.repr, err = operatorRepresentation[T](o)
	l.migrations = o.migrations
	r.declareOperatorState(name, l, err)
	return elements[T]{l}
}

// Get returns a copy of the elements in order, nil if there are none.
func (s *elements[T]) Get() []T {
	if len(s.l.items) == 0 {
		return nil
	}
	return slices.Clone(s.l.items)
}

// All iterates over the elements in order, as they are when it starts.
func (s *elements[T]) All() iter.Seq[T] { return slices.Values(s.l.items) }

// Len returns the number of elements.
func (s *elements[T]) Len() int { return len(s.l.items) }

// Add appends elements.
func (s *elements[T]) Add(vs ...T) { s.l.items = append(s.l.items, vs...) }

// Update replaces the elements by a copy of vs.
func (s *elements[T]) Update(vs []T) { s.l.items = slices.Clone(vs) }

// Clear removes all elements.
func (s *elements[T]) Clear() { s.l.items = nil }

type operatorList[T any] struct {
	name       string
	kind       snapshot.ListKind
	repr       representation[T]
	migrations migrations
	items      []T
}

func (l *operatorList[T]) describe() snapshot.ListState {
	return snapshot.ListState{Name: l.name, Kind: l.kind, Format: l.repr.place.format}
}

func (l *operatorList[T]) encode() ([][]byte, error) {
	items := make([][]byte, 0, len(l.items))
	nilable := nilable(reflect.TypeFor[T]())
	for i := range l.items {
		if nilable && isNil(&l.items[i]) {
			return nil, fmt.Errorf("element %d: %w", i, ErrNil)
		}
		b, err := l.repr.codec.Append(nil, l.items[i])
		if err != nil {
			return nil, fmt.Errorf("encode element %d: %w", i, err)
		}
		items = append(items, b)
	}
	return items, nil
}

func (l *operatorList[T]) valueType() reflect.Type { return l.repr.place.typ }

func (l *operatorList[T]) check(_, value codec.Format) ([]change.Note, error) {
	conv, err := l.repr.from(value, l.migrations)
	return conv.notes, err
}

func (l *operatorList[T]) decode(stored snapshot.ListState) error {
	conv, err := l.repr.from(stored.Format, l.migrations)
	if err != nil {
		return err
	}
	l.items = make([]T, 0, len(stored.Items))
	for i, b := range stored.Items {
		v, err := decodeStored(&l.repr, conv, b)
		if err != nil {
			return fmt.Errorf("decode element %d: %w", i, err)
		}
		l.items = append(l.items, v)
	}
	return nil
}
