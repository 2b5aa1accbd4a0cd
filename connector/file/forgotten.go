package file

import (
	"crypto/sha256"
	"encoding/binary"
	"time"
)

// forgottenFiles describes the files that a restored state may have read without remembering them. Earlier releases
// forgot each file that was modified before a horizon, and a wrapper of the source can set a horizon too.
type forgottenFiles struct {
	horizon time.Time
	// notes holds the notes from which the other fields derive, for a snapshot that precedes the first listing.
	notes []Info
	// skipped holds paths before the horizon that have never been read.
	skipped map[string]bool
	// filter is a Bloom filter, or empty. If hasFilter is true, it holds the paths of all forgotten files that were
	// modified at or after since.
	filter    []byte
	hasFilter bool
	since     time.Time
}

// forgottenIn returns nil if a state has no horizon.
func forgottenIn(e *Enumeration) *forgottenFiles {
	if e.Horizon.IsZero() {
		return nil
	}
	g := &forgottenFiles{horizon: e.Horizon, skipped: map[string]bool{}}
	for _, note := range e.notes {
		switch kind, text := cutNote(note); kind {
		case skippedNote:
			g.skipped[text] = true
		case filterNote:
			g.filter, g.hasFilter, g.since = []byte(text), true, note.ModTime
		case horizonNote:
			if e.Horizon.After(note.ModTime) { // A wrapper has declared all earlier files as handled, also the unread ones.
				return &forgottenFiles{horizon: e.Horizon}
			}
		default:
			continue
		}
		g.notes = append(g.notes, note)
	}
	return g
}

// mayHold reports whether a file that is not remembered may have been read. g may be nil.
func (g *forgottenFiles) mayHold(f Info) bool {
	if g == nil || !f.ModTime.Before(g.horizon) || g.skipped[f.Path] {
		return false
	}
	return !g.hasFilter || f.ModTime.Before(g.since) || g.filterHas(f.Path)
}

// filterHas reports whether all three bits of a path are set.
func (g *forgottenFiles) filterHas(path string) bool {
	if len(g.filter) == 0 {
		return false
	}
	sum := sha256.Sum256([]byte(path))
	for i := range 3 {
		bit := binary.LittleEndian.Uint64(sum[8*i:]) % uint64(8*len(g.filter))
		if g.filter[bit/8]&(1<<(bit%8)) == 0 {
			return false
		}
	}
	return true
}
