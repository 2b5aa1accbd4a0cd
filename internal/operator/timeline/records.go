package timeline

import (
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
)

// Records is a Timeline of records of one type.
type Records struct {
	*Timeline
	// Immutable is true if copies of a record share no memory that can be changed.
	Immutable bool
	values    entry.Encoding
	typ       *erased.Type
	// If shares is true, cache holds recently decoded records, so that a record with many partners
	// is decoded once. It is allocated by the first Get.
	shares  bool
	cache   erased.Slice
	decoded unsafe.Pointer
}

const (
	cacheBits  = 9
	cacheSlots = 1 << cacheBits
	// maxCached bounds the bytes of a cached record, both encoded and as a Go value.
	maxCached = 4 << 10
)

func (at location) cacheSlot() uint32 {
	return (uint32(at.block) ^ at.extent) * 0x9e3779b1 >> (32 - cacheBits)
}

// Declare declares a timeline whose handles are bound to cur. declare is state.EncodedMapIn with the
// options of a map state, without a TTL.
func Declare(cur *entry.Cursor, c Config, declare func(*entry.Field) entry.Encoding) *Records {
	l := newTimeline(cur, c)
	values := declare(l.field)
	l.field.SetDetail(c.Detail, c.Changed)
	t := values.Type()
	immutable := alias.Immutable(t.Reflect)
	return &Records{Timeline: l, Immutable: immutable, values: values, typ: t, decoded: t.NewPadded(), shares: immutable && !c.Waits && t.Size <= maxCached}
}

// Add adds a copy of *v after the records with the same or an earlier time.
func (r *Records) Add(time, note int64, v unsafe.Pointer) error {
	b, err := r.values.Encode(v)
	if err != nil {
		return err
	}
	return r.addCurrent(time, note, b)
}

// Added is Get for the record of the last Add, which must not have been removed.
func (r *Records) Added() (unsafe.Pointer, error) { return r.Get(&r.added.Item) }

// Get returns the record of an item. The pointer is valid until the next call, and the caller must
// not write through it. A copy of the value belongs to the caller.
func (r *Records) Get(it *Item) (unsafe.Pointer, error) {
	l, v, slot := r.Timeline, r.decoded, int(it.cacheSlot())
	if it.onDisk() {
		r.typ.Clear(v, 1)
		return v, r.values.Decode(it.diskRecord(), v)
	}
	if l.cached[slot] == it.location {
		return r.typ.At(r.cache, slot), nil
	}
	src := it.bytes(l.cur.Arena)
	caches := r.shares && len(src) <= maxCached
	if caches {
		if r.cache.Len == 0 {
			r.cache = r.typ.Make(cacheSlots)
			r.cache.Len = cacheSlots
		}
		v, l.cached[slot] = r.typ.At(r.cache, slot), location{}
	}
	r.typ.Clear(v, 1)
	err := r.values.Decode(src, v)
	if caches && err == nil {
		l.cached[slot] = it.location
	}
	return v, err
}
