package kafka

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/connector/splitreader"
)

// toleratesDeletion reports whether the source continues if a topic is deleted. That is the case if
// the source is unbounded and reads the topic only because it matches the pattern.
func (c *sourceConfig) toleratesDeletion(topic string) bool {
	return c.stop == nil && !c.named[topic] && c.reads(topic)
}

// splitReturned is the event with which a reader returns the split of a deleted topic. The
// enumerator confirms the deletion by discovery before it forgets the split.
type splitReturned struct{ split Split }

// AppendEvent implements [connector.EventCodec].
func (s *TopicSource[T]) AppendEvent(dst []byte, event any) ([]byte, error) {
	return appendEvent(dst, event)
}

func appendEvent(dst []byte, event any) ([]byte, error) {
	back, ok := event.(splitReturned)
	if !ok {
		return dst, fmt.Errorf("kafka source: an event of type %T is not its own: %w", event, errors.ErrUnsupported)
	}
	return appendSplit(dst, back.split), nil
}

// DecodeEvent implements [connector.EventCodec].
func (s *TopicSource[T]) DecodeEvent(src []byte) (any, error) { return decodeEvent(src) }

func decodeEvent(src []byte) (any, error) {
	split, err := splitCodec{}.Decode(src)
	if err != nil {
		return nil, err
	}
	return splitReturned{split}, nil
}

// dropDeletedTopics ends the splits of the topics that err reports as deleted or recreated, if the
// source tolerates that. It reports whether it has handled err.
func (f *poller) dropDeletedTopics(err error) bool {
	var topics []string
	missing, recreated := (*client.MissingTopicError)(nil), (*recreatedError)(nil)
	switch {
	case errors.As(err, &missing):
		topics = missing.Topics
	case errors.As(err, &recreated):
		topics = []string{recreated.topic}
	}
	if len(topics) == 0 || slices.ContainsFunc(topics, func(t string) bool { return !f.config.toleratesDeletion(t) }) {
		return false
	}
	isDeleted := setOf(topics)
	f.added = slices.DeleteFunc(f.added, func(s Split) bool {
		gone := isDeleted[s.Topic]
		if gone {
			f.splits[s.partition()] = &activeSplit{Split: s, id: s.SplitID()}
		}
		return gone
	})
	f.recheck = slices.DeleteFunc(f.recheck, func(r *activeSplit) bool { return isDeleted[r.Topic] })
	f.toReport = slices.DeleteFunc(f.toReport, func(r *activeSplit) bool { return isDeleted[r.Topic] })
	for _, r := range f.splits {
		if !isDeleted[r.Topic] {
			continue
		}
		f.deleted.Store(r.id, r.Split)
		r.Stop = r.Next
		f.toReport = append(f.toReport, r)
	}
	f.changes.apply(f.client)
	f.client.PurgeTopicsFromConsuming(topics...) // Otherwise the client would not find a recreated topic.
	return true
}

func (r *reader) onFinished() splitreader.Option { return splitreader.OnFinished(r.finished) }

// finished is called when all fetched records of an ended split have been emitted. If the split's
// topic was deleted, it returns the split to the enumerator.
func (r *reader) finished(id string) {
	delete(r.positions, id)
	r.table.remove(id)
	gone, ok := r.deleted.LoadAndDelete(id)
	if !ok {
		return
	}
	s := gone.(Split)
	delete(r.read, s.partition())
	r.ctx.Count("partitionsVanished", 1)
	r.ctx.Logger().Warn("kafka source continues without a partition: its topic was deleted", "topic", s.Topic, "partition", s.Partition, "offset", s.Next)
	r.ctx.SendEvent(splitReturned{s})
}

// HandleSourceEvent takes back a split from a reader. The next discovery reassigns or forgets it,
// unless the last one has found its topic recreated.
func (e *enumerator) HandleSourceEvent(subtask int, event any) error {
	back, ok := event.(splitReturned)
	if !ok {
		return nil
	}
	e.unassign(back.split)
	if _, ok := e.successors[back.split.partition()]; !ok {
		return e.endAssignment(subtask)
	}
	if err := e.replace(back.split.partition(), subtask); err != nil {
		return err
	}
	return e.assignTo(subtask)
}

// awaitReturn notes an assigned partition of a recreated topic.
func (e *enumerator) awaitReturn(p partition) {
	e.successors[p] = nil
	owner := e.owners.of[p]
	if e.unreturned[owner] == nil {
		e.unreturned[owner] = map[string]int{}
	}
	e.unreturned[owner][p.topic]++
}

// replace forgets a returned partition of a recreated topic, and assigns its successor. A scheduled run would end
// before the next discovery.
func (e *enumerator) replace(p partition, subtask int) error {
	next := e.successors[p]
	delete(e.successors, p)
	unreturned := e.unreturned[e.owners.of[p]]
	unreturned[p.topic]--
	if unreturned[p.topic] == 0 {
		delete(unreturned, p.topic)
	}
	e.knownMu.Lock()
	defer e.knownMu.Unlock()
	e.forget([]partition{p})
	if next == nil {
		return nil
	}
	e.addKnown(Identity{next.Topic, next.TopicID, next.Partition})
	e.warnIfNotAwaited(*next)
	e.ctx.Logger().Warn("kafka source reads a recreated topic from its beginning", "topic", p.topic, "partition", p.number)
	e.owners.set(p, subtask)
	e.assigned[p] = true
	return e.ctx.Assign(subtask, *next)
}

// forget removes the given partitions, which must be unassigned. It also removes returned splits of
// partitions that were forgotten earlier.
func (e *enumerator) forget(gone []partition) {
	for _, p := range gone {
		e.known.Delete(p)
		e.owners.release(p)
	}
	e.unassigned = slices.DeleteFunc(e.unassigned, func(s Split) bool {
		_, isKnown := e.known.Lookup(s.partition())
		isGone := !isKnown && e.config.toleratesDeletion(s.Topic)
		if isGone {
			e.owners.release(s.partition())
		}
		return isGone
	})
}
