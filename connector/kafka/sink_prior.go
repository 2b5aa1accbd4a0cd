package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/contract/prior"
)

// FindOutput implements prior.Finder.
func (p *publisher) FindOutput(ctx context.Context, q prior.Query) (prior.Output, error) {
	return p.config.findOutput(ctx, p.committer, q)
}

// FindOutput implements prior.Finder. TwoPhase leaves no trace of its commits.
func (c *committer) FindOutput(ctx context.Context, q prior.Query) (prior.Output, error) {
	if !c.config.keepsCopies() {
		return prior.Output{}, nil
	}
	out, err := c.config.findOutput(ctx, c.ctx, q)
	if err != nil {
		return out, explainMarkersOfCopies(err)
	}
	return out, nil
}

// findOutput answers a prior.Query from the marker topic, which need not exist.
func (c *sinkConfig) findOutput(ctx context.Context, sink connector.CommitterContext, q prior.Query) (prior.Output, error) {
	c = c.withJobConfig(ctx)
	admin, err := c.Open()
	if err != nil {
		return prior.Output{}, err
	}
	defer admin.Close()
	markers := markerTopic{c.markers(), &c.Config, admin}
	commits, err := markers.commits(ctx, commitSearch{Query: q, job: sink.Job(), sink: sink.Operator(), topic: c.topic})
	if q.Resumes && errors.Is(err, kerr.TopicAuthorizationFailed) {
		// The first sweep reports the missing permission, after the pending transactions are committed.
		err = nil
	}
	out := prior.Output{Destination: "the Kafka cluster", Commits: commits}
	if c.topic != "" {
		out.Destination = "the topic " + c.topic
		out.IsEmpty = func(ctx context.Context) (bool, error) { return c.isEmpty(ctx, q.Table) }
		out.HowToEmpty = "To empty the topic, create it again, or write a tombstone for each key and allow the job Read on the topic, so that it sees them. " +
			"If other writers have rows in it from transactions, delete only this job's rows, and give the sink another id"
	}
	return out, markers.explain(err)
}

// commits returns the last committed marker of each key that belongs to the search.
func (m markerTopic) commits(ctx context.Context, s commitSearch) ([]prior.Commit, error) {
	var readers []partitionReader
	err := m.config.Await(ctx, "looking up the Kafka marker topic", func(ctx context.Context) (err error) {
		// Some brokers answer a request for metadata by creating the topic, which would lack its cleanup.policy.
		_, err = topicSettings(ctx, kadm.NewClient(m.admin), m.name)
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil
		}
		if err != nil {
			return err
		}
		readers, err = locatePartitions(ctx, m.config, m.admin, m.name, func(p int32) bool { return p == markerPartition })
		return err
	})
	if err != nil || len(readers) == 0 {
		return nil, err
	}
	r := readers[0]
	window := r.end - r.start
	if s.Resumes {
		window = firstMarkerWindow
	}
	for from := r.end; from > r.start && !s.hasKnownLineage(); window *= 8 {
		from = max(r.start, r.end-window)
		s.last, s.open = map[string]*kgo.Record{}, map[int64][]*kgo.Record{}
		if err := r.scan(ctx, from, s.add); err != nil {
			return nil, err
		}
	}
	return s.commits(), nil
}

// commitSearch finds the markers of a sink among data and control records.
type commitSearch struct {
	prior.Query
	job, sink, topic string
	// last holds the last committed record of each key that has the sink's id.
	last map[string]*kgo.Record
	// open holds such records of the transactions that have not ended, by producer id.
	open map[int64][]*kgo.Record
}

// add always returns true, so that a scan continues to the end.
func (s *commitSearch) add(r *kgo.Record) bool {
	if r.Attrs.IsControl() {
		if string(r.Key) == commitControlKey {
			for _, marker := range s.open[r.ProducerID] {
				s.keep(marker)
			}
		}
		delete(s.open, r.ProducerID)
		return true
	}
	if _, ok := s.lineageOf(string(r.Key)); !ok {
		return true
	}
	if r.Attrs.IsTransactional() {
		s.open[r.ProducerID] = append(s.open[r.ProducerID], r)
	} else {
		s.keep(r)
	}
	return true
}

func (s *commitSearch) keep(r *kgo.Record) {
	if last := s.last[string(r.Key)]; last == nil || last.Offset < r.Offset {
		// A copy, so that the fetch does not stay in memory.
		s.last[string(r.Key)] = &kgo.Record{Offset: r.Offset, Timestamp: r.Timestamp, Value: slices.Clone(r.Value)}
	}
}

// lineageOf returns the lineage of a key LINEAGE.SINK or LINEAGE.SINK.SUBTASK, if it has the sink's id. Escaping
// removes the dots from an id, and does not change the lineages of the engine.
func (s *commitSearch) lineageOf(key string) (lineage string, ok bool) {
	lineage, rest, _ := strings.Cut(key, ".")
	sink, _, _ := strings.Cut(rest, ".")
	return lineage, sink == twophase.Escape(s.sink)
}

func (s *commitSearch) hasKnownLineage() bool {
	return slices.ContainsFunc(s.commits(), func(c prior.Commit) bool { return slices.Contains(s.Lineages, c.Lineage) })
}

func (s *commitSearch) commits() (all []prior.Commit) {
	for key, r := range s.last {
		lineage, _ := s.lineageOf(key)
		// An unreadable marker may belong to another job. The sink reports its own when it needs it.
		v, err := decodeMarker(r.Value)
		if err != nil || v.Marker == 0 {
			continue
		}
		known := slices.Contains(s.Lineages, lineage)
		// The progress of a lineage holds also if the sink has changed its topic, but the rows stay in the old topic.
		isProgress := known && !s.Table
		isOfJob := known || v.Job == s.job
		isOutputInTopic := isOfJob && v.mayConcern(s.topic)
		if isProgress || isOutputInTopic {
			all = append(all, prior.Commit{Lineage: lineage, Checkpoint: v.Marker.Checkpoint(), Bounded: v.Bounded, Time: r.Timestamp})
		}
	}
	return all
}

// isEmpty reports whether the sink's topic has no records or, for a table, no rows that a transaction has written.
func (c *sinkConfig) isEmpty(ctx context.Context, table bool) (bool, error) {
	admin, err := c.Open()
	if err != nil {
		return false, err
	}
	defer admin.Close()
	var readers []partitionReader
	err = c.Await(ctx, "looking up the Kafka topic "+c.topic, func(ctx context.Context) (err error) {
		readers, err = locatePartitions(ctx, &c.Config, admin, c.topic, func(int32) bool { return true })
		return err
	})
	if err != nil {
		return false, fmt.Errorf("kafka sink: look up the topic %s: %w", c.topic, err)
	}
	for _, r := range readers {
		occupied := r.start < r.end
		if occupied && table {
			occupied, err = r.hasTransactionalRow(ctx, maxTrackedRows)
		}
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			return false, nil // A sink needs no Read permission, and a topic that is created again needs no reading.
		}
		if err != nil {
			return false, fmt.Errorf("kafka sink: look for rows in the topic %s: %w", c.topic, err)
		}
		if occupied {
			return false, nil
		}
	}
	return true, nil
}
