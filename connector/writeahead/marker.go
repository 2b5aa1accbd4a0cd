package writeahead

import (
	"strconv"

	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/connector/twophase"
)

// Key names the marker of one sink of one job. A job gets a new key when it starts from scratch or
// in another checkpoint directory, so any number of jobs can share a destination.
type Key struct {
	// Lineage is the lineage of the attempt that wrote the records; see docs/internals/format/ledger.md.
	Lineage string
	// Operator is the id of the sink.
	Operator string
}

// String returns "lineage.operator", with each part escaped. Different keys give different strings.
func (k Key) String() string { return twophase.Escape(k.Lineage) + "." + twophase.Escape(k.Operator) }

// Marker is a position in the log of a sink. Markers only grow, and 0 means that nothing is
// published. The value is the checkpoint id times 1,000,000, plus the number of that checkpoint's
// segments that precede the position.
type Marker int64

// markerAt returns the position after the given number of segments of a checkpoint.
func markerAt(checkpoint int64, segments int) Marker {
	return Marker(segmentlog.Position(checkpoint, segments))
}

// Checkpoint returns the id of the checkpoint that the marker is in.
func (m Marker) Checkpoint() int64 { return int64(m) / segmentlog.PositionsPerCheckpoint }

// String returns the marker as a decimal number.
func (m Marker) String() string { return strconv.FormatInt(int64(m), 10) }
