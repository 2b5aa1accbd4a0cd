package pane

import (
	"bytes"
	"math"
	"sort"
	"unsafe"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/window"
)

// Len returns the number of slices of the current key.
func (s *Store) Len() int {
	if !s.field.Has(s.cur.P) {
		return 0
	}
	return int(s.headOf(s.cur.P).count)
}

// Window returns the accumulator of a window of the current key, merged from its slices in time
// order. The window must not have expired, and the caller must not change the accumulator. ok is
// false if the window holds no record. err is the error of Merge when it is applied slice by slice.
func (s *Store) Window(span window.Span) (acc erased.Ref, ok bool, err error) {
	p, a := s.cur.P, s.cur.Arena
	if !s.field.Has(p) {
		return erased.Ref{}, false, nil
	}
	base, n := s.slices(p, a)
	i := 0
	if *startOf(s.slice(base, 0)) < span.Start {
		i, _ = s.search(base, n, span.Start)
	}
	if i == n || *startOf(s.slice(base, i)) >= span.End {
		return erased.Ref{}, false, nil
	}
	if i+1 == n || *startOf(s.slice(base, i+1)) >= span.End {
		return s.read(s.slice(base, i), a), true, nil
	}
	if s.partials != nil && s.mergeParts(&run{base, n, s.size, s.flat, a, &s.locator}, i, span) {
		return s.merged, true, nil
	}
	s.reset()
	for ; i < n && *startOf(s.slice(base, i)) < span.End; i++ {
		if err := s.fold(s.read(s.slice(base, i), a)); err != nil {
			return erased.Ref{}, false, err
		}
	}
	return s.merged, true, nil
}

// mergeParts computes merged from partial aggregates and reports whether it did. It does not for a
// window of few slices, or if Merge fails: a partial sum may overflow although the window does not.
func (s *Store) mergeParts(r *run, i int, span window.Span) bool {
	if !s.partials.serves(r, i, span) {
		return false
	}
	h := cacheOf(s.headOf(s.cur.P))
	parts, err := s.partials.parts(h, r, i, span)
	if err != nil {
		s.partials.free(h, r.arena)
		return false
	}
	s.reset()
	for _, part := range parts {
		if part.block != 0 && s.fold(s.view(part.bytes(r.arena))) != nil {
			return false
		}
	}
	return true
}

// fold merges other into merged.
func (s *Store) fold(other erased.Ref) error {
	err := s.merge(s.merged, other)
	// A Merge into an empty accumulator may adopt the bytes of the other one. The
	// next Merge, or the next window, would then write into that slice's state.
	if s.flat && alias.Within(*bytesOf(s.merged), *bytesOf(other)) {
		*bytesOf(s.merged) = bytes.Clone(*bytesOf(s.merged))
	}
	return err
}

// mergeBytes implements partials.merge.
func (s *Store) mergeBytes(acc, other []byte) ([]byte, error) {
	if !s.flat {
		return acc, s.merge(s.layout.View(acc), s.view(other))
	}
	*bytesOf(s.acc) = acc
	err := s.merge(s.acc, s.view(other))
	return *bytesOf(s.acc), err
}

// view returns the accumulator that is stored in b, for reading only.
func (s *Store) view(b []byte) erased.Ref {
	if s.flat {
		*bytesOf(s.other) = b[:len(b):len(b)]
		return s.other
	}
	return s.layout.View(b)
}

// reset makes merged an empty accumulator.
func (s *Store) reset() {
	if s.flat {
		b := bytesOf(s.merged)
		*b = (*b)[:0]
	} else {
		s.zero(s.merged.Raw(s.accType))
	}
	s.init(s.merged)
}

// read returns the accumulator of a slice, for reading only.
func (s *Store) read(r unsafe.Pointer, a *memory.Arena) erased.Ref {
	if s.flat {
		return s.view(bytesRefOf(r).bytes(a))
	}
	return s.accOf(r)
}

// Each calls fn with the start and the accumulator of each slice of the
// current key that starts in span, in ascending order. fn must not change them
// or the entry; its error ends the iteration and is returned.
func (s *Store) Each(span window.Span, fn func(start int64, acc erased.Ref) error) error {
	p, a := s.cur.P, s.cur.Arena
	if !s.field.Has(p) {
		return nil
	}
	base, n := s.slices(p, a)
	for i, _ := s.search(base, n, span.Start); i < n; i++ {
		r := s.slice(base, i)
		if *startOf(r) >= span.End {
			break
		}
		if err := fn(*startOf(r), s.read(r, a)); err != nil {
			return err
		}
	}
	return nil
}

// NextEnd returns the earliest window end greater than after among the windows that hold a record
// of the current key. ok is false if there is no such window. The cost does not depend on the
// distance between the end and after.
func (s *Store) NextEnd(after int64) (end int64, ok bool) {
	p := s.cur.P
	if !s.field.Has(p) {
		return 0, false
	}
	base, n := s.slices(p, s.cur.Arena)
	if end, ok = s.EndAfter(*startOf(s.slice(base, 0)), after); ok {
		return end, true
	}
	i := 1
	if n > maxInline {
		i = sort.Search(n, func(i int) bool {
			last, ok := s.windows.LastEnd(*startOf(s.slice(base, i)))
			return ok && last > after
		})
	}
	for ; i < n; i++ {
		if end, ok = s.EndAfter(*startOf(s.slice(base, i)), after); ok {
			return end, true
		}
	}
	return 0, false
}

// FirstStart returns the start of the current key's oldest slice, or math.MaxInt64 if it has none.
func (s *Store) FirstStart() int64 {
	if !s.field.Has(s.cur.P) {
		return math.MaxInt64
	}
	base, _ := s.slices(s.cur.P, s.cur.Arena)
	return *startOf(s.slice(base, 0))
}

// NextExpiry returns the watermark at which Expire will drop the oldest slice of the current key.
// ok is false if the key has no slice.
func (s *Store) NextExpiry() (watermark int64, ok bool) {
	p := s.cur.P
	if !s.field.Has(p) {
		return 0, false
	}
	base, _ := s.slices(p, s.cur.Arena)
	end, ok := s.windows.LastEnd(*startOf(s.slice(base, 0)))
	return windowkind.Expiry(end, s.lateness), ok
}

// Expire drops the slices of the current key whose windows have all expired at
// the watermark, and clears the field when none is left.
func (s *Store) Expire(watermark int64) {
	p, a := s.cur.P, s.cur.Arena
	if !s.field.Has(p) {
		return
	}
	base, n := s.slices(p, a)
	k := 0
	for ; k < n; k++ {
		if e := s.ends(*startOf(s.slice(base, k))); !e.ok || windowkind.Expiry(e.last, s.lateness) > watermark {
			break
		}
	}
	switch {
	case k == n:
		s.clear(p, a)
	case k > 0:
		s.release(base, k, a)
		s.dropFirst(p, a, k)
	}
}

// release frees the bytes of the first n slices.
func (s *Store) release(base unsafe.Pointer, n int, a *memory.Arena) {
	if !s.flat {
		return
	}
	for i := range n {
		a.Free(bytesRefOf(s.slice(base, i)).block)
	}
}
