package runner

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// impliedInterval is the checkpoint interval of a job that has a checkpoint directory and sets no interval.
const impliedInterval = "10 s"

// choosesInterval reports whether the user has set the checkpoint interval, possibly to 0.
func (j *job) choosesInterval() bool {
	return j.values.Value(config.CheckpointInterval).Origin.Layer != config.Default
}

// implyInterval gives a job with a checkpoint directory periodic checkpoints. It must follow config.Set.Resolve,
// because only an interval that the user has chosen turns restarts on: a job that fails with an exit code must not
// begin to restart forever because it has a directory.
func (j *job) implyInterval() error {
	// Batch mode implies a longer interval of its own.
	if j.choosesInterval() || j.batch || j.text(config.CheckpointDir) == "" {
		return nil
	}
	return j.values.SetDefault(config.CheckpointInterval, impliedInterval)
}

// checkSinks returns an error for each sink that needs other checkpoints than the job takes.
func (j *job) checkSinks(onFlink bool) error {
	if j.isDryRun() { // It opens no sink.
		return nil
	}
	// An interval of 0 is no remedy for an exactly-once sink, nor on Flink, which refuses every job without a directory.
	if err := j.checkExactlyOnceSinks(); err != nil || onFlink {
		return err
	}
	return j.checkRemembers()
}

func (j *job) checkExactlyOnceSinks() error {
	c := j.checkpoints()
	remedy := "set --checkpoint-dir"
	if j.choosesInterval() {
		remedy = "set --checkpoint-dir and an interval above 0"
	}
	var errs []error
	for _, n := range j.graph.Nodes {
		body, sink := n.Body.(stage.SinkFactory)
		if !sink || body.Delivery() != connector.ExactlyOnce {
			continue
		}
		switch {
		case c.Interval == 0:
			errs = append(errs, fmt.Errorf("%s: sink %q is exactly-once, which needs checkpoints: %s, or give the sink another delivery guarantee", n.Site, n.ID, remedy))
		case c.Mode != checkpoint.ExactlyOnce:
			errs = append(errs, fmt.Errorf("%s: sink %q is exactly-once, but checkpoints are at-least-once: set %s to %s, or give the sink another delivery guarantee",
				n.Site, n.ID, config.CheckpointMode, config.ExactlyOnce))
		}
	}
	return errors.Join(errs...)
}

// checkRemembers refuses an unbounded job that writes to another system, and has neither a checkpoint directory nor
// an explicit interval. Every such job is restarted one day, and would then repeat or skip output unnoticed.
func (j *job) checkRemembers() error {
	if j.text(config.CheckpointDir) != "" || j.choosesInterval() || isBounded(j.graph) {
		return nil
	}
	i := slices.IndexFunc(j.graph.Nodes, writesToAnotherSystem)
	if i < 0 {
		return nil
	}
	sink := j.graph.Nodes[i]
	return fmt.Errorf("%s: sink %q writes to another system, and the job is unbounded and has no checkpoint directory, "+
		"so each start would lose its state and repeat or skip input: set --checkpoint-dir (%s), "+
		"or accept that with --checkpoint-interval 0 (%s)", sink.Site, sink.ID, config.CheckpointDir, config.CheckpointInterval)
}

// isBounded reports whether all sources of a job end.
func isBounded(g *graph.Graph) bool {
	return !slices.ContainsFunc(g.Nodes, func(n *graph.Node) bool {
		source, ok := n.Body.(stage.SourceFactory)
		return ok && !source.Bounded()
	})
}

// writesToAnotherSystem reports whether n is a sink whose output outlasts the process. That is assumed of every sink
// that does not declare the opposite, because the destination of a user's function is unknown.
func writesToAnotherSystem(n *graph.Node) bool {
	factory, ok := n.Body.(graph.ConnectorFactory)
	if !ok || n.Role != graph.Sink {
		return false
	}
	if _, transient := factory.Connector().(interface{ KeepsNoOutput() }); transient {
		return false
	}
	_, inProcess := n.Abilities().InProcess()
	return !inProcess
}
