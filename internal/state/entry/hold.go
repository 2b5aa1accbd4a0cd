package entry

// Hold keeps values whose time to live has run out on the wall clock. It never changes, because a snapshot uses the
// Hold of its barrier on another goroutine.
type Hold interface {
	// Keeps reports whether a value that was last accessed at the time at must stay at now. All times are in
	// milliseconds. value is the content of a state.Value[[]byte]; for other states it has no meaning.
	Keeps(at, lifetime, now int64, value []byte) bool
}
