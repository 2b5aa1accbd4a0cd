package runner

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/control/setaside"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/storage"
)

func nodeIDs(g *graph.Graph) []string {
	ids := make([]string, len(g.Nodes))
	for i, n := range g.Nodes {
		ids[i] = n.ID
	}
	return ids
}

func sinkIDs(g *graph.Graph) (ids []string) {
	for _, n := range g.Nodes {
		if n.Role == graph.Sink {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// configureBadRecords applies the keys bad-records.* to the graph. It must precede the plan.
func (j *job) configureBadRecords(schemes []storage.Scheme) error {
	c := j.checkpoints()
	o := setaside.Options{ExactlyOnce: c.Interval > 0 && c.Mode == checkpoint.ExactlyOnce, Schemes: schemes}
	errs := []error{setaside.AllowRemoval(j.graph, o)}
	for _, n := range slices.Clone(j.graph.Nodes) {
		n.Failures.LogContent = config.Get[bool](j.values, config.BadRecordsLogContent)
		if limit := j.integer(config.ForID(config.BadRecordsMaxPerHour, n.ID)); limit != 0 {
			n.Failures.MaxPerHour = int64(limit)
		}
		table, topic := config.ForID(config.BadRecordsTable, n.ID), config.ForID(config.BadRecordsTopic, n.ID)
		n.Failures.Table, n.Failures.Topic = j.text(table), j.text(topic)
		for _, key := range []string{table, topic} {
			if n.Role != graph.Sink && j.values.IsSet(key) {
				errs = append(errs, fmt.Errorf("%s: %s applies only to a sink; use %s", j.values.Value(key).Origin, key, config.ForID(config.BadRecordsDir, n.ID)))
			}
		}
		if key := config.ForID(config.BadRecordsDir, n.ID); j.values.IsSet(key) {
			if err := setaside.Add(j.graph, n, j.text(key), o); err != nil {
				errs = append(errs, fmt.Errorf("%s: %s: %w", j.values.Value(key).Origin, key, err))
			}
		}
	}
	return errors.Join(errs...)
}
