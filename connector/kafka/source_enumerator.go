package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/internal/base/ordered"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

// enumerator discovers partitions and assigns them to readers. Each partition goes to its owner.
type enumerator struct {
	ctx        connector.EnumeratorContext[Split]
	config     *sourceConfig
	client     *kgo.Client
	discoverer discoverer

	started    bool                             // the job's first discovery is done
	ready      bool                             // this attempt's first discovery is done
	known      ordered.Map[partition, Identity] // in order of discovery
	owners     *owners
	unassigned []Split            // includes splits of topics that the source no longer reads
	assigned   map[partition]bool // partitions that a reader has
	missing    map[string]bool    // topics that were missing in the last discovery
	// successors has the assigned partitions of recreated topics, until their readers return them. Each maps to the
	// split of the new topic, or to nil if that has fewer partitions.
	successors map[partition]*Split
	// unreturned counts the keys of successors, by owner and topic.
	unreturned map[int]map[string]int
	// renewsReturned is true while the splits of a failed reader return with their first offsets, and need
	// restartRegion. restarting counts its unfinished calls by subtask.
	renewsReturned bool
	restarting     map[int]int
	// knownMu is held by discover to read known, and by replace, which may run at the same time, to change it.
	knownMu sync.Mutex
	// retry reports failed periodic discoveries. failing is true if the last discovery failed.
	retry   client.Retrier
	failing bool
	// resumption is used only for a table.
	resumption tableResumption
}

func newEnumerator(ctx connector.EnumeratorContext[Split], c *sourceConfig, cl *kgo.Client, restored *Enumeration) *enumerator {
	e := &enumerator{
		ctx: ctx, config: c, client: cl,
		discoverer: discoverer{config: c, client: cl, adm: kadm.NewClient(cl), rule: jobcontext.From(ctx.Context()).RestartRule()},
		restarting: map[int]int{},
		owners:     newOwners(ctx.Parallelism()),
		unreturned: map[int]map[string]int{},
		assigned:   map[partition]bool{},
		successors: map[partition]*Split{},
		missing:    map[string]bool{},
	}
	if restored != nil {
		e.resumption.isDue = c.table
		e.started = restored.Started
		e.unassigned = slices.Clone(restored.Unassigned)
		for _, k := range restored.Known {
			e.addKnown(k)
		}
	}
	return e
}

func (e *enumerator) addKnown(k Identity) {
	e.known.Set(partition{k.Topic, k.Partition}, k)
	if e.config.reads(k.Topic) {
		e.owners.noteTopic(k.Topic)
	}
}

func (e *enumerator) bounded() bool { return e.config.stop != nil }

func (e *enumerator) Start() error {
	if err := e.acceptReload(); err != nil {
		return err
	}
	if e.bounded() && e.started {
		e.ready = true // A bounded source discovers partitions only once.
		return nil
	}
	period := e.config.discoveryInterval(e.ctx.Context())
	if period > 0 {
		e.discoverer.rounds = connector.NewDiscovery(e.ctx.Context())
	}
	if e.discoverer.rounds != nil { // Each round begins with a wait, which is part of the interval.
		period = max(period-metadataLag, time.Millisecond)
	}
	e.retry = e.config.NewRetrier(e.ctx.Context(), "discovering Kafka partitions")
	e.discoverer.first, _ = e.config.resolvedStart(e.ctx.Context()).Kept().(firstSplits)
	e.ctx.CallAsync(e.discover, e.discovered, 0, period)
	return nil
}

// discover runs outside the enumerator's goroutine. Apart from known, only discovered changes the
// fields that it reads, and the two never run concurrently.
func (e *enumerator) discover(ctx context.Context) (any, error) {
	e.knownMu.Lock()
	known := maps.Collect(e.known.All())
	e.knownMu.Unlock()
	if !e.ready {
		if _, err := checkBroker(ctx, &e.config.Config, e.client, featureSource); err != nil {
			return nil, err
		}
		return e.discoverer.discoverAtStart(ctx, known, e.started)
	}
	bounded, cancel := e.config.WithStartTimeout(ctx)
	defer cancel()
	var found *discovery
	err := e.retry.Send(bounded, func(ctx context.Context) (err error) {
		found, err = e.discoverer.discover(ctx, known, e.started)
		return err
	})
	if err != nil {
		e.retry.Failed(err)
	} else {
		e.retry.End()
	}
	return found, err
}

func (e *enumerator) discovered(result any, err error) error {
	if err != nil {
		return e.failed(err)
	}
	d := result.(*discovery)
	allRecreated := e.allRecreated(d)
	if err := e.checkTopics(d); err != nil {
		return err
	}
	if err := e.checkGaps(d.gaps); err != nil {
		return err
	}
	if allRecreated {
		health.WarnOnce(e.ctx.Context(), otherClusterWarning)
	}
	if !e.started {
		e.keepStart(d.found)
	}
	if d.repeats {
		e.ctx.Logger().Warn(jobcontext.RepeatedInputWarning)
	}
	if len(d.expired) > 0 {
		e.ctx.Logger().Warn("kafka has deleted the records at which the job started, so the restart begins at "+
			"the oldest records; enable checkpoints with --checkpoint-dir to resume where the job was",
			"partitions", d.expired)
	}
	if len(d.truncated) > 0 {
		e.ctx.Logger().Warn("kafka has deleted the oldest records of the table's topic, so the table may lack rows; set cleanup.policy=compact, and write all rows again",
			"partitions", d.truncated)
	}
	has := e.partitionsWithSplit()
	isAdded := func(s Split) bool { return !has[s.partition()] && e.knowsTopicOf(s) }
	if e.config.table && !e.feedsTable() && slices.ContainsFunc(d.found, isAdded) {
		e.ctx.Logger().Warn("a topic of the table has new partitions, so keys move between partitions and an old row can follow a newer row; " +
			"pass the source to table.From, and not to a stream or a hybrid source")
	}
	for _, s := range d.found {
		if _, awaited := e.successors[s.partition()]; awaited {
			e.successors[s.partition()] = &s
		}
		if has[s.partition()] {
			d.done = nil
			continue // The split of a deleted topic with this name still exists; see replace.
		}
		e.addKnown(Identity{s.Topic, s.TopicID, s.Partition})
		e.warnIfNotAwaited(s)
		if e.ready {
			e.ctx.Logger().Info("kafka source found a new partition", "topic", s.Topic, "partition", s.Partition)
		}
		if !s.ended() || s.startsAfterStop() { // The reader validates an explicit start offset.
			e.unassigned = append(e.unassigned, s)
		}
	}
	e.started, e.ready, e.failing = true, true, false
	for _, subtask := range e.ctx.Readers() {
		if err := e.assignTo(subtask); err != nil {
			return err
		}
	}
	if d.done != nil && !slices.ContainsFunc(e.unassigned, func(s Split) bool { return e.config.reads(s.Topic) }) {
		d.done()
	}
	return nil
}

// knowsTopicOf reports whether the source already reads the topic of s, and not only an earlier topic of that name.
func (e *enumerator) knowsTopicOf(s Split) bool {
	first, ok := e.known.Lookup(partition{s.Topic, 0})
	return ok && !isRecreated(first.TopicID, s.TopicID)
}

// isRecreated compares two ids of a topic. Old brokers report the id zero.
func isRecreated(was, is [16]byte) bool { return was != is && was != [16]byte{} && is != [16]byte{} }

// failed handles a failed discovery. Once the source is running, a failure is only logged, unless a
// topic is missing twice in a row.
func (e *enumerator) failed(err error) error {
	if !e.ready {
		return fmt.Errorf("kafka source: %w", err)
	}
	missing := (*client.MissingTopicError)(nil)
	if errors.As(err, &missing) && e.missedAgain(missing.Topics) {
		return fmt.Errorf("kafka source: %w", err)
	}
	if e.ctx.Context().Err() == nil && !e.failing {
		e.failing = true
		e.ctx.Logger().Warn("kafka source could not discover new partitions and will retry", "error", err)
	}
	return nil
}

// missedAgain records the missing topics and reports whether any of them was also missing in the
// previous discovery.
func (e *enumerator) missedAgain(topics []string) bool {
	again := slices.ContainsFunc(topics, func(t string) bool { return e.missing[t] })
	clear(e.missing)
	for _, t := range topics {
		e.missing[t] = true
	}
	return again
}

// partitionsWithSplit returns the partitions that are assigned to a reader or wait for assignment.
func (e *enumerator) partitionsWithSplit() map[partition]bool {
	has := maps.Clone(e.assigned)
	for _, s := range e.unassigned {
		has[s.partition()] = true
	}
	return has
}

// checkTopics detects topics that were deleted or recreated.
func (e *enumerator) checkTopics(d *discovery) error {
	var lost, forgotten []partition
	clear(e.successors)
	clear(e.unreturned)
	for p, k := range e.known.All() {
		t, ok := d.topics[k.Topic]
		recreated := ok && isRecreated(k.TopicID, t.ID)
		switch {
		case ok && !recreated, !e.config.reads(k.Topic):
		case e.config.toleratesDeletion(k.Topic):
			if !e.assigned[p] { // Otherwise its reader detects the deletion and returns the split.
				forgotten = append(forgotten, p)
			} else if recreated {
				e.awaitReturn(p)
			}
		case recreated:
			return &recreatedError{k.Topic}
		default:
			lost = append(lost, p)
		}
	}
	e.forget(forgotten)
	if missing := topicsOf(lost); e.missedAgain(missing) {
		return fmt.Errorf("kafka source: while reading: %w", e.config.MissingTopics(missing...))
	}
	return nil
}

// recreatedError reports a topic that was deleted and created again.
type recreatedError struct{ topic string }

// Is reports whether target is connector.ErrFatal. The original topic cannot come back.
func (e *recreatedError) Is(target error) bool { return target == connector.ErrFatal }

func (e *recreatedError) Error() string {
	return fmt.Sprintf("kafka topic %s was deleted and recreated since the source first saw it: the stored offsets are invalid for the new topic; "+
		"start from scratch with --fresh, or give the source another id and start with --allow-non-restored-state, "+
		"which keeps the job's other state; "+
		"if the job has moved to a mirror of its cluster, also pass kafka.StartAt(kafka.Committed(GROUP)), "+
		"or it reads all records again: "+
		"see \"Move to a mirrored cluster\" in docs/reference/kafka.md", e.topic)
}

// AddReader assigns the known splits of a reader that has just registered.
func (e *enumerator) AddReader(subtask int) error { return e.assignTo(subtask) }

// assignTo assigns a subtask's splits to its reader, and signals the end of a bounded source.
func (e *enumerator) assignTo(subtask int) error {
	if e.restarting[subtask] > 0 || e.awaitsResumption() {
		return nil
	}
	e.placeUnassigned()
	var own []Split
	// A reader drops all splits of a recreated topic by its name, so it gets new ones only after it has done that.
	recreated := e.unreturned[subtask]
	e.unassigned = slices.DeleteFunc(e.unassigned, func(s Split) bool {
		owner, isRead := e.owners.of[s.partition()]
		mine := isRead && owner == subtask && recreated[s.Topic] == 0
		if mine {
			own = append(own, s)
			e.assigned[s.partition()] = true
		}
		return mine
	})
	if len(own) > 0 {
		if err := e.ctx.Assign(subtask, own...); err != nil {
			return err
		}
	}
	if err := e.endAssignment(subtask); err != nil {
		return err
	}
	// In an unbounded source, a reader without splits keeps running, so that checkpoints continue.
	if e.ready && e.bounded() {
		return e.ctx.NoMoreSplits(subtask)
	}
	return nil
}

// placeUnassigned gives an owner to each unassigned partition of the topics that the source reads.
func (e *enumerator) placeUnassigned() {
	var parts []partition
	for _, s := range e.unassigned {
		if _, placed := e.owners.of[s.partition()]; !placed && e.config.reads(s.Topic) {
			parts = append(parts, s.partition())
		}
	}
	e.owners.place(parts)
}

// endAssignment sends an empty assignment once the partitions are known. The reader can then finish its
// initial load, and holds back no watermark if it has no partitions.
func (e *enumerator) endAssignment(subtask int) error {
	if !e.ready {
		return nil
	}
	if len(e.unreturned[subtask]) > 0 {
		return nil // The new topic is part of the reader's backlog.
	}
	return e.ctx.Assign(subtask)
}

// AddSplitsBack keeps the splits for the next registration of their owner.
func (e *enumerator) AddSplitsBack(splits []Split, subtask int) error {
	e.unassign(splits...)
	e.resumption.isDue = e.config.table
	for _, s := range splits {
		if e.config.reads(s.Topic) {
			e.owners.noteReturned(s.partition(), subtask)
		}
	}
	if e.renewsReturned {
		e.restartRegion(splits, subtask)
	}
	return nil
}

func (e *enumerator) unassign(splits ...Split) {
	for _, s := range splits {
		delete(e.assigned, s.partition())
	}
	e.unassigned = append(e.unassigned, splits...)
}

func (e *enumerator) Snapshot(int64) (Enumeration, error) {
	s := Enumeration{Started: e.started, Unassigned: slices.Clone(e.unassigned)}
	for _, k := range e.known.All() {
		s.Known = append(s.Known, k)
	}
	return s, nil
}

func (e *enumerator) HandleSplitRequest(int, string) error { return nil }

// CheckpointComplete notes that a failed reader now returns to stored offsets. A job without an interval still takes
// checkpoints on request.
func (e *enumerator) CheckpointComplete(int64) error {
	e.renewsReturned = false
	return nil
}

func (e *enumerator) Close() error {
	e.client.Close()
	return nil
}
