package state

import (
	"fmt"
	"iter"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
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
	return elements[T]{(*[]T)(unsafe.Pointer(newOperatorList(r, name, kind, anycodec.TypeOf[T](), opts)))}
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

type operatorList struct {
	name       string
	kind       snapshot.ListKind
	repr       representation
	migrations migrations
	items      erased.Slice
}

// newOperatorList declares a list and returns the address of its elements.
func newOperatorList(r *Registry, name string, kind snapshot.ListKind, typ *anycodec.Type, opts []Option) *erased.Slice {
	o := collect(opts)
	repr, err := operatorRepresentation(typ, o)
	l := &operatorList{name: name, kind: kind, repr: repr, migrations: o.migrations}
	r.declareOperatorState(name, l, err)
	return &l.items
}

func (l *operatorList) describe() snapshot.ListState {
	return snapshot.ListState{Name: l.name, Kind: l.kind, Format: l.repr.place.format}
}

func (l *operatorList) encode() ([][]byte, error) {
	items := make([][]byte, 0, l.items.Len)
	for i := range l.items.Len {
		v := l.repr.typ.At(l.items, i)
		if l.repr.nilable && isNil(v) {
			return nil, fmt.Errorf("element %d: %w", i, ErrNil)
		}
		b, err := l.repr.codec.Append(nil, v)
		if err != nil {
			return nil, fmt.Errorf("encode element %d: %w", i, err)
		}
		items = append(items, b)
	}
	return items, nil
}

func (l *operatorList) valueType() reflect.Type { return l.repr.place.typ }

func (l *operatorList) check(_, value codec.Format) ([]change.Note, error) {
	conv, err := l.repr.from(value, l.migrations)
	return conv.notes, err
}

func (l *operatorList) decode(stored snapshot.ListState) error {
	conv, err := l.repr.from(stored.Format, l.migrations)
	if err != nil {
		return err
	}
	l.items = l.repr.typ.Make(len(stored.Items))
	for i, b := range stored.Items {
		l.items.Len++
		if err := l.repr.decodeStored(conv, b, l.repr.typ.At(l.items, i)); err != nil {
			return fmt.Errorf("decode element %d: %w", i, err)
		}
	}
	return nil
}
