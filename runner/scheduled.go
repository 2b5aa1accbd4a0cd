package runner

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// configureScheduledRun applies --until-caught-up. A job whose sources are all bounded ends without it.
func (j *job) configureScheduledRun(onFlink bool) error {
	if !config.Get[bool](j.values, config.UntilCaughtUp) {
		return nil
	}
	j.graph.OvertakesQuietInputs = config.Get[bool](j.values, config.OvertakeQuiet)
	var errs []error
	for _, n := range j.graph.Nodes {
		if source, ok := n.Body.(stage.SourceFactory); !ok || source.Bounded() {
			continue
		}
		j.graph.ScheduledRun = true
		if !n.Abilities().ReportsBacklog() {
			errs = append(errs, fmt.Errorf("%s: source %q is unbounded and does not know what has arrived until now, so the run would never end: "+
				"run the job continuously, or implement connector.BacklogReporter, as the sources for Kafka, JetStream, files and PostgreSQL do", n.Site, n.ID))
		}
	}
	switch {
	case !j.graph.ScheduledRun:
	case onFlink:
		errs = append(errs, errors.New("only the cluster can stop a job on Flink without ending its input: use the command run, which also restores the snapshots of a job on Flink"))
	case !j.keepsSnapshots() && !j.isDryRun():
		errs = append(errs, errors.New("the next run continues from this run's final snapshot: set --checkpoint-dir to a directory or a URL"))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%s: %s: %w", j.values.Value(config.UntilCaughtUp).Origin, config.UntilCaughtUp, err)
	}
	return nil
}

// keepsSnapshots reports whether the job's snapshots outlast its process.
func (j *job) keepsSnapshots() bool {
	dir := j.text(config.CheckpointDir)
	return dir != "" && dir != config.MemoryDir
}

// warnOfFixedEnds is called when a job is started after it has finished. It names the sources that ended at the
// backlog of the first start, because the user may expect them to read the backlog of this start.
func warnOfFixedEnds(g *graph.Graph, log *slog.Logger) {
	for _, n := range g.Nodes {
		if source, ok := n.Body.(stage.SourceFactory); ok && source.Bounded() && n.Abilities().ReportsBacklog() {
			log.Warn("the job has finished, so it does not read what has arrived since: Until(Latest()) ends a source at the job's first start; "+
				"to read what has arrived at each start, remove Until and pass --until-caught-up, and --fresh to leave the finished run behind; "+
				"--fresh reads from the source's start position again", "operator", n.ID)
		}
	}
}
