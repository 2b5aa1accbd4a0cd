package state

import (
	"iter"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
)

// List is a handle on one list per key. A list that was never written is empty, and an empty list
// takes no storage. With the lsm backend, a list can be larger than memory; read such a list with All.
type List[T any] struct{ c *listCell }

// ListIn declares a list state.
func ListIn[T any](r *Registry, name string, opts ...Option) List[T] {
	return List[T]{newList(r.core(), name, anycodec.TypeOf[T](), collect(opts))}
}

// Add appends v. It takes constant time on average, however long the list is.
func (l *List[T]) Add(v T) error {
	c := l.c
	p := c.cur.P
	if p == nil {
		return ErrNoKey
	}
	if c.raw {
		*(*T)(c.pushRaw(p)) = v
		c.f.Grown(p)
		return nil
	}
	b, err := c.bytes(erased.Borrow(unsafe.Pointer(&v)))
	if err == nil {
		c.pushEncoded(p, c.cur.Arena, c.cur.Now, b)
		c.f.Grown(p)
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
	p := c.cur.P
	if p == nil {
		return ErrNoKey
	}
	c.buf = c.buf[:0]
	for i := 0; i < len(vs) && !c.raw; i++ {
		b, err := c.bytes(erased.Borrow(unsafe.Pointer(&vs[i])))
		if err != nil {
			return err
		}
		c.buf = c.appendElement(c.buf, c.cur.Now, b)
	}
	if replace {
		c.truncate(p, len(vs) > 0)
	}
	if c.raw {
		for i := range vs {
			*(*T)(c.pushRaw(p)) = vs[i]
		}
	} else if len(vs) > 0 {
		c.pushBuffer(p, len(vs))
	}
	c.f.Grown(p)
	return nil
}

// Get returns the elements in order, or nil if the list is empty. The caller owns the slice.
func (l *List[T]) Get() ([]T, error) {
	c := l.c
	if p := c.cur.P; p != nil && (c.f.Spilled(p) > 0 || c.readers > 0) { // Filtering would end an iteration.
		var vs []T
		l.each(func(v T) bool {
			vs = append(vs, v)
			return true
		})
		return vs, c.err
	}
	p := c.startRead(true)
	if p == nil {
		return nil, c.err
	}
	defer c.endRead(p)
	s := c.slot(p)
	vs, rest := make([]T, s.count), c.cur.Arena.Bytes(s.block, int(s.used))
	if c.raw && c.head == 0 {
		copy(vs, unsafe.Slice((*T)(start(rest)), len(vs)))
		return vs, nil
	}
	for i := range vs {
		_, b, size := c.element(rest)
		rest = rest[size:]
		var err error
		if c.raw {
			vs[i] = *(*T)(start(b))
		} else if err = c.decode(b, c.cur.Arena, unsafe.Pointer(&vs[i])); err != nil {
			c.err = err
			if i == 0 {
				return nil, err
			}
			return vs[:i], err
		}
	}
	return vs, nil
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
	p := c.startRead(false)
	if p == nil {
		return
	}
	defer c.endRead(p)
	gen := c.gen
	off, end := c.unread(p)
	if c.f.Spilled(p) > 0 && !c.eachOnDisk(p, func(b []byte) bool {
		var v T
		err := c.stored(b, c.cur.Arena, erased.Borrow(unsafe.Pointer(&v)))
		if err != nil {
			c.err = err
		}
		return err == nil && yield(v) && c.gen == gen && c.cur.P == p
	}) {
		return
	}
	for off < end {
		s := c.slot(p)
		at, b, size := c.element(c.cur.Arena.Bytes(s.block, int(s.used))[off:])
		off += size
		if c.head > 0 && c.isHidden(at) {
			continue
		}
		var v T
		var err error
		if c.raw {
			v = *(*T)(start(b))
		} else if err = c.decode(b, c.cur.Arena, erased.Borrow(unsafe.Pointer(&v))); err != nil {
			c.err = err
			return
		}
		if !yield(v) || c.gen != gen || c.cur.P != p {
			return
		}
	}
}

// Err returns the error that ended the last iteration early, or nil. It is ErrNoKey or a codec
// error.
func (l *List[T]) Err() error { return l.c.err }

// Len returns the number of elements. With a TTL it takes time linear in that number.
func (l *List[T]) Len() (int, error) {
	p, err := l.c.current()
	if err != nil {
		return 0, err
	}
	return l.c.lenOnDisk(p) + l.c.len(p), nil
}

// Clear removes all elements.
func (l *List[T]) Clear() error {
	p, err := l.c.current()
	if err == nil {
		l.c.truncate(p, false)
	}
	return err
}
