package runner

import (
	"context"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/server"
)

// engine is a job that can be run once.
type engine interface {
	// Run blocks until the job finishes, is suspended or fails, or until ctx ends. It returns nil
	// in the first two cases.
	Run(ctx context.Context) error
	// Suspend stops the sources and takes a final snapshot, after which Run returns.
	Suspend()
	// SuspendAfterRestore is like Suspend, but waits for the restore of a snapshot that the caller may then delete.
	SuspendAfterRestore()
	// Job provides the operations of the REST API.
	server.Job
}

type engineMaker func(*graph.Graph, local.Options) (engine, error)

func newEmbedded(g *graph.Graph, o local.Options) (engine, error) {
	j, err := local.New(g, o)
	if err != nil {
		return nil, err
	}
	return j, nil
}
