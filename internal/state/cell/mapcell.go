package cell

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

// TimeAt returns the time of last access with which a field or a map entry begins if it has a TTL.
func TimeAt(p unsafe.Pointer) *int64 { return (*int64)(p) }

// Map is the storage of a map state.
type Map[K comparable] struct {
	cell
	Maps hashmap.Maps
	key  MapKey[K]
	// plain is true if the snapshot encoding of the entries equals their bytes in memory.
	plain bool
	// compact is hashmap.Config.Compact.
	compact bool
	// Direct is true if the entries hold their values as Go values, without a time. Get and Put then save a
	// tenth of their time by copying them themselves.
	Direct bool
	// LastRead is one more than the position that the last Get found, or 0. It is only a hint: the
	// position may belong to another map or another key by now.
	LastRead int
	disk     diskMap
	Err      error
}

// NewMap declares a map.
func NewMap[K comparable](r *Registry, name string, values *anycodec.Type, o Options) *Map[K] {
	o = r.withStoredForm(name, o)
	c := &Map[K]{cell: r.cell(o)}
	c.Field = &entry.Field{Name: name, Kind: entry.Map, TTL: o.TTL.On(), Size: mapSlotSize}
	r.Declare(c.Field, o, func() (err error) {
		if err = c.initKey(o); err != nil {
			return err
		}
		if c.Representation, err = representationOf(r.shared(values), o); err == nil {
			c.compact = o.Packing == Compact && !c.TTL.On() && max(c.Place.slot, c.Place.mem) > memory.MinWidth
			c.adopt()
		}
		return err
	})
	return c
}

func (c *Map[K]) initKey(o Options) (err error) {
	c.key, err = NewMapKey[K](o.KeyCodec)
	c.key.Size = max(c.key.Size, 0) // A negative size also means that the size varies.
	c.key.Format.Size = c.key.Size
	return err
}

// adopt completes the field for the representation, after initKey.
func (c *Map[K]) adopt() {
	c.layOut()
	c.Field.Format = c.Place.Format
	c.Field.Key = c.key.Format
	c.Field.Type = c.Place.Type
	c.Place.state = c.Field.Name
	c.Field.Format.Size, c.Field.ItemSize = 0, c.Place.Format.Size
	c.Field.Load, c.Field.Clear = c.load, c.clear
	c.Field.Convert, c.Field.Patcher = c.convert, mapPatcher{&c.cell, &c.Maps}
	c.disk.cell = &c.cell
	all := mapEntries{&c.cell, &c.Maps, c.plain}
	c.Field.Append = all.appendTo
	c.Field.Collection = &entry.Collection{Shape: entry.Sorted, Order: c.key.order, Write: all.write, Extend: c.extend, Bytes: all.bytes, Busy: c.Maps.IsWalking}
	c.prefetch(c.span)
	c.serveMap(reflect.TypeFor[K](), func(encoded []byte) (reflect.Value, error) {
		k, err := c.key.Decode(encoded)
		return reflect.ValueOf(&k).Elem(), err
	})
	if c.TTL.On() {
		c.Field.Expire = c.expire
		c.Field.ExpireAll = c.expireAll
		c.Field.Prune = c.TTL.pruneElements(c.key.Size, c.Place.Format.Size)
	}
}

func (c *Map[K]) layOut() {
	if c.compact {
		c.Place.slot = memory.MinWidth
		if c.Place.layout != nil {
			c.Place.Class = Varints
		}
	}
	config := hashmap.Config{
		Cursor: c.Cursor, Timed: c.TTL.On(), KeySize: c.key.Size, ValueSize: c.Place.slot,
		Order: c.key.order, Signed: c.key.signed, Compact: c.compact,
	}
	if c.key.Size == 0 || c.Place.Class != Inline {
		config.Release = c.releaseEntry
	}
	t := &c.Maps
	t.Init(config)
	c.Direct = c.Place.Class == Inline && !config.Timed
	// A memory.ByteString has no fixed size, and sizes that are not a multiple of 8 are padded.
	c.plain = c.Place.Class == Inline && c.Place.layout.Plain() &&
		uintptr(c.key.Size)+uintptr(c.Place.layout.Size()) == t.ValueOffset+c.Place.slot-t.KeyOffset
}

// Slot returns the map's part of an entry. Its contents are valid only if the entry has the field.
func (c *Map[K]) Slot(p entry.Ptr) *hashmap.Slot { return (*hashmap.Slot)(c.Field.At(p)) }

// Find returns the position and the entry of k in the map of a state entry, or
// -1 if it is not there.
func (c *Map[K]) Find(p entry.Ptr, k K) (i int, e unsafe.Pointer, err error) {
	if !c.Field.Has(p) {
		return -1, nil, nil
	}
	if c.key.native {
		if c.Slot(p).Paged() && c.Cursor.Arena.Live() >= hashmap.MinPrefetched {
			c.Maps.PrefetchUpcoming(c.Field, *(*uint64)(unsafe.Pointer(&k)))
		}
		i, e = c.Maps.FindWord(c.Slot(p), c.Cursor.Arena, *(*uint64)(unsafe.Pointer(&k)))
		return i, e, nil
	}
	key, err := c.key.key(&c.Maps, k)
	if err != nil {
		return -1, nil, err
	}
	i, e = c.Maps.Find(c.Slot(p), c.Cursor.Arena, key)
	return i, e, nil
}

// FindAgain is Find for a write. If the last Get found the same key, it needs no lookup.
func (c *Map[K]) FindAgain(p entry.Ptr, k K) (i int, e unsafe.Pointer, err error) {
	i, c.LastRead = c.LastRead-1, 0
	s, t, a := c.Slot(p), &c.Maps, c.Cursor.Arena
	if i < 0 || !c.Field.Has(p) || i >= int(s.Count) {
		return c.Find(p, k)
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
	return c.Find(p, k)
}

// read applies the TTL effects of reading e, the i-th entry: it removes an expired entry and, with
// OnReadAndWrite, renews a live entry.
func (c *Map[K]) read(s *hashmap.Slot, i int, e unsafe.Pointer) {
	a, at := c.Cursor.Arena, *TimeAt(e)
	if c.TTL.expired(at, c.Cursor.Now) {
		c.removeAt(s, i)
	} else if c.TTL.OnRead && c.TTL.afterRead(at) != at {
		*TimeAt(c.Maps.Own(s, a, i, e)) = c.TTL.Renewed(at)
	}
}

// Contains reports whether k has a value in the current map. For a TTL, it counts as a read.
func (c *Map[K]) Contains(k K) (bool, error) {
	p := c.Cursor.P
	if p == nil {
		return false, ErrNoKey
	}
	if c.Field.Spilled(p) > 0 {
		_, ok, err := c.findSpilled(p, k)
		return ok, err
	}
	i, e, err := c.Find(p, k)
	if i < 0 || !c.Maps.Timed {
		return i >= 0, err
	}
	ok := c.TTL.Visible(*TimeAt(e), c.Cursor.Now)
	c.read(c.Slot(p), i, e)
	return ok, nil
}

// Remove removes k from the current map, if it is there.
func (c *Map[K]) Remove(k K) error {
	p := c.Cursor.P
	if p == nil {
		return ErrNoKey
	}
	if c.Field.Spilled(p) > 0 {
		key, err := c.key.Bytes(k)
		if err == nil {
			c.disk.remove(p, key)
		}
		return err
	}
	i, _, err := c.FindAgain(p, k)
	if i >= 0 {
		c.removeAt(c.Slot(p), i)
	}
	return err
}

// removeAt removes an entry of the current map. Removing the last entry frees the map.
func (c *Map[K]) removeAt(s *hashmap.Slot, i int) {
	if s.Count == 1 {
		c.clear(c.Cursor.P, c.Cursor.Arena)
		return
	}
	c.Maps.Remove(s, c.Cursor.Arena, i)
}

// Len returns the number of visible entries, in memory or on disk.
func (c *Map[K]) Len(p entry.Ptr) int {
	if !c.Field.Has(p) {
		return c.LenOnDisk(p)
	}
	s, a := c.Slot(p), c.Cursor.Arena
	if !c.Maps.Timed || c.TTL.Lenient {
		return int(s.Count)
	}
	n := 0
	for i := range int(s.Count) {
		if c.TTL.Visible(*TimeAt(c.Maps.At(s, a, i)), c.Cursor.Now) {
			n++
		}
	}
	return n
}

// IsEmpty removes expired entries until it finds a visible entry.
func (c *Map[K]) IsEmpty(p entry.Ptr) bool {
	if c.Field.Has(p) && !c.Maps.Timed {
		return false
	}
	s := c.Slot(p)
	for i := int(s.Count) - 1; i >= 0 && c.Field.Has(p); i-- {
		at := *TimeAt(c.Maps.At(s, c.Cursor.Arena, i))
		if !c.IsHidden(at) {
			return false
		}
		if c.TTL.expired(at, c.Cursor.Now) {
			c.removeAt(s, i)
		}
	}
	return c.disk.isEmpty(p)
}

// dropExpired removes all expired entries of the current map.
func (c *Map[K]) dropExpired(p entry.Ptr) {
	s, a := c.Slot(p), c.Cursor.Arena
	for i := int(s.Count) - 1; i >= 0; i-- {
		if c.TTL.expired(*TimeAt(c.Maps.At(s, a, i)), c.Cursor.Now) {
			c.removeAt(s, i)
		}
	}
}

func (c *Map[K]) releaseEntry(e unsafe.Pointer, a *memory.Arena) {
	c.key.drop(unsafe.Add(e, c.Maps.KeyOffset), a)
	c.Place.drop(unsafe.Add(e, c.Maps.ValueOffset), a)
}

func (c *Map[K]) clear(p entry.Ptr, a *memory.Arena) {
	c.Maps.Drop(c.Slot(p), a)
	c.Maps.ForgetWalks(c.Slot(p))
	*entry.Bits(p) &^= c.Field.Bit
}

// expire removes expired entries. In a large map each call scans only a part, working down from the
// last position. Beyond a few entries, insertions and expired entries pay for the scan, because the sweep
// may visit a hot key every few records. No iteration may be in progress.
func (c *Map[K]) expire(p entry.Ptr, a *memory.Arena, now int64) {
	const few, parts, perEntry, many = 64, 16, 8, 1 << 16
	s := c.Slot(p)
	at := s.Sweep()
	if at == 0 || at > int(s.Count) {
		at = int(s.Count)
	}
	most := max(few, int(s.Count)/parts)
	if !c.TTL.Lenient {
		// In a large table, the sweep visits a key rarely. A map that gains 1,000 entries between two visits would
		// grow to 16,000 entries before a sixteenth of it makes up for them.
		most = max(most, many)
	}
	for n := 0; n < most && at > 0; n++ {
		if n >= few && n%perEntry == 0 {
			if c.Maps.Unswept == 0 {
				break
			}
			c.Maps.Unswept--
		}
		at--
		if !c.TTL.expired(*TimeAt(c.Maps.At(s, a, at)), now) {
			continue
		}
		if s.Count == 1 {
			c.clear(p, a)
			return
		}
		c.Maps.Remove(s, a, at)
		c.Maps.Unswept++
	}
	s.SetSweep(at)
}

// expireAll implements entry.Field.ExpireAll.
func (c *Map[K]) expireAll(p entry.Ptr, a *memory.Arena, now int64) {
	s := c.Slot(p)
	for at := int(s.Count) - 1; at >= 0; at-- {
		switch {
		case !c.TTL.expired(*TimeAt(c.Maps.At(s, a, at)), now):
		case s.Count == 1:
			c.clear(p, a)
		default:
			c.Maps.Remove(s, a, at)
		}
	}
}

func (c *Map[K]) load(src []byte, timed bool, p entry.Ptr, a *memory.Arena, now int64) error {
	c.reset(p, a)
	err := c.extend(src, timed, p, a, now)
	if s := c.Slot(p); err == nil && s.Paged() {
		n, entries := snapshot.OpenPiece(src)
		mapPatcher{&c.cell, &c.Maps}.loaded(s, a, entries, n, timed, now)
	}
	return err
}

// extend implements entry.Collection.Extend. Afterwards the changes of the map are not known.
func (c *Map[K]) extend(src []byte, timed bool, p entry.Ptr, a *memory.Arena, now int64) error {
	n, src, err := CutCount(src)
	if err != nil {
		return err
	}
	s := c.Slot(p)
	if !c.Field.Has(p) {
		*s = hashmap.Slot{}
	} else if s.Paged() {
		c.Maps.ResetLog(s, a)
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
		c.Maps.Drop(s, a)
		*entry.Bits(p) &^= c.Field.Bit
	}
	return err
}

var errDuplicateKey = errors.New("duplicate map key")

// loadEntry decodes one entry, puts it into the map unless it has expired,
// and returns what follows it.
func (c *Map[K]) loadEntry(src []byte, timed bool, p entry.Ptr, a *memory.Arena, now int64) ([]byte, error) {
	at, src, err := c.loadTime(src, timed, now)
	if err != nil {
		return nil, err
	}
	k, src, err := snapshot.Item(src, c.key.Size)
	if err != nil {
		return nil, err
	}
	v, rest, err := snapshot.Item(src, c.Place.Format.Size)
	if err != nil || c.expiredAt(at, now) {
		return rest, err
	}
	key, err := c.key.load(&c.Maps, k)
	if err != nil {
		return nil, err
	}
	s := c.Slot(p)
	if s.Count > 0 {
		if i, _ := c.Maps.Find(s, a, key); i >= 0 {
			return nil, errDuplicateKey
		}
	}
	if c.Place.Class == Varints {
		v, err = c.loadVarints(v)
		if err != nil {
			return nil, err
		}
	}
	e := c.Maps.Insert(s, a, key, len(v))
	if c.compact {
		c.Place.store(unsafe.Add(e, c.Maps.ValueOffset), c.Maps.Width(s), a, false, v)
	} else if err := c.Place.load(v, unsafe.Add(e, c.Maps.ValueOffset), a); err != nil {
		c.key.drop(unsafe.Add(e, c.Maps.KeyOffset), a)
		s.Count--
		return nil, err
	}
	if c.Maps.Timed {
		*TimeAt(e) = at
	}
	*entry.Bits(p) |= c.Field.Bit
	return rest, nil
}

func (c *Map[K]) span(p entry.Ptr, frozen bool) memory.Span {
	return c.Maps.Span(c.Slot(p), frozen)
}
