package twophase

import (
	"context"

	"github.com/weirstream/weir/internal/contract/prior"
)

// FindOutput implements prior.Finder.
func (c *committer[C]) FindOutput(ctx context.Context, q prior.Query) (prior.Output, error) {
	return prior.Find(ctx, c.coordinator, q)
}
