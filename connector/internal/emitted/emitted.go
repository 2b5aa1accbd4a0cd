// Package emitted lets a source follow the positions of a splitreader.Reader one split at a time. The reader's
// Snapshot has them too, but its cost grows with the number of splits.
package emitted

import "github.com/weirstream/weir/connector"

// Context is a context for splitreader.New and splitreader.NewWith. It takes the place of an option, which would be a
// public name that only Weir's own sources need.
type Context struct {
	connector.ReaderContext
	// Moved is called within Poll, after each call of a split's method At, with the position of that call.
	Moved func(split string, position int64)
	// Emitting is called within Poll, with the Ends of the records that it emits. It may be nil.
	Emitting func(split string, ends []int64)
}
