package cell

import (
	"encoding/binary"
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// filter removes the elements that have expired at now. If renew is true, the remaining elements count
// as read.
func (c *List) filter(p entry.Ptr, a *memory.Arena, now int64, renew bool) {
	s := c.Slot(p)
	*c.skipped(p) = 0
	live := c.live(a.Bytes(s.Block, int(s.Used)), now)
	switch {
	case live == 0:
		c.clear(p, a)
		return
	case live == int(s.Count) && !renew:
		return
	}
	from := a.Bytes(s.Block, int(s.Used))
	to, old := s.Block, s.Block
	if !a.Writable(old) {
		to = a.Alloc(len(from))
	}
	dst := a.Bytes(to, len(from))
	used := 0
	for len(from) > 0 {
		at, _, size := c.Element(from)
		if !c.TTL.expired(at, now) {
			copy(dst[used:], from[:size])
			if renew {
				putTime(Start(dst[used:]), c.TTL.afterRead(at))
			}
			used += size
		}
		from = from[size:]
	}
	if live < int(s.Count) {
		c.Generation++
	}
	s.Block = to
	s.Count = uint32(live)
	s.Used = uint64(used)
	if to != old {
		a.Free(old)
	}
}

// Expired elements are removed once they make up 1/expiredShare of a list, which justifies the copying.
const expiredShare = 8

// expire implements entry.Field.Expire. Elements are ordered by time. If the clock was set back, later
// elements stay until the earlier elements have expired.
func (c *List) expire(p entry.Ptr, a *memory.Arena, now int64) {
	if c.skipExpired(p, a, now) {
		c.filter(p, a, now, false)
	}
}

// live counts the elements that have not expired.
func (c *List) live(b []byte, now int64) int {
	n := 0
	for len(b) > 0 {
		at, _, size := c.Element(b)
		if !c.TTL.expired(at, now) {
			n++
		}
		b = b[size:]
	}
	return n
}

// putTime sets the time of the element at e, which need not be aligned.
func putTime(e unsafe.Pointer, at int64) {
	binary.LittleEndian.PutUint64(unsafe.Slice((*byte)(e), timeSize), uint64(at))
}

// span returns what an append needs: the start of the block, whose header holds the capacity, and
// the room after the last element. A snapshot reads the whole list.
func (c *List) span(p entry.Ptr, frozen bool) memory.Span {
	s := c.Slot(p)
	span := memory.Span{Block: s.Block, Len: int(s.Used)}
	if !frozen {
		span.Room = max(c.appended, 1)
	}
	return span
}

// appendTo encodes a list: the count, then per element its time with TTL and
// its value.
func (c *List) appendTo(dst []byte, p entry.Ptr, v memory.View) ([]byte, error) {
	s := c.Slot(p)
	dst = binary.AppendUvarint(dst, uint64(s.Count))
	b := v.Bytes(s.Block, int(s.Used))
	if c.plain {
		return append(dst, b...), nil
	}
	w := snapshot.PieceWriter{Buf: dst}
	c.write(&w, p, v)
	return w.Buf, nil
}

// write implements entry.Collection.Write.
func (c *List) write(w *snapshot.PieceWriter, p entry.Ptr, v memory.View) {
	s := c.Slot(p)
	for b := v.Bytes(s.Block, int(s.Used)); len(b) > 0; w.Added(1) {
		_, value, size := c.Element(b)
		if c.plain {
			w.Buf = append(w.Buf, b[:size]...)
		} else {
			w.Buf = c.Place.layout.AppendRaw(append(w.Buf, b[:c.Head]...), Start(value))
		}
		b = b[size:]
	}
}

func (c *List) load(src []byte, timed bool, p entry.Ptr, a *memory.Arena, now int64) error {
	c.reset(p, a)
	return c.loadMore(src, timed, p, a, now)
}

// loadMore implements entry.Collection.Extend.
func (c *List) loadMore(src []byte, timed bool, p entry.Ptr, a *memory.Arena, now int64) error {
	n, src, err := CutCount(src)
	if err != nil {
		return err
	}
	if size := c.Place.Format.Size; size > 0 {
		if timed {
			size += timeSize
		}
		if n > len(src)/size {
			return errTruncated
		}
	}
	for range n {
		if src, err = c.loadElement(src, timed, p, a, now); err != nil {
			break
		}
	}
	if err == nil && len(src) > 0 {
		err = fmt.Errorf("%d bytes follow the last element", len(src))
	}
	if err != nil {
		c.reset(p, a)
	}
	return err
}

// loadElement decodes one element, appends it unless it has expired, and
// returns what follows it.
func (c *List) loadElement(src []byte, timed bool, p entry.Ptr, a *memory.Arena, now int64) ([]byte, error) {
	at, src, err := c.loadTime(src, timed, now)
	if err != nil {
		return nil, err
	}
	b, rest, err := snapshot.Item(src, c.Place.Format.Size)
	if err != nil || c.expiredAt(at, now) {
		return rest, err
	}
	if !c.Raw {
		c.PushEncoded(p, a, at, b)
		return rest, nil
	}
	e := c.extend(p, a, 1, c.stride)
	if c.Head > 0 {
		putTime(e, at)
	}
	if err := c.Place.layout.LoadRaw(unsafe.Add(e, c.Head), b); err != nil {
		return nil, err
	}
	return rest, nil
}
