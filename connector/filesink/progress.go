package filesink

import (
	"fmt"
	"math"

	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

// progress is the event time of one writer at a barrier. With SuccessMarkers, each writer returns it at each barrier,
// after its files. The committables of one checkpoint therefore suffice to repeat its markers in a recovery.
//
// Invariant: the writer has no open file in a folder that the progress of all writers could complete.
type progress struct {
	Version     int    `json:"version"`
	Lineage     string `json:"lineage"`
	Attempt     int64  `json:"attempt"`
	Checkpoint  int64  `json:"checkpoint"`
	Subtask     int    `json:"subtask"`
	Parallelism int    `json:"parallelism"`
	// The remaining fields are those of jobcontext.SinkTime.
	Watermark int64 `json:"watermark"`
	Idle      bool  `json:"idle,omitempty"`
	Ended     bool  `json:"ended,omitempty"`
}

func (p progress) validate() error {
	if p.Subtask < 0 || p.Subtask >= p.Parallelism {
		return fmt.Errorf("the subtask %d is invalid at the parallelism %d", p.Subtask, p.Parallelism)
	}
	return nil
}

// mayBeComplete reports whether the next commit can mark the folder of a file. The other writers decide that if this
// writer is idle.
func (s *fileSet) mayBeComplete(f *openFile) bool {
	t := jobcontext.From(s.ctx.Context()).SinkTime
	return f.state.Mark.isSet() && (t.Idle || f.state.Mark.Due <= t.Watermark)
}

// maxUntimedBarriers is the number of checkpoints with files and without a watermark after which a writer warns. A few
// are normal: with an interval of 100 ms, two checkpoints precede a watermark that is sent every 200 ms.
const maxUntimedBarriers = 10

// appendProgress appends the writer's progress to the files of a checkpoint.
func (s *fileSet) appendProgress(files []Committable, checkpoint int64) []Committable {
	t := jobcontext.From(s.ctx.Context()).SinkTime
	if len(files) > 0 && t.Watermark == math.MinInt64 {
		s.untimedBarriers++
		if s.untimedBarriers == maxUntimedBarriers {
			health.WarnOnce(s.ctx.Context(), "this sink marks no folder as complete, because it receives records but no "+
				"watermark: give each source a strategy such as watermark.Bounded, with Idle if a split can be empty")
		}
	}
	return append(files, Committable{progress: progress{
		Version: progressVersion, Lineage: s.ctx.Lineage(), Attempt: s.ctx.Attempt(), Checkpoint: checkpoint,
		Subtask: s.ctx.Subtask(), Parallelism: s.ctx.Parallelism(),
		Watermark: t.Watermark, Idle: t.Idle, Ended: t.Ended,
	}})
}

// barrierProgress collects the progress of all writers at the newest barrier. Event times of different barriers must
// not be combined, because a writer that was idle at one barrier can have an open file at the next.
type barrierProgress struct {
	newest    progress
	bySubtask map[int]progress
}

// add takes the progress in the order of the checkpoints.
func (b *barrierProgress) add(p progress) {
	if b.bySubtask == nil || p.Checkpoint != b.newest.Checkpoint || p.Attempt != b.newest.Attempt {
		b.bySubtask = map[int]progress{}
	}
	b.newest = p
	b.bySubtask[p.Subtask] = p
}

// watermark combines the writers as an operator combines its inputs: it returns the lowest watermark of the active
// writers or, if there are none, the highest watermark. Only the end of all inputs gives math.MaxInt64.
func (b *barrierProgress) watermark() int64 {
	if len(b.bySubtask) == 0 || len(b.bySubtask) < b.newest.Parallelism {
		return math.MinInt64
	}
	lowest, highest := int64(math.MaxInt64), int64(math.MinInt64)
	ended := true
	for _, p := range b.bySubtask {
		highest = max(highest, p.Watermark)
		ended = ended && p.Ended
		if !p.Idle && !p.Ended {
			lowest = min(lowest, p.Watermark)
		}
	}
	if ended {
		return math.MaxInt64
	}
	return min(lowest, highest)
}
