package segmentlog

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/storage"
)

// Dir is the folder of the segments in the sink's storage.
const Dir = "log/"

// PositionsPerCheckpoint is the distance between the positions of two consecutive checkpoints.
const PositionsPerCheckpoint = 1_000_000

// Position returns the position in a log after so many segments of a checkpoint. Markers store it.
func Position(checkpoint int64, segments int) int64 {
	return checkpoint*PositionsPerCheckpoint + int64(segments)
}

// Part describes the records that one subtask has written between two barriers. It is stored as JSON.
type Part struct {
	Lineage    string `json:"lineage"`
	Attempt    int64  `json:"attempt"`
	Subtask    int    `json:"subtask"`
	Checkpoint int64  `json:"checkpoint"`
	// Format is the format of the records.
	Format   codec.Format `json:"format"`
	Segments []Segment    `json:"segments"`
}

// Validate returns an error if no Writer can have returned the part.
func (p *Part) Validate() error {
	if p.Attempt < 0 || p.Subtask < 0 || p.Checkpoint < 0 || p.Checkpoint >= math.MaxInt64/PositionsPerCheckpoint {
		return errors.New("the attempt, the subtask or the checkpoint is out of range")
	}
	if len(p.Segments) == 0 {
		return errors.New("it has no segments")
	}
	for _, s := range p.Segments {
		hasHeader := min(s.Size, s.PlainSize()) >= int64(headerBytes)
		if s.Number < 0 || !hasHeader || s.Records < 1 || s.Records > s.PlainSize() {
			return fmt.Errorf("segment %d has an invalid number, size or record count", s.Number)
		}
	}
	return nil
}

// Files returns the part's segments with their names.
func (p *Part) Files() []File {
	files := make([]File, len(p.Segments))
	for i, s := range p.Segments {
		files[i] = File{s, p.segmentName(s.Number)}
	}
	return files
}

func (p *Part) segmentName(number int64) string {
	return fmt.Sprintf("%s%s-%d-%d", Dir, AttemptName(p.Lineage, p.Attempt), p.Subtask, number)
}

// AttemptName is the part of blob names that identifies an attempt. The engine's lineages consist
// of letters and digits, which are kept.
func AttemptName(lineage string, attempt int64) string {
	var b strings.Builder
	for _, c := range []byte(lineage) {
		if '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "_%02x", c)
		}
	}
	return fmt.Sprintf("%s-a%d", &b, attempt)
}

// Location returns the full path of a blob, for messages.
func Location(blobs storage.Blobs, name string) string { return blobs.String() + "/" + name }
