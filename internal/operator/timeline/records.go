package timeline

import (
	"reflect"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// Records is a Timeline of records of type T.
type Records[T any] struct {
	// Line is a named field, because embedding would compile each of its methods for every T.
	Line *Timeline
	// Immutable is true if copies of a record share no memory that can be changed.
	Immutable bool
	values    entry.Values[T]
	// If shares is true, cache holds recently decoded records, so that a record with many partners
	// is decoded once. It is allocated by the first Get.
	shares  bool
	cache   *[cacheSlots]T
	decoded T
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

// Declare declares a timeline in r, whose handles are bound to cur. The options are those of a map
// state, without a TTL.
func Declare[T any](r *state.Registry, cur *entry.Cursor, c Config, opts ...state.Option) *Records[T] {
	l, t := newTimeline(cur, c), reflect.TypeFor[T]()
	values := state.EncodedMapIn[T](r, l.field, opts...)
	l.field.SetDetail(c.Detail, c.Changed)
	immutable := alias.Immutable(t)
	return &Records[T]{Line: l, Immutable: immutable, values: values, shares: immutable && !c.Waits && t.Size() <= maxCached}
}

// Add adds a copy of *v after the records with the same or an earlier time.
func (r *Records[T]) Add(time, note int64, v *T) error {
	b, err := r.values.Encode(v)
	if err != nil {
		return err
	}
	return r.Line.addCurrent(time, note, b)
}

// Added is Get for the record of the last Add, which must not have been removed.
func (r *Records[T]) Added() (*T, error) { return r.Get(&r.Line.added.Item) }

// Get returns the record of an item. The pointer is valid until the next call, and the caller must
// not write through it. A copy of the value belongs to the caller.
func (r *Records[T]) Get(it *Item) (*T, error) {
	l, v, slot := r.Line, &r.decoded, it.cacheSlot()
	if it.onDisk() {
		*v = *new(T)
		return v, r.values.Decode(it.diskRecord(), v)
	}
	if l.cached[slot] == it.location {
		return &r.cache[slot], nil
	}
	src := it.bytes(l.cur.Arena)
	caches := r.shares && len(src) <= maxCached
	if caches {
		if r.cache == nil {
			r.cache = new([cacheSlots]T)
		}
		v, l.cached[slot] = &r.cache[slot], location{}
	}
	*v = *new(T)
	err := r.values.Decode(src, v)
	if caches && err == nil {
		l.cached[slot] = it.location
	}
	return v, err
}
