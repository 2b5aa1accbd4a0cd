package worker

import (
	"fmt"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/ordered"
	"github.com/weirstream/weir/internal/state/ordered/memtree"
)

// epochConfig returns the zero value unless the subtask leads to a served table. It leaves out the outputs.
func (w *Worker) epochConfig(s *graph.Stage, c *SubtaskConfig) stage.EpochConfig {
	if !c.Epochs.Includes(s) {
		return stage.EpochConfig{}
	}
	subtask := c.ID.Subtask
	newStore := func() (ordered.Store, error) {
		inMemory := memtree.New(w.cfg.Pool, s.ID)
		if w.disk == nil {
			return inMemory, nil
		}
		return w.disk.Ordered(fmt.Sprintf("%s-%d-sorted", s.ID, subtask), inMemory), nil
	}
	return stage.EpochConfig{
		Epochs: c.Epochs, Member: c.Member,
		Feed: c.Epochs.NewFeed(s, subtask), Table: c.Epochs.NewWriter(s, subtask, newStore),
	}
}

// offerTracking lets the reader of a source pass its connector.Tail to a feed, which may be nil.
func offerTracking(c *stage.Context, feed *liveread.Feed) {
	if feed != nil {
		c.Context = jobcontext.With(c.Context, func(v *jobcontext.Values) { v.Track = feed.Track })
	}
}
