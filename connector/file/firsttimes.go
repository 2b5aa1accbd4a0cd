package file

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/encoding/varint"
)

// rangeID identifies a range of one version of a file, whatever its position is.
type rangeID struct {
	path                    string
	size, seconds, from, to int64
	nanos                   int
}

func rangeOf(s Split) rangeID {
	return rangeID{path: s.Path, size: s.Size, seconds: s.ModTime.Unix(), nanos: s.ModTime.Nanosecond(), from: s.From, to: s.To}
}

// storedTimes holds first watermarks by the digests of their splits. A digest is much shorter than a path, which the
// snapshot already has.
type storedTimes map[int64]int64

func digestOfRange(s Split) int64 {
	sum := sha256.Sum256(appendSplit(nil, s.At(Begin, 0)))
	return int64(binary.LittleEndian.Uint64(sum[:]))
}

// note encodes the times. strategy is frontier.Order.Strategy.
func (t storedTimes) note(strategy string) Info {
	text := varint.AppendString([]byte(timesNote), strategy)
	for _, digest := range slices.Sorted(maps.Keys(t)) {
		text = binary.AppendVarint(text, digest)
		text = binary.AppendVarint(text, t[digest])
	}
	return Info{Path: string(text)}
}

// restoreTimes returns the times that a state holds for a strategy. A corrupt note has none, so the files are opened.
func restoreTimes(e *Enumeration, strategy string) storedTimes {
	for _, f := range e.notes {
		text, ok := strings.CutPrefix(f.Path, timesNote)
		if !ok {
			continue
		}
		r, times := &varint.Reader{Rest: []byte(text)}, storedTimes{}
		storedFor := r.Text()
		for len(r.Rest) > 0 && r.Err() == nil {
			digest := r.Int64()
			times[digest] = r.Int64()
		}
		if r.End() == nil && storedFor == strategy {
			return times
		}
	}
	return nil
}
