package pane

// windowEnds holds the ends of the first and the last window that cover a time. ok is false if no
// window covers it.
type windowEnds struct {
	at, first, last int64
	ok              bool
}

// ends returns the window ends of a time. All keys ask for the same few times, so the store caches them.
func (s *Store) ends(at int64) *windowEnds {
	e := &s.knownEnds[uint64(at)*0x9E3779B97F4A7C15>>58]
	if e.at != at || !e.ok {
		e.at = at
		e.first, _ = s.windows.FirstEnd(at)
		e.last, e.ok = s.windows.LastEnd(at)
	}
	return e
}

// EndsAt reports whether at is the last millisecond of a window.
func (s *Store) EndsAt(at int64) bool {
	e := s.ends(at)
	return e.ok && e.first == at+1
}

// EndAfter is that method of windowkind.Assigner for the start of a slice.
func (s *Store) EndAfter(start, after int64) (end int64, ok bool) {
	switch e := s.ends(start); {
	case !e.ok || after >= e.last:
		return 0, false
	case after < e.first:
		return e.first, true
	}
	return s.windows.EndAfter(start, after)
}
