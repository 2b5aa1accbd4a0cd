package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/health"
)

// MissingOffsetError reports that the next offset of a source does not exist, because retention has
// deleted the records or the log has been truncated. It ends the job. OnMissingOffset makes the
// source continue instead.
type MissingOffsetError struct {
	Topic     string
	Partition int32
	// Offset is the next offset to read. The broker has the offsets from Start up to, but not
	// including, End.
	Offset, Start, End int64
}

// Is reports whether target is connector.ErrFatal. A restart cannot bring the records back.
func (e *MissingOffsetError) Is(target error) bool { return target == connector.ErrFatal }

// Error returns the partition, the available offsets and the most likely cause.
func (e *MissingOffsetError) Error() string {
	why := "retention deleted records that were not read"
	if e.Offset > e.End {
		why = "the log was truncated or the topic was recreated"
	}
	return fmt.Sprintf("kafka offset out of range: cannot read %s[%d] from offset %d, the broker has %d to %d: %s; to continue at another offset, use kafka.OnMissingOffset",
		e.Topic, e.Partition, e.Offset, e.Start, e.End, why)
}

// offsetChecker validates the offsets and topics of splits against the cluster before they are
// read. A fetch from an invalid offset would skip records or fail in a busy loop.
type offsetChecker struct {
	config  *sourceConfig
	adm     *kadm.Client
	counter connector.Counter
	// probe receives the high watermarks, and the policies of a table's topics.
	probe *probe
}

// check returns the splits with the offsets to read from. It retries up to the StartTimeout.
func (a offsetChecker) check(ctx context.Context, splits []Split) (admitted []Split, err error) {
	err = a.config.Await(ctx, "checking Kafka offsets", func(ctx context.Context) (err error) {
		admitted, err = a.checkOnce(ctx, splits)
		return err
	})
	return admitted, err
}

func (a offsetChecker) checkOnce(ctx context.Context, splits []Split) ([]Split, error) {
	if err := a.checkTopics(ctx, splits); err != nil {
		return nil, err
	}
	parts := make([]partition, len(splits))
	for i, s := range splits {
		parts[i] = s.partition()
	}
	r := resolver{adm: a.adm, readCommitted: !a.config.readUncommitted}
	starts, err := r.resolve(ctx, Earliest(), parts)
	if err != nil {
		return nil, err
	}
	ends, err := r.list(ctx, parts, a.adm.ListEndOffsets)
	if err != nil {
		return nil, err
	}
	stable, err := r.resolve(ctx, Latest(), parts)
	if err != nil {
		return nil, err
	}
	policies, err := a.policies(ctx, topicsOf(parts))
	if err != nil {
		return nil, err
	}
	a.probe.noteEnds(ends)
	admitted := make([]Split, len(splits))
	for i, s := range splits {
		p := parts[i]
		if policies[s.Topic].onlyCompacts && s.Next < starts[p] {
			s = s.At(starts[p], -1) // Later records have replaced those before the start.
		}
		if admitted[i], err = a.reposition(s, starts[p], ends[p], stable[p]); err != nil {
			return nil, err
		}
	}
	return admitted, nil
}

// policies returns the cleanup policies of a table's topics, and passes them to its reader. It returns nil for any
// other source.
func (a offsetChecker) policies(ctx context.Context, topics []string) (map[string]cleanupPolicy, error) {
	if a.probe.table == nil {
		return nil, nil
	}
	policies := map[string]cleanupPolicy{}
	for _, topic := range topics {
		policy, err := cleanupPolicyOf(ctx, a.adm, topic)
		if err != nil {
			return nil, err
		}
		policies[topic] = policy
	}
	a.probe.table.notePolicies(policies)
	return policies, nil
}

// reposition applies the MissingOffset policy to a split whose next offset does not exist. A split
// that has been read to its end needs no valid offset.
func (a offsetChecker) reposition(s Split, start, end, stable int64) (Split, error) {
	readToEnd := s.ended() && !s.startsAfterStop()
	offsetExists := s.Next >= start && s.Next <= end
	if readToEnd || offsetExists {
		return s, nil
	}
	to := start
	switch a.config.missing {
	case FailOnMissing:
		return s, &MissingOffsetError{s.Topic, s.Partition, s.Next, start, end}
	case GoToLatest:
		to = stable
	}
	if to > s.Next {
		a.counter.Count("offsetsSkipped", to-s.Next)
		connector.ReportSkipped(a.counter, to-s.Next, fmt.Sprintf("%s at offset %d", s.partition(), s.Next),
			fmt.Errorf("the offset no longer exists, and kafka.OnMissingOffset resumes at %d", to))
	} else if s.Next > end {
		s.table.repeatsTo = 0 // The offsets will have other records.
		health.Logger(a.counter.Context()).Warn("the partition ends before the source's offset, as after a truncation, and kafka.OnMissingOffset resumes at an earlier offset; "+
			"GoToEarliest can repeat records, and GoToLatest skips those that were written since the truncation",
			"partition", s.partition().String(), "offset", s.Next, "resumes_at", to)
	}
	return s.At(to, -1), nil
}

// checkTopics returns an error if the topic of a split was deleted or recreated.
func (a offsetChecker) checkTopics(ctx context.Context, splits []Split) error {
	parts := make([]partition, len(splits))
	for i, s := range splits {
		parts[i] = s.partition()
	}
	listed, err := a.adm.ListTopics(ctx, topicsOf(parts)...)
	if err != nil {
		return err
	}
	var missing []string
	for _, name := range topicsOf(parts) {
		t, ok := listed[name]
		if !ok || errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			missing = append(missing, name)
		} else if t.Err != nil {
			return fmt.Errorf("topic %s: %w", name, t.Err)
		}
	}
	if len(missing) > 0 {
		return a.config.MissingTopics(missing...)
	}
	for _, s := range splits {
		id := [16]byte(listed[s.Topic].ID)
		if isRecreated(s.TopicID, id) {
			return &recreatedError{s.Topic}
		}
	}
	return nil
}
