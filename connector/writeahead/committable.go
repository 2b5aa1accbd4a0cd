package writeahead

import (
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/base/humanize"
)

// Committable describes the records that one subtask has written to the log between two barriers.
type Committable struct{ stored segmentlog.Part }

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

func (committableCodec) Format() codec.Format { return codec.Format{ID: "weir.writeahead", Version: 2} }

func (committableCodec) Append(dst []byte, c Committable) ([]byte, error) {
	data, err := json.Marshal(c.stored)
	return append(dst, data...), err
}

func (committableCodec) Decode(src []byte) (Committable, error) {
	var c Committable
	err := json.Unmarshal(src, &c.stored)
	if err == nil {
		err = c.stored.Validate()
	}
	if err != nil {
		return Committable{}, fmt.Errorf("decode the committable of a write-ahead sink: %w", err)
	}
	return c, nil
}

// The directories in the sink's storage.
const (
	logDir       = segmentlog.Dir
	publishedDir = "published/"
	retainedDir  = "retained/"
)
