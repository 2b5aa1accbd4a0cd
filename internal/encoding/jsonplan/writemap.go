package jsonplan

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// writeMap appends the entries of a map in the order of their keys.
func (f *field) writeMap(dst []byte, at unsafe.Pointer, depth int) ([]byte, bool) {
	if erased.RawMapLen(at) == 0 {
		return append(dst, "{}"...), true
	}
	switch f.native {
	case typewalk.StringMap:
		return writeNative(f, dst, *(*map[string]string)(at), depth)
	case typewalk.Int64Map:
		return writeNative(f, dst, *(*map[string]int64)(at), depth)
	case typewalk.IntMap:
		return writeNative(f, dst, *(*map[string]int)(at), depth)
	case typewalk.Float64Map:
		return writeNative(f, dst, *(*map[string]float64)(at), depth)
	case typewalk.BoolMap:
		return writeNative(f, dst, *(*map[string]bool)(at), depth)
	case typewalk.AnyMap:
		return writeNative(f, dst, *(*map[string]any)(at), depth)
	}
	return f.writeReflected(dst, at, depth)
}

const (
	// smallMap bounds the number of keys in field.known, and gives the size of the buffers on the stack.
	smallMap = 16
	// maxKnownKey bounds the length of a key in field.known.
	maxKnownKey = 128
	// relearnEvery is the average number of maps with other keys after which field.known is replaced. Maps whose keys always
	// differ must rarely pay for that.
	relearnEvery = 1024
)

// knownKey is a key of an earlier map. member is its encoding with the colon.
type knownKey struct{ key, member string }

// writeNative first tries the keys of an earlier map. The maps of a field mostly have the same keys, and looking them
// up is faster than iterating, sorting and escaping. It hides the addresses of the values, as readNative does.
func writeNative[V any](f *field, dst []byte, m map[string]V, depth int) (_ []byte, ok bool) {
	known := f.known.Load()
	if known == nil || len(*known) != len(m) {
		return writeSorted(f, dst, m, depth)
	}
	var values [smallMap]V
	for i, k := range *known {
		if values[i], ok = m[k.key]; !ok {
			return writeSorted(f, dst, m, depth)
		}
	}
	separator := byte('{')
	for i, k := range *known {
		dst = append(append(dst, separator), k.member...)
		separator = ','
		if at := unsafe.Pointer(&values[i]); f.native == typewalk.StringMap {
			dst = AppendString(dst, *(*string)(at))
		} else if dst, ok = f.elem.write(dst, erased.BorrowRaw(at), depth); !ok {
			return dst, false
		}
	}
	return append(dst, '}'), true
}

// writeSorted is writeNative for a map with unknown keys.
func writeSorted[V any](f *field, dst []byte, m map[string]V, depth int) (_ []byte, ok bool) {
	keys := slices.Grow(make([]string, 0, 4*smallMap), len(m))
	for key := range m {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	if len(keys) <= smallMap && (f.known.Load() == nil || rand.N(relearnEvery) == 0) {
		f.learn(keys)
	}
	separator := byte('{')
	for _, key := range keys {
		dst = append(AppendString(append(dst, separator), key), ':')
		separator = ','
		value := m[key]
		if dst, ok = f.elem.write(dst, erased.BorrowRaw(unsafe.Pointer(&value)), depth); !ok {
			return dst, false
		}
	}
	return append(dst, '}'), true
}

// learn replaces f.known with copies of the sorted keys.
func (f *field) learn(keys []string) {
	if slices.ContainsFunc(keys, func(key string) bool { return len(key) > maxKnownKey }) {
		return
	}
	known := make([]knownKey, len(keys))
	for i, key := range keys {
		known[i] = knownKey{strings.Clone(key), string(AppendString(nil, key)) + ":"}
	}
	f.known.Store(&known)
}

// memberSpan locates an encoded map entry and its comma. The key, with its quotes, ends at colon.
type memberSpan struct{ start, colon, end int }

// writeReflected appends the entries in the order of iteration, and then sorts them by their keys.
func (f *field) writeReflected(dst []byte, at unsafe.Pointer, depth int) (_ []byte, ok bool) {
	n := erased.RawMapLen(at)
	dst = append(dst, '{')
	first := len(dst)
	spans := slices.Grow(make([]memberSpan, 0, smallMap), n)
	e := f.entries.Take()
	*(*unsafe.Pointer)(e.MapAt) = *(*unsafe.Pointer)(at)
	for it := e.Map.MapRange(); it.Next(); {
		e.Key.SetIterKey(it)
		e.Value.SetIterValue(it)
		start := len(dst)
		if dst, ok = f.key.writeKey(dst, e.KeyAt, n > 1); !ok {
			return dst, false
		}
		colon := len(dst)
		if dst, ok = f.elem.write(append(dst, ':'), e.ValueAt, depth); !ok {
			return dst, false
		}
		dst = append(dst, ',')
		spans = append(spans, memberSpan{start, colon, len(dst)})
	}
	f.entries.Release(e)
	if n > 1 {
		var ok bool
		if dst, ok = sortMembers(dst, first, spans); !ok {
			return dst, false
		}
	}
	dst[len(dst)-1] = '}'
	return dst, true
}

// writeKey appends a map key. If the key will be sorted, it declines escapes, which would change
// the order.
func (f *field) writeKey(dst []byte, at unsafe.Pointer, sorted bool) (_ []byte, ok bool) {
	if f.isIntegerKey() {
		return f.writeQuoted(dst, at)
	}
	start := len(dst)
	dst, ok = f.write(dst, at, 0)
	return dst, ok && (!sorted || bytes.IndexByte(dst[start:], '\\') < 0)
}

// sortMembers sorts the members that fill dst from position first. It declines equal names, which
// the library orders by their Go keys.
func sortMembers(dst []byte, first int, spans []memberSpan) (_ []byte, ok bool) {
	unsorted := dst
	compare := func(a, b memberSpan) int {
		return bytes.Compare(unsorted[a.start:a.colon-1], unsorted[b.start:b.colon-1])
	}
	slices.SortFunc(spans, compare)
	for i, s := range spans {
		if i > 0 && compare(spans[i-1], s) == 0 {
			return dst, false
		}
		dst = append(dst, unsorted[s.start:s.end]...)
	}
	copy(dst[first:], dst[len(unsorted):])
	return dst[:len(unsorted)], true
}
