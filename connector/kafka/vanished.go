package kafka

import (
	"errors"
	"slices"
)

// comesAndGoes says whether a topic may be deleted without harm: a pattern
// chose it, not the program by name, and no end was promised to be reached.
func (c *sourceConfig) comesAndGoes(topic string) bool {
	return c.stop == nil && !slices.Contains(c.topics, topic) && c.reads(topic)
}

// givenBack is what a reader tells the enumerator of a split whose topic it found
// to be gone. The enumerator looks for itself before it forgets the split.
type givenBack struct{ split Split }

// letGo ends the splits of topics that, by err, are gone, and says whether that
// is all there is to do about err.
func (f *poller) letGo(err error) bool {
	var topics []string
	missing, recreated := (*missingTopicError)(nil), (*recreatedError)(nil)
	switch {
	case errors.As(err, &missing):
		topics = missing.topics
	case errors.As(err, &recreated):
		topics = []string{recreated.topic}
	}
	if len(topics) == 0 || slices.ContainsFunc(topics, func(t string) bool { return !f.config.comesAndGoes(t) }) {
		return false
	}
	f.added = slices.DeleteFunc(f.added, func(s Split) bool {
		gone := slices.Contains(topics, s.Topic)
		if gone {
			f.splits[s.partition()] = &reading{Split: s, id: s.SplitID()}
		}
		return gone
	})
	f.again = slices.DeleteFunc(f.again, func(r *reading) bool { return slices.Contains(topics, r.Topic) })
	for _, r := range f.splits {
		if !slices.Contains(topics, r.Topic) {
			continue
		}
		f.gone.Store(r.id, r.Split)
		r.Stop = r.Next
		if !slices.Contains(f.moved, r) {
			f.moved = append(f.moved, r)
		}
	}
	f.client.PurgeTopicsFromConsuming(topics...) // or it would not know a new one of that name
	return true
}

// finished gives a split back whose topic is gone, when what was read of it has
// been emitted.
func (r *reader[T]) finished(id string) {
	gone, ok := r.gone.LoadAndDelete(id)
	if !ok {
		return
	}
	s := gone.(Split)
	delete(r.read, s.partition())
	r.ctx.Count("partitionsVanished", 1)
	r.ctx.Logger().Warn("kafka source goes on without a partition: its topic was deleted", "topic", s.Topic, "partition", s.Partition, "offset", s.Next)
	r.ctx.SendEvent(givenBack{s})
}

// HandleSourceEvent takes back a split, to be assigned anew or forgotten by the
// next discovery.
func (e *enumerator) HandleSourceEvent(subtask int, event any) error {
	back, ok := event.(givenBack)
	if !ok {
		return nil
	}
	if err := e.AddSplitsBack([]Split{back.split}, subtask); err != nil {
		return err
	}
	return e.ctx.Assign(subtask) // if it was the last one, the reader holds back event time no longer
}

// forget drops partitions that no reader has, and splits that came back of some
// that were dropped before.
func (e *enumerator) forget(gone []partition) {
	for _, p := range gone {
		delete(e.known, p)
	}
	e.order = slices.DeleteFunc(e.order, func(p partition) bool { return slices.Contains(gone, p) })
	e.unassigned = slices.DeleteFunc(e.unassigned, func(s Split) bool {
		_, ok := e.known[s.partition()]
		return !ok && e.config.comesAndGoes(s.Topic)
	})
}
