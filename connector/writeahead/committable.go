package writeahead

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/storage"
)

// Committable describes the records that one subtask has written to the log between two barriers.
type Committable struct{ stored storedCommittable }

// storedCommittable is the JSON encoding of a Committable.
type storedCommittable struct {
	Lineage    string `json:"lineage"`
	Attempt    int64  `json:"attempt"`
	Subtask    int    `json:"subtask"`
	Checkpoint int64  `json:"checkpoint"`
	// Format is the format of the records.
	Format   codec.Format `json:"format"`
	Segments []segment    `json:"segments"`
}

// String describes the committable for messages.
func (c Committable) String() string {
	var records int64
	for _, s := range c.stored.Segments {
		records += s.Records
	}
	return fmt.Sprintf("%s of checkpoint %d in the write-ahead log", humanize.Count(records, "record"), c.stored.Checkpoint)
}

type committableCodec struct{}

// NeverExpires lets the sink take records during a long restore. A segment of the log has no timeout.
func (committableCodec) NeverExpires() {}

func (committableCodec) Format() codec.Format { return codec.Format{ID: "weir.writeahead", Version: 1} }

func (committableCodec) Append(dst []byte, c Committable) ([]byte, error) {
	data, err := json.Marshal(c.stored)
	return append(dst, data...), err
}

func (committableCodec) Decode(src []byte) (Committable, error) {
	var c Committable
	err := json.Unmarshal(src, &c.stored)
	if err == nil {
		err = c.stored.validate()
	}
	if err != nil {
		return Committable{}, fmt.Errorf("decode the committable of a write-ahead sink: %w", err)
	}
	return c, nil
}

func (c *storedCommittable) validate() error {
	if c.Attempt < 0 || c.Subtask < 0 || c.Checkpoint < 0 || c.Checkpoint >= math.MaxInt64/markersPerCheckpoint {
		return errors.New("the attempt, the subtask or the checkpoint is out of range")
	}
	if len(c.Segments) == 0 {
		return errors.New("it has no segments")
	}
	for _, s := range c.Segments {
		if s.Number < 0 || s.Size < int64(len(segmentHeader)) || s.Records < 1 || s.Records > s.Size {
			return fmt.Errorf("segment %d has an invalid number, size or record count", s.Number)
		}
	}
	return nil
}

// The directories in the sink's storage.
const (
	logDir       = "log/"
	publishedDir = "published/"
	retainedDir  = "retained/"
)

// attemptName is the part of blob names that identifies an attempt. The engine's lineages consist
// of letters and digits, which are kept.
func attemptName(lineage string, attempt int64) string {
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

// segmentName returns the name of a segment's blob.
func (c *storedCommittable) segmentName(number int64) string {
	return fmt.Sprintf("%s%s-%d-%d", logDir, attemptName(c.Lineage, c.Attempt), c.Subtask, number)
}

// location returns the full path of a blob, for messages.
func location(blobs storage.Blobs, name string) string { return blobs.String() + "/" + name }
