package heap

import "math/bits"

// This file decides whether a delta is worth writing. A delta has each changed key twice, and makes later checkpoints
// replace bases. From some share of changed keys on, a file with all state is therefore smaller.

const (
	// From fullShare on, a chain would save at most an eighth of the bytes, however large the values are. Below it, a
	// chain writes at most a fifth more than full files, however small they are.
	fullShare = 2.0 / 3
	// sampleKeys puts the standard error of a share at 0.02.
	sampleKeys = 512
	// Above largeKeyBytes in a file for the average key, repeating the keys adds little. The few unchanged keys could
	// then have most of the bytes.
	largeKeyBytes = 256
)

// gainsNothing reports whether a file with all state should take the place of the delta that follows the link.
func (l *link) gainsNothing(p ChainPart) bool {
	// A patch is small although its key has changed.
	if p.HasPatches() || p.Unchanged(l.number) {
		return false
	}
	share, keys := p.ChangedShare(l.number)
	return share >= fullShare && l.fullBytes(p.Bytes()) <= largeKeyBytes*keys
}

// ChangedShare estimates the share of the keys that have changed since an earlier snapshot, and returns the number of
// all keys. It must precede the encoding.
func (f *Frozen) ChangedShare(since uint32) (share float64, keys int64) {
	inTables, entries := f.changedInTables(since)
	inLogs, records := f.changedInLogs(since)
	keys = entries + records
	changed := inTables*float64(entries) + inLogs*float64(records)
	return changed / float64(max(keys, 1)), keys
}

// changedInTables is ChangedShare for the entries. The position of an entry follows from its hash, so the first pages are a
// random sample.
func (f *Frozen) changedInTables(since uint32) (share float64, keys int64) {
	var sampled, changed int
	for i := range f.captures {
		p := &f.captures[i]
		keys += int64(p.used)
		for page := 0; p.used > 0 && page < len(p.array.pages) && sampled < sampleKeys; page++ {
			n, m := f.samplePage(p, uint32(page), since)
			sampled += n
			changed += m
		}
	}
	return float64(changed) / float64(max(sampled, 1)), keys
}

// samplePage counts the entries of a page, and those among them that have changed. It leaves the page unread, and omits
// the positions that the stage has written since the barrier.
func (f *Frozen) samplePage(p *capture, page, since uint32) (entries, changed int) {
	c, a := f.core, p.array
	a.lock(page)
	defer a.unlock(page)
	used := c.usedAmong(a, page, a.allPositions()&^p.savedOf(page).taken)
	for left := used; left != 0; left &= left - 1 {
		if c.entryChangedSince(c.firstEntry(c.pageAt(a, page), left), since) {
			changed++
		}
	}
	return bits.OnesCount64(used), changed
}
