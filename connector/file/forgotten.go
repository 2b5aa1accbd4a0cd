package file

import (
	"crypto/sha256"
	"encoding/binary"
	"time"
)

const (
	// filterBytes is the size of the filter. With 3 bits per path, it takes 1% of unknown paths for known ones
	// when it holds 20,000 paths, and 32% when it holds 100,000.
	filterBytes = 32 << 10
	// maxDeleted is how many deleted files the filter may hold before it is rebuilt. Without a rebuild, a job that
	// reads and deletes one file per second would fill the filter within a week.
	maxDeleted = 20_000
)

// forgottenFiles summarizes, in constant space, the files that seenFiles has dropped. It may take an unknown file
// for a dropped one, but never the reverse.
type forgottenFiles struct {
	// valid is false before the first listing, unless the restored state had a summary.
	valid bool
	// filter is a Bloom filter of paths, or empty. It holds the old files of the last listing, and all dropped files
	// that were modified at or after since.
	filter []byte
	since  time.Time
	// added counts the paths in the filter, and listed the old files in the last listing.
	added, listed int64
}

// bitsOf returns the three bits of a path in a filter that is not empty.
func (g *forgottenFiles) bitsOf(path string) (bits [3]int) {
	sum := sha256.Sum256([]byte(path))
	for i := range bits {
		bits[i] = int(binary.LittleEndian.Uint64(sum[8*i:]) % uint64(8*len(g.filter)))
	}
	return bits
}

// mayHold returns false only if the path was not added.
func (g *forgottenFiles) mayHold(path string) bool {
	if len(g.filter) == 0 {
		return false
	}
	for _, bit := range g.bitsOf(path) {
		if g.filter[bit/8]&(1<<(bit%8)) == 0 {
			return false
		}
	}
	return true
}

// excludes reports whether f is certainly not a dropped file.
func (g *forgottenFiles) excludes(f Info) bool {
	return !f.ModTime.Before(g.since) && !g.mayHold(f.Path)
}

func (g *forgottenFiles) add(path string) {
	if len(g.filter) == 0 {
		g.filter = make([]byte, filterBytes)
	}
	g.added++
	for _, bit := range g.bitsOf(path) {
		g.filter[bit/8] |= 1 << (bit % 8)
	}
}

// update takes the files of a listing that were dropped, or may have been. All of them are before the horizon.
func (g *forgottenFiles) update(old []Info, horizon time.Time) {
	if g.added-int64(len(old)) > maxDeleted {
		*g = forgottenFiles{since: horizon}
	}
	empty := len(g.filter) == 0
	for _, f := range old {
		if empty || !g.mayHold(f.Path) {
			g.add(f.Path)
		}
	}
	g.valid = true
	g.listed = int64(len(old))
}
