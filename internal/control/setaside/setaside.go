// Package setaside is the sink behind the key bad-records.ID.dir. It writes the bad records of a node
// as JSON lines with the file sink; docs/internals/format/bad-records.md specifies what it stores.
//
// The key comes and goes between runs, so the sink has no state, and each committable names its
// directory. A recovery can therefore commit it under any later configuration.
package setaside

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/stream"
)

// idSuffix turns the id of a node into the id of its sink.
const idSuffix = ".bad-records"

// Options are the same for all nodes of a job.
type Options struct {
	// ExactlyOnce is true if the job takes periodic checkpoints in exactly-once mode.
	ExactlyOnce bool
	Schemes     []storage.Scheme
}

// Add makes n set its bad records aside in dir, which is a directory or a URL. The new sink is chained
// to n and comes last in g, so it sees each barrier after n, and the stages stay the same.
func Add(g *graph.Graph, n *graph.Node, dir string, o Options) error {
	id := n.ID + idSuffix
	if slices.ContainsFunc(g.Nodes, func(other *graph.Node) bool { return other.ID == id }) {
		return fmt.Errorf("the sink for these records needs the id %q, which the job uses: give that operator another id", id)
	}
	to, err := newDestination(dir, o.Schemes)
	if err != nil {
		return err
	}
	added, err := newNode(&sink{o, to})
	if err != nil {
		return err
	}
	added.ID = id
	added.Name = id
	added.Call = n.CallID()
	added.Site = n.Site
	added.Parallelism = n.Parallelism
	added.Inputs[0].From, added.Inputs[0].Tag = n, stage.SetAsideTag
	added.Options["dir"] = to.name
	n.Failures.SetAside, n.Failures.SetAsideNow = true, stage.SetAsideNow(to.publishNow)
	g.Nodes = append(g.Nodes, added)
	return nil
}

// AllowRemoval lets g commit the records that an earlier run has set aside for a node without a sink.
func AllowRemoval(g *graph.Graph, o Options) error {
	n, err := newNode(&sink{Options: o})
	if err == nil {
		g.RemovedSetAside = n.Body
	}
	return err
}

// newNode returns the node of s. Only package stream creates the operator of a sink, so the node is
// taken from a job of its own.
func newNode(s *sink) (*graph.Node, error) {
	j := stream.NewJob("set-aside")
	stream.To(stream.FromSlice[stage.BadRecord](j, "in", nil), "out", s)
	g, err := j.Build()
	if err != nil {
		return nil, err
	}
	n := g.Nodes[1]
	n.Kind, n.Stateful = graph.SetAsideKind, false
	return n, nil
}
