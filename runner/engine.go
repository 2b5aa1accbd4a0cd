package runner

import (
	"context"

	"github.com/weirstream/weir/internal/graph"
	"github.com/weirstream/weir/internal/rest/server"
	"github.com/weirstream/weir/runner/embedded"
)

// engine is a job that can be run once.
type engine interface {
	// Run blocks until the job has finished or was suspended (nil), failed,
	// or ctx has ended.
	Run(ctx context.Context) error
	// Suspend stops the sources and takes a final snapshot; Run returns then.
	Suspend()
	// Job is what can be asked for over HTTP.
	server.Job
}

type engineMaker func(*graph.Graph, embedded.Options) (engine, error)

func newEmbedded(g *graph.Graph, o embedded.Options) (engine, error) {
	j, err := embedded.New(g, o)
	if err != nil {
		return nil, err
	}
	return j, nil
}
