package state

import (
	"iter"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
)

// List is a handle on one list per key. A list that was never written is empty, and an empty list
// takes no storage. With the lsm backend, a list can be larger than memory; read such a list with All.
type List[T any] struct{ c *cell.List }

// ListIn declares a list state.
func ListIn[T any](r *Registry, name string, opts ...Option) List[T] {
	return List[T]{cell.NewList(r.core(), name, anycodec.TypeOf[T](), collect(opts))}
}

// Add appends v. It takes constant time on average, however long the list is.
func (l *List[T]) Add(v T) error {
	c := l.c
	p := c.Cursor.P
	if p == nil {
		return ErrNoKey
	}
	at := c.TTL.Created(c.Cursor)
	if c.Raw {
		*(*T)(c.PushRaw(p, at)) = v
		c.Field.Grown(p)
		return nil
	}
	b, err := c.Bytes(erased.Borrow(erased.RefTo(&v)))
	if err == nil {
		c.PushEncoded(p, c.Cursor.Arena, at, b)
		c.Field.Grown(p)
	}
	return err
}

// AddAll appends all elements of vs. On an error it appends nothing.
func (l *List[T]) AddAll(vs ...T) error { return l.write(vs, false) }

// Update replaces the list with vs. On an error the list is unchanged.
func (l *List[T]) Update(vs []T) error { return l.write(vs, true) }

// write appends vs, or replaces the list with them. It encodes all elements before it changes the
// list.
func (l *List[T]) write(vs []T, replace bool) error {
	c := l.c
	p := c.Cursor.P
	if p == nil {
		return ErrNoKey
	}
	at := c.WriteTime(p, replace)
	c.Buf = c.Buf[:0]
	for i := 0; i < len(vs) && !c.Raw; i++ {
		b, err := c.Bytes(erased.Borrow(erased.RefTo(&vs[i])))
		if err != nil {
			return err
		}
		c.Buf = c.AppendElement(c.Buf, at, b)
	}
	if replace {
		c.Truncate(p, len(vs) > 0)
	}
	if c.Raw {
		for i := range vs {
			*(*T)(c.PushRaw(p, at)) = vs[i]
		}
	} else if len(vs) > 0 {
		c.PushBuffer(p, len(vs))
	}
	c.Field.Grown(p)
	return nil
}

// Get returns the elements in order, or nil if the list is empty. The caller owns the slice.
func (l *List[T]) Get() ([]T, error) {
	c := l.c
	if p := c.Cursor.P; p != nil && (c.Field.Spilled(p) > 0 || c.Readers > 0) { // Filtering would end an iteration.
		var vs []T
		l.each(func(v T) bool {
			vs = append(vs, v)
			return true
		})
		return vs, c.Err
	}
	p := c.StartRead(true)
	if p == nil {
		return nil, c.Err
	}
	defer c.EndRead(p)
	s := c.Slot(p)
	vs, rest := make([]T, s.Count), c.Cursor.Arena.Bytes(s.Block, int(s.Used))
	if c.Raw && c.Head == 0 {
		copy(vs, unsafe.Slice((*T)(cell.Start(rest)), len(vs)))
		return vs, nil
	}
	n := 0
	var err error
	for range vs {
		at, b, size := c.Element(rest)
		rest = rest[size:]
		if c.TTL.EventTime && c.IsHidden(at) {
			continue
		}
		if c.Raw {
			vs[n] = *(*T)(cell.Start(b))
		} else if err = c.Decode(b, c.Cursor.Arena, erased.RefTo(&vs[n])); err != nil {
			c.Err = err
			break
		}
		n++
	}
	if n == 0 {
		return nil, err
	}
	return vs[:n], err
}

// All iterates over the elements in order. Elements added during the iteration are not visited, and
// clearing or replacing the list ends it. Check Err afterwards. The iteration must end before the
// call for the current record or timer returns.
func (l *List[T]) All() iter.Seq[T] {
	return func(yield func(T) bool) { l.each(yield) }
}

// each calls yield for every element of the current list.
func (l *List[T]) each(yield func(T) bool) {
	c := l.c // The loop may assign another state to *l.
	p := c.StartRead(false)
	if p == nil {
		return
	}
	defer c.EndRead(p)
	gen := c.Generation
	off, end := c.Unread(p)
	if c.Field.Spilled(p) > 0 && !c.EachOnDisk(p, func(b []byte) bool {
		var v T
		err := c.DecodeCanonical(b, c.Cursor.Arena, erased.Borrow(erased.RefTo(&v)))
		if err != nil {
			c.Err = err
		}
		return err == nil && yield(v) && c.Generation == gen && c.Cursor.P == p
	}) {
		return
	}
	for off < end {
		s := c.Slot(p)
		at, b, size := c.Element(c.Cursor.Arena.Bytes(s.Block, int(s.Used))[off:])
		off += size
		if c.Head > 0 && c.IsHidden(at) {
			continue
		}
		var v T
		var err error
		if c.Raw {
			v = *(*T)(cell.Start(b))
		} else if err = c.Decode(b, c.Cursor.Arena, erased.Borrow(erased.RefTo(&v))); err != nil {
			c.Err = err
			return
		}
		if !yield(v) || c.Generation != gen || c.Cursor.P != p {
			return
		}
	}
}

// Err returns the error that ended the last iteration early, or nil. It is ErrNoKey or a codec
// error.
func (l *List[T]) Err() error { return l.c.Err }

// Len returns the number of elements. With a TTL it takes time linear in that number.
func (l *List[T]) Len() (int, error) {
	p, err := l.c.Current()
	if err != nil {
		return 0, err
	}
	return l.c.LenOnDisk(p) + l.c.Len(p), nil
}

// Clear removes all elements.
func (l *List[T]) Clear() error {
	p, err := l.c.Current()
	if err == nil {
		l.c.Truncate(p, false)
	}
	return err
}
