package file

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/encoding/varint"
)

// fileRecord is what a watching source remembers of a file. It has no text, so its size does not depend on the path.
type fileRecord struct {
	// path is the result of pathDigest.
	path int64
	// size and modified are the last version that is known to have the content. modified is the result of nanosOf.
	size, modified int64
	// content is the result of contentDigest, or 0 if that is not known yet.
	content int64
	// queued is the digestOf the Info that the splits of the content have. It differs from that of the listed file after a
	// touch or a rename. It is 0 for a version that an earlier release has noticed and not read.
	queued int64
	// missingSince is the Unix time of the first listing that lacked the path, or 0 if the path is listed.
	missingSince int64
}

const recordBytes = 6 * 8

// recordOf returns the record of a file that is queued for reading.
func recordOf(f Info) fileRecord {
	return fileRecord{path: pathDigest(f.Path), size: f.Size, modified: nanosOf(f.ModTime), queued: digestOf(f)}
}

// pathDigest identifies a path. Among a million paths, two have the same digest with a probability of 3 in 100 million.
func pathDigest(path string) int64 {
	sum := sha256.Sum256([]byte(path))
	return int64(binary.LittleEndian.Uint64(sum[:]))
}

// nanosOf is t.UnixNano, except that its result is also defined if it overflows.
func nanosOf(t time.Time) int64 { return t.Unix()*int64(time.Second) + int64(t.Nanosecond()) }

func (r fileRecord) hasVersionOf(f Info) bool {
	return r.size == f.Size && r.modified == nanosOf(f.ModTime)
}

// fileRecords is sorted by path, and has each path once. A map would take up to twice the memory.
type fileRecords []fileRecord

func compareRecords(a, b fileRecord) int { return cmp.Compare(a.path, b.path) }

func (all fileRecords) search(path int64) (i int, found bool) {
	return slices.BinarySearchFunc(all, fileRecord{path: path}, compareRecords)
}

// with adds or replaces records, in place.
func (all fileRecords) with(records []fileRecord) fileRecords {
	var added []fileRecord
	for _, r := range records {
		if i, found := all.search(r.path); found {
			all[i] = r
		} else {
			added = append(added, r)
		}
	}
	slices.SortFunc(added, compareRecords)
	added = slices.CompactFunc(added, func(a, b fileRecord) bool { return a.path == b.path })
	// Merging from the back overwrites no record that has yet to move.
	old := len(all)
	all = append(all, added...)
	for to := len(all) - 1; len(added) > 0; to-- {
		last := added[len(added)-1]
		if old > 0 && all[old-1].path > last.path {
			old--
			all[to] = all[old]
		} else {
			all[to], added = last, added[:len(added)-1]
		}
	}
	return all
}

// countContents returns how many records have each content of the selected records.
func (all fileRecords) countContents(selected []fileRecord) map[int64]int {
	counts := map[int64]int{}
	for _, r := range selected {
		counts[r.content] = 0
	}
	for _, r := range all {
		if n, counted := counts[r.content]; counted {
			counts[r.content] = n + 1
		}
	}
	return counts
}

// encode returns the value of Enumeration.Digests.
func (all fileRecords) encode() []byte {
	dst := make([]byte, 0, len(all)*recordBytes)
	for _, r := range all {
		for _, v := range [...]int64{r.path, r.size, r.modified, r.content, r.queued, r.missingSince} {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(v))
		}
	}
	return dst
}

func decodeRecords(src []byte) (fileRecords, error) {
	if len(src)%recordBytes != 0 {
		return nil, fmt.Errorf("the digests of files have %d bytes, which is no multiple of %d", len(src), recordBytes)
	}
	all := make(fileRecords, 0, len(src)/recordBytes)
	for stored := range slices.Chunk(src, recordBytes) {
		field := func(i int) int64 { return int64(binary.LittleEndian.Uint64(stored[8*i:])) }
		r := fileRecord{path: field(0), size: field(1), modified: field(2), content: field(3), queued: field(4), missingSince: field(5)}
		if len(all) > 0 && r.path <= all[len(all)-1].path {
			return nil, fmt.Errorf("the digest of file %d is out of order", len(all))
		}
		all = append(all, r)
	}
	return all, nil
}

// decodeDigests reads Enumeration.Digests.
func decodeDigests(r *varint.Reader) []byte {
	digests := slices.Clone(r.Bytes(r.Int64()))
	if _, err := decodeRecords(digests); err != nil {
		r.Fail(err)
	}
	return digests
}
