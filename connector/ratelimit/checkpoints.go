package ratelimit

import (
	"fmt"
	"math"

	"github.com/weirstream/weir/connector"
)

// Checkpoints is a [Limiter] that limits the number of records between two completed checkpoints.
// This also bounds the job's output per checkpoint, and lets a test advance one checkpoint at a
// time.
type Checkpoints struct{ records int }

// PerCheckpoint returns a limiter that allows n records across all readers, and n more after each
// completed checkpoint. The readers get equal shares. The source fails if n is less than its
// parallelism or if checkpoints are disabled. A dry run, which takes no checkpoints, has no limit.
func PerCheckpoint(n int) *Checkpoints { return &Checkpoints{n} }

// Join implements Limiter.
func (c *Checkpoints) Join(ctx connector.ReaderContext) (Share, error) {
	p := ctx.Parallelism()
	if c.records < p {
		return nil, fmt.Errorf("rate limit of %d records per checkpoint is too low for %d readers; allow at least %d, or lower the parallelism of the source", c.records, p, p)
	}
	if connector.IsDryRun(ctx.Context()) {
		return &quota{wake: ctx.Wake, left: math.MaxInt}, nil
	}
	if ctx.Config().CheckpointInterval <= 0 {
		return nil, fmt.Errorf("rate limit of %d records per checkpoint requires checkpoints; set execution.checkpointing.dir, and do not set execution.checkpointing.interval to 0", c.records)
	}
	part := c.records / p
	if ctx.Subtask() < c.records%p {
		part++
	}
	return &quota{wake: ctx.Wake, part: part, left: part}, nil
}

// quota is one reader's share of a Checkpoints limit.
type quota struct {
	wake       func()
	part, left int
}

func (g *quota) Allow(want int) int { return min(want, max(0, g.left)) }
func (g *quota) Used(n int, _ bool) { g.left -= n }

// CheckpointComplete refills the quota. Records emitted beyond the previous quota are deducted.
func (g *quota) CheckpointComplete() {
	g.left = min(g.part, g.left+g.part)
	g.wake()
}

func (g *quota) Close() {}
