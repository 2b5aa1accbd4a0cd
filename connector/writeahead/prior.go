package writeahead

import (
	"context"

	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/contract/prior"
)

// FindOutput implements prior.Finder.
func (c *committer) FindOutput(ctx context.Context, q prior.Query) (out prior.Output, err error) {
	if c.config.markerless {
		return out, nil
	}
	if err := c.destination.open(ctx); err != nil {
		return out, err
	}
	if finder, ok := c.destination.finder(); ok {
		return finder.FindOutput(ctx, q)
	}
	// A Publisher cannot list its markers, so only an outdated directory shows, and not a missing one.
	out.Destination = "the destination"
	for _, lineage := range q.Lineages {
		var marker Marker
		err := segmentlog.RetryWatched(ctx, "reading the marker of the write-ahead log", func(func()) (err error) {
			marker, err = c.destination.marker(ctx, Key{Lineage: lineage, Operator: c.ctx.Operator()})
			return err
		})
		if err != nil {
			return out, err
		}
		if marker > 0 {
			out.Commits = append(out.Commits, prior.Commit{Lineage: lineage, Checkpoint: marker.Checkpoint()})
		}
	}
	return out, nil
}

func (d *typedDestination[T]) finder() (prior.Finder, bool) {
	finder, ok := d.publisher.(prior.Finder)
	return finder, ok
}
