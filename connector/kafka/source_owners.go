package kafka

import (
	"cmp"
	"hash/fnv"
	"slices"
	"strings"
)

// owners decides which subtask reads each partition. A partition keeps its owner until it is released,
// even if that subtask restarts. A deleted topic can thus leave a subtask with fewer partitions, and new partitions fill
// that gap first.
//
// The owners are not stored. A restore returns each split with the subtask that had it, and those subtasks keep their
// partitions if that spreads them evenly.
type owners struct {
	of map[partition]int
	// load counts the partitions of each subtask, and topicLoad those of each topic.
	load      []int
	topicLoad map[topicOnSubtask]int
	// restored has the subtasks of the restored snapshot, until the first partitions are placed.
	restored map[partition]int
	// firstTopic is the first topic that the source reads, and hasSeveralTopics is true once it has had another.
	firstTopic       string
	hasSeveralTopics bool
}

type topicOnSubtask struct {
	topic   string
	subtask int
}

func newOwners(parallelism int) *owners {
	return &owners{
		of: map[partition]int{}, load: make([]int, parallelism), topicLoad: map[topicOnSubtask]int{},
		restored: map[partition]int{},
	}
}

// noteTopic notes a topic that the source reads, even if none of its partitions needs an owner.
func (o *owners) noteTopic(topic string) {
	o.firstTopic = cmp.Or(o.firstTopic, topic)
	o.hasSeveralTopics = o.hasSeveralTopics || topic != o.firstTopic
}

// noteReturned notes the subtask that has had a partition. That matters only in a restore: a failed reader is still
// the owner of its partitions.
func (o *owners) noteReturned(p partition, subtask int) {
	if o.restored != nil {
		o.restored[p] = subtask
	}
}

// place gives owners to partitions that have none. It sorts parts, so that the result does not depend on their order.
func (o *owners) place(parts []partition) {
	if len(parts) == 0 {
		return
	}
	slices.SortFunc(parts, comparePartitions)
	if o.hasSeveralTopics && o.restoredAreEven() {
		for p, subtask := range o.restored {
			o.set(p, subtask)
		}
	}
	o.restored = nil
	for _, p := range parts {
		if _, placed := o.of[p]; !placed {
			o.set(p, o.choose(p))
		}
	}
}

func comparePartitions(a, b partition) int {
	return cmp.Or(strings.Compare(a.topic, b.topic), cmp.Compare(a.number, b.number))
}

// restoredAreEven reports whether the restored subtasks still exist, and the loads of all subtasks differ by at most
// one partition.
func (o *owners) restoredAreEven() bool {
	load := make([]int, len(o.load))
	for _, subtask := range o.restored {
		if subtask >= len(load) {
			return false
		}
		load[subtask]++
	}
	return slices.Max(load)-slices.Min(load) <= 1
}

// choose returns the subtask with the fewest partitions. Among equals it prefers the fewest partitions of the same
// topic, because topics differ in their traffic, and then the first subtask from the partition's home on.
func (o *owners) choose(p partition) int {
	parallelism := len(o.load)
	best := home(p, parallelism)
	// Programs may rely on the owners of a single topic, even where a bounded source has finished some partitions.
	if !o.hasSeveralTopics {
		return best
	}
	for step, first := 1, best; step < parallelism; step++ {
		if subtask := (first + step) % parallelism; o.hasFewer(subtask, best, p.topic) {
			best = subtask
		}
	}
	return best
}

func (o *owners) hasFewer(a, b int, topic string) bool {
	if o.load[a] != o.load[b] {
		return o.load[a] < o.load[b]
	}
	return o.topicLoad[topicOnSubtask{topic, a}] < o.topicLoad[topicOnSubtask{topic, b}]
}

// home distributes the partitions of a topic round-robin. The first subtask depends on the topic's name, so that the
// small topics of several sources do not all begin at subtask 0.
func home(p partition, parallelism int) int {
	h := fnv.New32a()
	h.Write([]byte(p.topic))
	return int((uint64(h.Sum32())*31 + uint64(p.number)) % uint64(parallelism))
}

// set makes a subtask the owner of a partition that has none.
func (o *owners) set(p partition, subtask int) {
	o.of[p] = subtask
	o.load[subtask]++
	o.topicLoad[topicOnSubtask{p.topic, subtask}]++
}

// release removes the owner of a partition, if it has one.
func (o *owners) release(p partition) {
	delete(o.restored, p)
	subtask, ok := o.of[p]
	if !ok {
		return
	}
	delete(o.of, p)
	o.load[subtask]--
	key := topicOnSubtask{p.topic, subtask}
	o.topicLoad[key]--
	if o.topicLoad[key] == 0 {
		delete(o.topicLoad, key)
	}
}
