package state

import (
	"iter"

	"github.com/weirstream/weir/internal/entry"
)

// List is a handle on one list per key. A list that was never written is empty, and an empty list
// takes no storage.
type List[T any] struct{ c *listCell[T] }

// ListIn declares a list state.
func ListIn[T any](r *Registry, name string, opts ...Option) List[T] {
	o := collect(opts)
	c := &listCell[T]{cell: r.cell(o)}
	c.f = &entry.Field{Name: name, Kind: entry.List, TTL: o.ttl.on(), Size: listSlotSize}
	r.declare(c.f, o, func() error { return c.init(o) })
	return List[T]{c}
}

// Add appends v. It takes constant time on average, however long the list is.
func (l *List[T]) Add(v T) error { return l.c.add(v) }

// AddAll appends all elements of vs. On an error it appends nothing.
func (l *List[T]) AddAll(vs ...T) error { return l.c.addAll(vs) }

// Update replaces the list with vs. On an error the list is unchanged.
func (l *List[T]) Update(vs []T) error { return l.c.update(vs) }

// Get returns the elements in order, or nil if the list is empty. The caller owns the slice.
func (l *List[T]) Get() ([]T, error) {
	var vs []T
	l.c.each(func(v T) bool {
		if vs == nil {
			vs = make([]T, 0, l.c.slot(l.c.cur.P).count)
		}
		vs = append(vs, v)
		return true
	})
	return vs, l.c.err
}

// All iterates over the elements in order. Elements added during the iteration are not visited, and
// clearing or replacing the list ends it. Check Err afterwards. The iteration must end before the
// call for the current record or timer returns.
func (l *List[T]) All() iter.Seq[T] {
	return func(yield func(T) bool) { l.c.each(yield) }
}

// Err returns the error that ended the last iteration early, or nil. It is ErrNoKey or a codec
// error.
func (l *List[T]) Err() error { return l.c.err }

// Len returns the number of elements. With a TTL it takes time linear in that number.
func (l *List[T]) Len() (int, error) {
	p, err := l.c.current()
	if err != nil || !l.c.f.Has(p) {
		return 0, err
	}
	return l.c.len(p), nil
}

// Clear removes all elements.
func (l *List[T]) Clear() error {
	p, err := l.c.current()
	if err == nil && l.c.f.Has(p) {
		l.c.clear(p, l.c.cur.Arena)
	}
	return err
}
