package heap

import (
	"cmp"
	"math"
	"slices"
)

// This file decides which key groups a checkpoint writes in full. The base of a key group is its newest full state in
// the chain, and the files before the oldest base are dropped. When the chain is too large for the state, or has too
// many files, each checkpoint replaces the oldest bases. So no checkpoint takes much longer than the one before it.
//
// The bounds need only what a restore finds in the files, so they hold however short the runs of a job are.

const (
	// Bases are replaced while the chain exceeds link.fullBytes by 1/chainShare, or while it has chainFiles.
	// They are also replaced once the state has fallen to 1/chainShare, because removing a key adds little to a delta.
	chainShare = 2
	chainFiles = 64
	// A checkpoint then replaces at least 1/chainParts of the bases.
	chainParts = 8
	// chainSmallBytes is the chain size up to which one checkpoint replaces all bases.
	chainSmallBytes = 1 << 20
	// The same happens above chainLimit times link.fullBytes. Even changes never get there: if an eighth of the
	// state changes for each checkpoint, the chain peaks at 3.3 times that size.
	chainLimit = 4
)

// groupBase is the base of a key group. The zero value is that of a key group without state in the first file.
type groupBase struct {
	// file is an index into link.files.
	file  int
	bytes int64
	// state is ChainPart.Bytes at the snapshot that wrote the base. For a restored base it is the size of all bases.
	state int64
	// isRestored is true for a base that an earlier run has written.
	isRestored bool
}

// NoteBase implements snapshot.Loader.
func (c *core) NoteBase(group, file int, bytes int64) {
	if c.chain == nil || !c.groups.Contains(group) {
		return
	}
	if c.chain.restored == nil {
		c.chain.restored = make([]groupBase, c.groups.Len())
	}
	c.chain.restored[group-c.groups.First] = groupBase{file: file, bytes: bytes, isRestored: true}
}

// bytes returns the size of all files.
func (l *link) bytes() (n int64) {
	for _, f := range l.files {
		n += f.Size
	}
	return n
}

// baseBytes returns the size of the bases.
func (l *link) baseBytes() (n int64) {
	for _, b := range l.bases {
		n += b.bytes
	}
	return n
}

// fullBytes estimates the size of a file with all state, given ChainPart.Bytes. That is the size of the bases, unless
// the state has grown since they were written. The deltas then hold new keys, which new bases would only write again.
func (l *link) fullBytes(state int64) int64 {
	var grown float64
	for _, b := range l.bases {
		growth := 1.0
		// A restored base does not tell how much memory its state took.
		if !b.isRestored && b.state > 0 {
			growth = max(float64(state)/float64(b.state), 1)
		}
		grown += growth * float64(b.bytes)
	}
	// The bases of a tiny state are mostly framing, which does not grow. State takes more room in memory than in a
	// file, which bounds that error.
	return max(min(int64(grown), state), l.baseBytes())
}

// isDue reports whether the next file must replace bases. A single file never is, although the footer of a tiny one
// exceeds its state.
func (l *link) isDue(state int64) bool {
	full := l.fullBytes(state)
	isTooLarge := len(l.files) > 1 && l.bytes() > full+full/chainShare
	hasTooManyFiles := len(l.files) >= chainFiles
	return isTooLarge || hasTooManyFiles || l.holdsPeak(state)
}

// holdsPeak reports whether a base is from a time with much more state than there is now.
func (l *link) holdsPeak(state int64) bool {
	isFromPeak := func(b groupBase) bool { return b.state > chainShare*state }
	return l.bytes() > chainSmallBytes && slices.ContainsFunc(l.bases, isFromPeak)
}

// isOvergrown reports whether the chain is beyond the bounds that replacing it in parts keeps.
func (l *link) isOvergrown(p ChainPart) bool {
	full := l.fullBytes(p.Bytes())
	if l.number == firstSnapshot { // Most of the bases may have expired while the job was not running.
		full = min(full, p.Bytes())
	}
	isTooLarge := l.bytes() > max(chainLimit*full, chainSmallBytes)
	// Replacing all bases takes up to chainParts checkpoints, and each of them adds a file.
	hasTooManyFiles := len(l.files) > chainFiles+chainParts
	return isTooLarge || hasTooManyFiles
}

// basesToReplace returns the number of key groups whose full state the next file holds. Their share is at least that
// of the state which the last file has changed. Otherwise, if all keys change, eight deltas of the state's size would
// accumulate before any file is dropped.
func (l *link) basesToReplace(state int64) int {
	all := len(l.bases)
	switch {
	case !l.isDue(state):
		return 0
	case l.bytes() <= chainSmallBytes:
		return all
	}
	// The bases in the last file are not changes, so the mean covers only its other key groups.
	last := len(l.files) - 1
	changes, changedGroups := l.files[last].Size, all
	for _, b := range l.bases {
		if b.file == last {
			changes -= b.bytes
			changedGroups--
		}
	}
	meanChanges := float64(changes) / float64(max(changedGroups, 1))
	meanBase := float64(max(l.fullBytes(state), 1)) / float64(all)
	share := min(max(meanChanges/meanBase, 1.0/chainParts), 1)
	return int(math.Ceil(share * float64(all)))
}

// oldestBases returns a flag for each key group, which is true for the n with the oldest bases.
func (l *link) oldestBases(n int) []bool {
	oldest := make([]bool, len(l.bases))
	if n == 0 {
		return oldest
	}
	order := make([]int, len(l.bases))
	for g := range order {
		order[g] = g
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(l.bases[a].file, l.bases[b].file) })
	for _, g := range order[:n] {
		oldest[g] = true
	}
	return oldest
}

// addRewritten sets the flags of the key groups that the store has rewritten since the link, given
// ChainPart.RewriteTimes. It returns the number of all set flags.
func (l *link) addRewritten(whole []bool, times []int64) (n int) {
	for g := range whole {
		whole[g] = whole[g] || l.rewriteTimes != nil && times[g] != l.rewriteTimes[g]
		if whole[g] {
			n++
		}
	}
	return n
}

// replaceBases records the bases that the last file holds, given the size of each key group in that file, and drops
// the files before the oldest base.
func (l *link) replaceBases(whole []bool, sizes []int64, state int64) {
	last := len(l.files) - 1
	first := last
	// The previous link shares the slice, and is needed again if this checkpoint fails.
	l.bases = slices.Clone(l.bases)
	for g := range l.bases {
		if whole[g] {
			l.bases[g] = groupBase{file: last, bytes: sizes[g], state: state}
		}
		first = min(first, l.bases[g].file)
	}
	l.files = l.files[first:]
	for g := range l.bases {
		l.bases[g].file -= first
	}
}
