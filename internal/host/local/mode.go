package local

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/stream"
)

// IsBatch reports whether a job runs in batch mode. It returns an error if m is invalid, or if m is
// stream.Batch and the job has unbounded sources, which the error names.
func IsBatch(g *graph.Graph, m stream.RuntimeMode) (bool, error) {
	var endless []error
	for _, n := range g.Nodes {
		if b, ok := n.Body.(stage.SourceFactory); ok && !b.Bounded() {
			endless = append(endless, fmt.Errorf("%s: source %q never ends, and execution.runtime-mode is BATCH: give the source an end, or use STREAMING or AUTOMATIC", n.Site, n.ID))
		}
	}
	switch m {
	case "", stream.Streaming:
		return false, nil
	case stream.Automatic:
		return endless == nil, nil
	case stream.Batch:
		return true, errors.Join(endless...)
	}
	return false, fmt.Errorf("execution.runtime-mode is %q, which is invalid: use one of STREAMING, BATCH, AUTOMATIC", m)
}

// batchCheckpointInterval is the checkpoint interval of a batch job that sets none.
const batchCheckpointInterval = time.Minute

// Chunk sets a checkpoint interval of one minute if checkpoints are enabled and have no interval.
// It is meant for batch jobs, which then need not start from scratch after a failure, and whose
// sinks then keep no transaction open for the whole job.
func Chunk(o *checkpoint.Options) {
	if o.Enabled() && o.Interval == 0 {
		o.Interval = batchCheckpointInterval
	}
}
