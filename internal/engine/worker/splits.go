package worker

import (
	"strconv"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// splitRoutes returns stage.TaskConfig.Splits for a subtask of s.
func (w *Worker) splitRoutes(s *graph.Stage, c *SubtaskConfig) *stage.SplitRoutes {
	if !s.TracksSplits || w.cfg.Batch { // Batch mode has no watermarks.
		return nil
	}
	routes := &stage.SplitRoutes{}
	for _, p := range c.Producers {
		e := s.Inputs[p.Edge]
		sendsElsewhere := e.Partition == graph.Pinned && p.Subtask%s.Parallelism != c.ID.Subtask
		in := stage.SplitInput{Carries: e.CarriesSplits() && !sendsElsewhere}
		if len(s.Inputs) > 1 {
			in.Prefix = strconv.Itoa(e.Port) + ":"
		}
		routes.Inputs = append(routes.Inputs, in)
	}
	for _, out := range c.Outputs {
		if out.Edge.CarriesSplits() {
			routes.Outputs = append(routes.Outputs, out.Writer)
		}
	}
	return routes
}
