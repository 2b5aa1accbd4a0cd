package state

import (
	"iter"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// OperatorList is a handle on one list per subtask. It is not scoped to a key and is kept in
// memory. When a job is restored with a different parallelism, the elements of all subtasks are
// redistributed evenly and in order.
type OperatorList[T any] struct{ elements[T] }

// OperatorListIn declares an operator list. It accepts the options Codec and Migrate. By default,
// elements are encoded as the package comment describes.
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

// UnionListIn declares a union list. It accepts the options Codec and Migrate. By default, elements
// are encoded as the package comment describes.
func UnionListIn[T any](r *Registry, name string, opts ...Option) UnionList[T] {
	return UnionList[T]{elementsIn[T](r, name, snapshot.UnionList, opts)}
}

// elements implements the methods of OperatorList and UnionList.
type elements[T any] struct{ items *[]T }

func elementsIn[T any](r *Registry, name string, kind snapshot.ListKind, opts []Option) elements[T] {
	return elements[T]{(*[]T)(unsafe.Pointer(cell.NewOperatorList(r.core(), name, kind, anycodec.TypeOf[T](), collect(opts))))}
}

// Get returns a copy of the elements in order, nil if there are none.
func (s *elements[T]) Get() []T {
	if len(*s.items) == 0 {
		return nil
	}
	return slices.Clone(*s.items)
}

// All iterates over the elements in order, as they are when it starts.
func (s *elements[T]) All() iter.Seq[T] { return slices.Values(*s.items) }

// Len returns the number of elements.
func (s *elements[T]) Len() int { return len(*s.items) }

// Add appends elements.
func (s *elements[T]) Add(vs ...T) { *s.items = append(*s.items, vs...) }

// Update replaces the elements by a copy of vs.
func (s *elements[T]) Update(vs []T) { *s.items = slices.Clone(vs) }

// Clear removes all elements.
func (s *elements[T]) Clear() { *s.items = nil }
