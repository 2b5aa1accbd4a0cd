package remote

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// appendSplits appends the payload of a stage.Splits element.
func appendSplits(b frame.Body, changes []stage.SplitChange) []byte {
	for _, c := range changes {
		b = b.Text(c.ID).Int(int64(c.State)).Int(c.At)
	}
	return b
}

func parseSplits(payload []byte) (*[]stage.SplitChange, error) {
	var changes []stage.SplitChange
	f := frame.Parse(payload)
	for len(f.Rest()) > 0 && f.Err() == nil {
		changes = append(changes, stage.SplitChange{ID: f.Text(), State: stage.SplitState(f.Int()), At: f.Int()})
	}
	return &changes, f.Err()
}
