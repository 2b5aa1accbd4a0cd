package state

import (
	"errors"
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/hashmap"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

const (
	mapSlotSize = unsafe.Sizeof(hashmap.Slot{})
	timeSize    = 8
)

func timeAt(p unsafe.Pointer) *int64 { return (*int64)(p) }

// mapCell is the storage of a map state.
type mapCell[K comparable] struct {
	cell
	maps hashmap.Maps
	key  mapKey[K]
	// plain is true if the snapshot encoding of the entries equals their bytes in memory.
	plain bool
	// direct is true if the entries hold their values as Go values, without a time. Get and Put then save a
	// tenth of their time by copying them themselves.
	direct bool
	// lastRead is one more than the position that the last Get found, or 0. It is only a hint: the
	// position may belong to another map or another key by now.
	lastRead int
	disk     diskMap
	err      error
}

// newMap declares a map.
func newMap[K comparable](r *registry, name string, values *anycodec.Type, o settings) *mapCell[K] {
	o = r.withStoredForm(name, o)
	c := &mapCell[K]{cell: r.cell(o)}
	c.f = &entry.Field{Name: name, Kind: entry.Map, TTL: o.ttl.on(), Size: mapSlotSize}
	if o.untyped != nil {
		values = o.untyped.Values
		c.implement(o.untyped)
	}
	r.declare(c.f, o, func() (err error) {
		if err = c.initKey(o); err != nil {
			return err
		}
		if c.representation, err = representationOf(values, o); err == nil {
			c.adopt()
		}
		return err
	})
	return c
}

func (c *mapCell[K]) initKey(o settings) (err error) {
	c.key, err = newMapKey[K](o.keyCodec)
	c.key.size = max(c.key.size, 0) // A negative size also means that the size varies.
	c.key.format.Size = c.key.size
	return err
}

// adopt completes the field for the representation, after initKey.
func (c *mapCell[K]) adopt() {
	c.layOut()
	c.f.Format = c.place.format
	c.f.Key = c.key.format
	c.f.Type = c.place.typ
	c.f.Format.Size, c.f.ItemSize = 0, c.place.format.Size
	c.f.Load, c.f.Clear = c.load, c.clear
	c.f.Convert, c.f.Patcher = c.convert, mapPatcher{&c.cell, &c.maps}
	c.disk.cell = &c.cell
	all := mapEntries{&c.cell, &c.maps, c.plain}
	c.f.Append = all.appendTo
	c.f.Collection = &entry.Collection{Shape: entry.Sorted, Order: c.key.order, Write: all.write, Extend: c.extend, Bytes: all.bytes, Busy: c.maps.IsWalking}
	c.prefetch(c.span)
	c.serveMap(reflect.TypeFor[K](), func(encoded []byte) (reflect.Value, error) {
		k, err := c.key.decode(encoded)
		return reflect.ValueOf(&k).Elem(), err
	})
	if c.ttl.on() {
		c.f.Expire = c.expire
		c.f.Prune = c.ttl.pruneElements(c.key.size, c.place.format.Size)
	}
}

func (c *mapCell[K]) layOut() {
	config := hashmap.Config{
		Cursor: c.cur, Timed: c.ttl.on(), KeySize: c.key.size, ValueSize: c.place.slot,
		Order: c.key.order, Signed: c.key.signed,
	}
	if c.key.size == 0 || c.place.class != inline {
		config.Release = c.releaseEntry
	}
	t := &c.maps
	t.Init(config)
	c.direct = c.place.class == inline && !config.Timed
	// A memory.ByteString has no fixed size, and sizes that are not a multiple of 8 are padded.
	c.plain = c.place.class == inline && c.place.layout.Plain() &&
		uintptr(c.key.size)+uintptr(c.place.layout.Size()) == t.Stride-t.KeyOffset
}

func (c *mapCell[K]) slot(p unsafe.Pointer) *hashmap.Slot { return (*hashmap.Slot)(c.f.At(p)) }

// find returns the position and the entry of k in the map of a state entry, or
// -1 if it is not there.
func (c *mapCell[K]) find(p unsafe.Pointer, k K) (i int, e unsafe.Pointer, err error) {
	if !c.f.Has(p) {
		return -1, nil, nil
	}
	if c.key.native {
		if c.slot(p).Paged() && c.cur.Arena.Live() >= hashmap.MinPrefetched {
			c.maps.PrefetchUpcoming(c.f, *(*uint64)(unsafe.Pointer(&k)))
		}
		i, e = c.maps.FindWord(c.slot(p), c.cur.Arena, *(*uint64)(unsafe.Pointer(&k)))
		return i, e, nil
	}
	key, err := c.key.key(&c.maps, k)
	if err != nil {
		return -1, nil, err
	}
	i, e = c.maps.Find(c.slot(p), c.cur.Arena, key)
	return i, e, nil
}

// findAgain is find for a write. If the last Get found the same key, it needs no lookup.
func (c *mapCell[K]) findAgain(p unsafe.Pointer, k K) (i int, e unsafe.Pointer, err error) {
	i, c.lastRead = c.lastRead-1, 0
	s, t, a := c.slot(p), &c.maps, c.cur.Arena
	if i < 0 || !c.f.Has(p) || i >= int(s.Count) {
		return c.find(p, k)
	}
	e = t.At(s, a, i)
	at, same := unsafe.Add(e, t.KeyOffset), false
	switch {
	case c.key.native:
		same = *(*uint64)(at) == *(*uint64)(unsafe.Pointer(&k))
	case c.key.text:
		same = string(t.KeyView(at, a)) == *(*string)(unsafe.Pointer(&k))
	}
	if same {
		return i, e, nil
	}
	return c.find(p, k)
}

// read applies the TTL effects of reading e, the i-th entry: it removes an expired entry and, with
// OnReadAndWrite, renews a live entry.
func (c *mapCell[K]) read(s *hashmap.Slot, i int, e unsafe.Pointer) {
	a, at := c.cur.Arena, *timeAt(e)
	if c.ttl.expired(at, c.cur.Now) {
		c.removeAt(s, i)
	} else if c.ttl.onRead && at != c.cur.Now {
		*timeAt(c.maps.Own(s, a, i, e)) = c.cur.Now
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
	if i < 0 || !c.maps.Timed {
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
	i, _, err := c.findAgain(p, k)
	if i >= 0 {
		c.removeAt(c.slot(p), i)
	}
	return err
}

// removeAt removes an entry of the current map. Removing the last entry frees the map.
func (c *mapCell[K]) removeAt(s *hashmap.Slot, i int) {
	if s.Count == 1 {
		c.clear(c.cur.P, c.cur.Arena)
		c.maps.ForgetWalks(s)
		return
	}
	c.maps.Remove(s, c.cur.Arena, i)
}

func (c *mapCell[K]) len(p unsafe.Pointer) int {
	if !c.f.Has(p) {
		return c.lenOnDisk(p)
	}
	s, a := c.slot(p), c.cur.Arena
	if !c.maps.Timed || c.ttl.lenient {
		return int(s.Count)
	}
	n := 0
	for i := range int(s.Count) {
		if !c.ttl.expired(*timeAt(c.maps.At(s, a, i)), c.cur.Now) {
			n++
		}
	}
	return n
}

// isEmpty removes expired entries until it finds a visible entry.
func (c *mapCell[K]) isEmpty(p unsafe.Pointer) bool {
	for s := c.slot(p); c.f.Has(p); c.removeAt(s, int(s.Count)-1) {
		if !c.maps.Timed || !c.isHidden(*timeAt(c.maps.At(s, c.cur.Arena, int(s.Count)-1))) {
			return false
		}
	}
	return c.disk.isEmpty(p)
}

// dropExpired removes all expired entries of the current map.
func (c *mapCell[K]) dropExpired(p unsafe.Pointer) {
	s, a := c.slot(p), c.cur.Arena
	for i := int(s.Count) - 1; i >= 0; i-- {
		if c.ttl.expired(*timeAt(c.maps.At(s, a, i)), c.cur.Now) {
			c.removeAt(s, i)
		}
	}
}

func (c *mapCell[K]) releaseEntry(e unsafe.Pointer, a *memory.Arena) {
	c.key.drop(unsafe.Add(e, c.maps.KeyOffset), a)
	c.place.drop(unsafe.Add(e, c.maps.ValueOffset), a)
}

func (c *mapCell[K]) clear(p unsafe.Pointer, a *memory.Arena) {
	c.maps.Drop(c.slot(p), a)
	*entry.Bits(p) &^= c.f.Bit
}

// expire removes expired entries. In a large map each call scans only a part, working down from the
// last position. Beyond a few entries, insertions and expired entries pay for the scan, because the sweep
// may visit a hot key every few records. No iteration may be in progress.
func (c *mapCell[K]) expire(p unsafe.Pointer, a *memory.Arena, now int64) {
	const few, parts, perEntry = 64, 16, 8
	s := c.slot(p)
	at := s.Sweep()
	if at == 0 || at > int(s.Count) {
		at = int(s.Count)
	}
	for n, most := 0, max(few, int(s.Count)/parts); n < most && at > 0; n++ {
		if n >= few && n%perEntry == 0 {
			if c.maps.Unswept == 0 {
				break
			}
			c.maps.Unswept--
		}
		at--
		if !c.ttl.expired(*timeAt(c.maps.At(s, a, at)), now) {
			continue
		}
		if s.Count == 1 {
			c.clear(p, a)
			return
		}
		c.maps.Remove(s, a, at)
		c.maps.Unswept++
	}
	s.SetSweep(at)
}

func (c *mapCell[K]) load(src []byte, timed bool, p unsafe.Pointer, a *memory.Arena, now int64) error {
	c.reset(p, a)
	err := c.extend(src, timed, p, a, now)
	if s := c.slot(p); err == nil && s.Paged() {
		n, entries := snapshot.OpenPiece(src)
		mapPatcher{&c.cell, &c.maps}.loaded(s, a, entries, n, timed, now)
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
		*s = hashmap.Slot{}
	} else if s.Paged() {
		c.maps.ResetLog(s, a)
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
		c.maps.Drop(s, a)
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
	key, err := c.key.load(&c.maps, k)
	if err != nil {
		return nil, err
	}
	s := c.slot(p)
	if s.Count > 0 {
		if i, _ := c.maps.Find(s, a, key); i >= 0 {
			return nil, errDuplicateKey
		}
	}
	e := c.maps.Insert(s, a, key)
	if err := c.place.load(v, unsafe.Add(e, c.maps.ValueOffset), a); err != nil {
		c.key.drop(unsafe.Add(e, c.maps.KeyOffset), a)
		s.Count--
		return nil, err
	}
	if c.maps.Timed {
		*timeAt(e) = at
	}
	*entry.Bits(p) |= c.f.Bit
	return rest, nil
}

func (c *mapCell[K]) span(p unsafe.Pointer, frozen bool) memory.Span {
	return c.maps.Span(c.slot(p), frozen)
}
