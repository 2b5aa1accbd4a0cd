package state

import (
	"errors"
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

const (
	mapSlotSize = unsafe.Sizeof(slot{})
	timeSize    = 8
)

func timeAt(p unsafe.Pointer) *int64 { return (*int64)(p) }

func (c *mapCell[K]) slot(p unsafe.Pointer) *slot { return (*slot)(c.f.At(p)) }

// find returns the position and the entry of k in the map of a state entry, or
// -1 if it is not there.
func (c *mapCell[K]) find(p unsafe.Pointer, k K) (i int, e unsafe.Pointer, err error) {
	if !c.f.Has(p) {
		return -1, nil, nil
	}
	if c.key.native {
		if c.slot(p).count >= minPrefetched {
			c.table.prefetchUpcoming(c.f, *(*uint64)(unsafe.Pointer(&k)))
		}
		i, e = c.table.findWord(c.slot(p), c.cur.Arena, *(*uint64)(unsafe.Pointer(&k)))
		return i, e, nil
	}
	key, err := c.key.key(&c.table, k)
	if err != nil {
		return -1, nil, err
	}
	i, e = c.table.find(c.slot(p), c.cur.Arena, key)
	return i, e, nil
}

// findAgain is find for a write. If the last Get found the same key, it needs no lookup.
func (c *mapCell[K]) findAgain(p unsafe.Pointer, k K) (i int, e unsafe.Pointer, err error) {
	i, c.lastRead = c.lastRead-1, 0
	s, t, a := c.slot(p), &c.table, c.cur.Arena
	if i < 0 || !c.f.Has(p) || i >= int(s.count) {
		return c.find(p, k)
	}
	e = t.at(s, a, i)
	at, same := unsafe.Add(e, t.key), false
	switch {
	case c.key.native:
		same = *(*uint64)(at) == *(*uint64)(unsafe.Pointer(&k))
	case c.key.text:
		same = string(t.keyView(at, a)) == *(*string)(unsafe.Pointer(&k))
	}
	if same {
		return i, e, nil
	}
	return c.find(p, k)
}

// read applies the TTL effects of reading e, the i-th entry: it removes an expired entry and, with
// OnReadAndWrite, renews a live entry.
func (c *mapCell[K]) read(s *slot, i int, e unsafe.Pointer) {
	a, at := c.cur.Arena, *timeAt(e)
	if c.ttl.expired(at, c.cur.Now) {
		c.removeAt(s, i)
	} else if c.ttl.onRead && at != c.cur.Now {
		*timeAt(c.table.own(s, a, i, e)) = c.cur.Now
	}
}

func (c *mapCell[K]) contains(k K) (bool, error) {
	p := c.cur.P
	if p == nil {
		return false, ErrNoKey
	}
	if c.f.Spilled(p) > 0 {
		_, ok, err := c.findSpilled(p, k)
		return ok, err
	}
	i, e, err := c.find(p, k)
	if i < 0 || !c.table.timed {
		return i >= 0, err
	}
	ok := c.ttl.visible(*timeAt(e), c.cur.Now)
	c.read(c.slot(p), i, e)
	return ok, nil
}

func (c *mapCell[K]) remove(k K) error {
	p := c.cur.P
	if p == nil {
		return ErrNoKey
	}
	if c.f.Spilled(p) > 0 {
		key, err := c.key.bytes(k)
		if err == nil {
			c.disk.remove(p, key)
		}
		return err
	}
	i, _, err := c.find(p, k)
	if i >= 0 {
		c.removeAt(c.slot(p), i)
	}
	return err
}

// removeAt removes an entry of the current map. Removing the last entry frees the map.
func (c *mapCell[K]) removeAt(s *slot, i int) {
	if s.count == 1 {
		c.clear(c.cur.P, c.cur.Arena)
		c.forgetWalks(s)
		return
	}
	c.table.remove(s, c.cur.Arena, i)
}

// forgetWalks ends the iterations over a map that is cleared.
func (c *mapCell[K]) forgetWalks(s *slot) {
	for _, w := range c.table.walks {
		if w.s == s {
			w.next, w.cursor.of = len(w.order), nil
		}
	}
}

func (c *mapCell[K]) len(p unsafe.Pointer) int {
	if !c.f.Has(p) {
		return c.lenOnDisk(p)
	}
	s, a := c.slot(p), c.cur.Arena
	if !c.table.timed || c.ttl.lenient {
		return int(s.count)
	}
	n := 0
	for i := range int(s.count) {
		if !c.ttl.expired(*timeAt(c.table.at(s, a, i)), c.cur.Now) {
			n++
		}
	}
	return n
}

// isEmpty removes expired entries until it finds a visible entry.
func (c *mapCell[K]) isEmpty(p unsafe.Pointer) bool {
	for s := c.slot(p); c.f.Has(p); c.removeAt(s, int(s.count)-1) {
		if !c.table.timed || !c.isHidden(*timeAt(c.table.at(s, c.cur.Arena, int(s.count)-1))) {
			return false
		}
	}
	return c.disk.isEmpty(p)
}

// dropExpired removes all expired entries of the current map.
func (c *mapCell[K]) dropExpired(p unsafe.Pointer) {
	s, a := c.slot(p), c.cur.Arena
	for i := int(s.count) - 1; i >= 0; i-- {
		if c.ttl.expired(*timeAt(c.table.at(s, a, i)), c.cur.Now) {
			c.removeAt(s, i)
		}
	}
}

func (c *mapCell[K]) releaseEntry(e unsafe.Pointer, a *memory.Arena) {
	c.key.drop(unsafe.Add(e, c.table.key), a)
	c.place.drop(unsafe.Add(e, c.table.val), a)
}

func (c *mapCell[K]) clear(p unsafe.Pointer, a *memory.Arena) {
	c.table.drop(c.slot(p), a)
	*entry.Bits(p) &^= c.f.Bit
}

// expire removes expired entries. In a large map each call scans only a part, working down from the
// last position. Beyond a few entries, insertions and expired entries pay for the scan, because the sweep
// may visit a hot key every few records. No iteration may be in progress.
func (c *mapCell[K]) expire(p unsafe.Pointer, a *memory.Arena, now int64) {
	const few, parts, perEntry = 64, 16, 8
	s := c.slot(p)
	at := int(s.sweep &^ pagedBit)
	if at == 0 || at > int(s.count) {
		at = int(s.count)
	}
	for n, most := 0, max(few, int(s.count)/parts); n < most && at > 0; n++ {
		if n >= few && n%perEntry == 0 {
			if c.table.unswept == 0 {
				break
			}
			c.table.unswept--
		}
		at--
		if !c.ttl.expired(*timeAt(c.table.at(s, a, at)), now) {
			continue
		}
		if s.count == 1 {
			c.clear(p, a)
			return
		}
		c.table.remove(s, a, at)
		c.table.unswept++
	}
	s.sweep = s.sweep&pagedBit | uint32(at)
}

// span returns all of a small map. In a larger map, the cache lines that will be needed depend on a
// map key that is not known yet, except for the header of the index.
func (c *mapCell[K]) span(p unsafe.Pointer, frozen bool) memory.Span {
	switch s := c.slot(p); {
	case s.index == 0:
		return memory.Span{Block: s.entries, Len: small + int(s.count)*int(c.table.stride)}
	case frozen:
		return memory.Span{}
	default:
		return memory.Span{Block: s.index, Len: 1}
	}
}

func (c *mapCell[K]) load(src []byte, timed bool, p unsafe.Pointer, a *memory.Arena, now int64) error {
	c.reset(p, a)
	err := c.extend(src, timed, p, a, now)
	if s := c.slot(p); err == nil && s.paged() {
		n, entries := snapshot.OpenPiece(src)
		mapPatcher{&c.cell, &c.table}.loaded(s, a, entries, n, timed, now)
	}
	return err
}

// extend implements entry.Collection.Extend. Afterwards the changes of the map are not known.
func (c *mapCell[K]) extend(src []byte, timed bool, p unsafe.Pointer, a *memory.Arena, now int64) error {
	n, src, err := cutCount(src)
	if err != nil {
		return err
	}
	s := c.slot(p)
	if !c.f.Has(p) {
		*s = slot{}
	} else if s.paged() {
		logOf(s, a).reset(a, c.table.interval()+1)
	}
	for range n {
		if src, err = c.loadEntry(src, timed, p, a, now); err != nil {
			break
		}
	}
	if err == nil && len(src) > 0 {
		err = fmt.Errorf("%d bytes follow the last entry", len(src))
	}
	if err != nil {
		c.table.drop(s, a)
		*entry.Bits(p) &^= c.f.Bit
	}
	return err
}

var errDuplicateKey = errors.New("duplicate map key")

// loadEntry decodes one entry, puts it into the map unless it has expired,
// and returns what follows it.
func (c *mapCell[K]) loadEntry(src []byte, timed bool, p unsafe.Pointer, a *memory.Arena, now int64) ([]byte, error) {
	at, src, err := c.loadTime(src, timed, now)
	if err != nil {
		return nil, err
	}
	k, src, err := snapshot.Item(src, c.key.size)
	if err != nil {
		return nil, err
	}
	v, rest, err := snapshot.Item(src, c.place.format.Size)
	if err != nil || c.expiredAt(at, now) {
		return rest, err
	}
	key, err := c.key.load(&c.table, k)
	if err != nil {
		return nil, err
	}
	s := c.slot(p)
	if s.count > 0 {
		if i, _ := c.table.find(s, a, key); i >= 0 {
			return nil, errDuplicateKey
		}
	}
	e := c.table.insert(s, a, key)
	if err := c.place.load(v, unsafe.Add(e, c.table.val), a); err != nil {
		c.key.drop(unsafe.Add(e, c.table.key), a)
		s.count--
		return nil, err
	}
	if c.table.timed {
		*timeAt(e) = at
	}
	*entry.Bits(p) |= c.f.Bit
	return rest, nil
}
