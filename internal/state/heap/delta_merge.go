package heap

import (
	"slices"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// Tiny deltas would reach chainFiles long before their size justifies a new base. A checkpoint therefore merges the
// last of them: it writes its delta against the snapshot before them, from memory, and drops their files.
//
// Merges work like the carries of a counter. A delta has level 0, and mergeWidth deltas of one level become one of
// the next. After n checkpoints the chain has O(log n) such files, and each change has been written O(log n) times.

const (
	mergeWidth = 4
	// A delta is tiny below 1/tinyShare of the base. Larger deltas cause a rewrite by their size before their number does.
	tinyShare = chainShare * chainFiles
)

// tinyDelta describes a file that a merge may replace.
type tinyDelta struct {
	// since is the snapshot that the files before it hold.
	since uint32
	level int
}

// mergeFrom returns the oldest snapshot against which a delta after l may be written.
func (l *link) mergeFrom() uint32 {
	if len(l.tiny) == 0 {
		return l.number
	}
	return l.tiny[0].since
}

// beforeMerge returns the link without the deltas that the delta of p replaces, and the level of that delta.
func (l *link) beforeMerge(p ChainPart) (rest *link, level int) {
	const replaced = mergeWidth - 1
	rest = new(*l)
	// A delta cannot be merged if the store no longer knows the removals since its snapshot. Those are the oldest
	// deltas, so tiny still describes the last files.
	rest.tiny = slices.DeleteFunc(slices.Clone(l.tiny), func(d tinyDelta) bool { return !p.CanEncodeDelta(d.since) })
	// Levels never rise toward the end of the chain, so it is enough to check the first replaced delta.
	for first := len(rest.tiny) - replaced; first >= 0 && rest.tiny[first].level == level; first -= replaced {
		rest.number = rest.tiny[first].since
		rest.tiny = rest.tiny[:first]
		rest.files = rest.files[:len(rest.files)-replaced]
		level++
	}
	return rest, level
}

// tinyAfter returns link.tiny for the link that adds the delta f to l.
func (l *link) tinyAfter(f snapshot.File, level int) []tinyDelta {
	if f.Size >= l.baseBytes()/tinyShare {
		// A merge replaces only the last files, so the tiny deltas before this one stay as they are.
		return nil
	}
	// Other links share the array, so append must copy it.
	return append(slices.Clip(l.tiny), tinyDelta{l.number, level})
}
