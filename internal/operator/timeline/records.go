package timeline

import (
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
	decoded erased.Ref
}

const (
	cacheBits  = 9
	cacheSlots = 1 << cacheBits
	// maxCached bounds the bytes of a cached record, both encoded and as a Go value.
	maxCached = 4 << 10
)

// cacheKey identifies a record by its location, or by the id that GetOutside has received.
type cacheKey struct {
	location
	id uint64
}

func (at location) cacheSlot() uint32 {
	return (uint32(at.block) ^ at.extent) * 0x9e3779b1 >> (32 - cacheBits)
}

// Declare declares a timeline whose handles are bound to cur. declare is cell.NewEncodedMap with the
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
func (r *Records) Add(time, note int64, v erased.Ref) error {
	b, err := r.values.Encode(v)
	if err != nil {
		return err
	}
	return r.AddEncoded(time, note, b)
}

// Encode returns the encoding of *v, which is valid until the next call of Encode or Add, or a change of *v.
func (r *Records) Encode(v erased.Ref) ([]byte, error) { return r.values.Encode(v) }

// Added is Get for the record of the last Add, which must not have been removed.
func (r *Records) Added() (erased.Ref, error) { return r.Get(&r.added.Item) }

// Get returns the record of an item. The pointer is valid until the next call, and the caller must
// not write through it. A copy of the value belongs to the caller.
func (r *Records) Get(it *Item) (erased.Ref, error) {
	if it.onDisk() {
		r.typ.Clear(r.decoded)
		return r.decoded, r.values.Decode(it.diskRecord(), r.decoded)
	}
	key, slot := cacheKey{location: it.location}, int(it.cacheSlot())
	if r.cached[slot] == key {
		return r.typ.At(r.cache, slot), nil
	}
	return r.decode(key, slot, it.bytes(r.cur.Arena))
}

// Encoded returns the encoding of the record of an item, which is valid until the timeline changes. It returns nil for
// a record on disk, because another read could overwrite its bytes.
func (r *Records) Encoded(it *Item) []byte {
	if it.onDisk() {
		return nil
	}
	return it.bytes(r.cur.Arena)
}

// GetOutside is Get for an encoded record that is in no timeline. id is not 0, and no other record ever has it.
func (r *Records) GetOutside(id uint64, src []byte) (erased.Ref, error) {
	key, slot := cacheKey{id: id}, int(id*0x9e3779b97f4a7c15>>(64-cacheBits))
	if r.cached[slot] == key {
		return r.typ.At(r.cache, slot), nil
	}
	return r.decode(key, slot, src)
}

// decode decodes a record, into a slot of the cache if the record can be shared.
func (r *Records) decode(key cacheKey, slot int, src []byte) (erased.Ref, error) {
	v, caches := r.decoded, r.shares && len(src) <= maxCached
	if caches {
		if r.cache.Len == 0 {
			r.cache = r.typ.Make(cacheSlots)
			r.cache.Len = cacheSlots
		}
		v, r.cached[slot] = r.typ.At(r.cache, slot), cacheKey{}
	}
	r.typ.Clear(v)
	err := r.values.Decode(src, v)
	if caches && err == nil {
		r.cached[slot] = key
	}
	return v, err
}
