package kafka

import "github.com/twmb/franz-go/pkg/kgo"

// clientChanges collects the changes to the partitions that the client consumes. Each call of the client takes time in
// proportion to all its partitions, so a call for each split that ends, pauses or rewinds would be quadratic.
//
// The changes must be applied before the client is polled. The zero value has none.
type clientChanges struct {
	removed map[partition]bool
	// added takes effect after removed.
	added  map[partition]kgo.Offset
	paused map[partition]bool
}

// remove makes the client stop consuming a partition.
func (c *clientChanges) remove(p partition) {
	delete(c.added, p)
	put(&c.removed, p, true)
}

// add makes the client consume a partition that it does not have, or that is removed.
func (c *clientChanges) add(p partition, offset kgo.Offset) { put(&c.added, p, offset) }

// seek makes the client continue a partition at an offset.
func (c *clientChanges) seek(p partition, offset kgo.Offset) {
	c.remove(p)
	c.add(p, offset)
}

// pause pauses or resumes a partition.
func (c *clientChanges) pause(p partition, paused bool) { put(&c.paused, p, paused) }

func put[V any](m *map[partition]V, p partition, value V) {
	if *m == nil {
		*m = map[partition]V{}
	}
	(*m)[p] = value
}

// consumingClient is the part of a kgo.Client that clientChanges needs.
type consumingClient interface {
	AddConsumePartitions(map[string]map[int32]kgo.Offset)
	RemoveConsumePartitions(map[string][]int32)
	PauseFetchPartitions(map[string][]int32) map[string][]int32
	ResumeFetchPartitions(map[string][]int32)
}

// apply passes the changes to the client, in at most four calls.
func (c *clientChanges) apply(client consumingClient) {
	if removed := numbersByTopic(c.removed, true); len(removed) > 0 {
		client.RemoveConsumePartitions(removed)
	}
	if paused := numbersByTopic(c.paused, true); len(paused) > 0 {
		client.PauseFetchPartitions(paused)
	}
	if resumed := numbersByTopic(c.paused, false); len(resumed) > 0 {
		client.ResumeFetchPartitions(resumed)
	}
	if len(c.added) > 0 {
		offsets := map[string]map[int32]kgo.Offset{}
		for p, offset := range c.added {
			if offsets[p.topic] == nil {
				offsets[p.topic] = map[int32]kgo.Offset{}
			}
			offsets[p.topic][p.number] = offset
		}
		client.AddConsumePartitions(offsets)
	}
	*c = clientChanges{}
}

// numbersByTopic returns the partitions that have a value.
func numbersByTopic(parts map[partition]bool, value bool) map[string][]int32 {
	numbers := map[string][]int32{}
	for p, v := range parts {
		if v == value {
			numbers[p.topic] = append(numbers[p.topic], p.number)
		}
	}
	return numbers
}
