package kafka

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// dealer is an enumerator of a pattern, with a context that records the splits of each reader.
type dealer struct {
	connector.EnumeratorContext[Split]
	*testing.T
	e *enumerator
	// splits is indexed by subtask, and topics holds the number of partitions of each topic.
	splits [][]Split
	topics map[string]int32
	// ids holds the id of each topic that was recreated.
	ids map[string]byte
}

func (*dealer) Context() context.Context { return context.Background() }
func (*dealer) Logger() *slog.Logger     { return slog.New(slog.DiscardHandler) }
func (d *dealer) Parallelism() int       { return len(d.splits) }

func (d *dealer) Readers() (all []int) {
	for subtask := range d.splits {
		all = append(all, subtask)
	}
	return all
}

func (d *dealer) Assign(subtask int, splits ...Split) error {
	d.splits[subtask] = append(d.splits[subtask], splits...)
	return nil
}

func newDealer(t *testing.T, parallelism int, restored *Enumeration) *dealer {
	d := &dealer{T: t, splits: make([][]Split, parallelism), topics: map[string]int32{}, ids: map[string]byte{}}
	d.e = newEnumerator(d, new(newSourceConfig("", []SourceOption{Pattern(".*")})), nil, restored)
	return d
}

// discover reports d.topics to the enumerator.
func (d *dealer) discover() {
	found := &discovery{topics: map[string]kadm.TopicDetail{}}
	for topic, partitions := range d.topics {
		id := kadm.TopicID{1, d.ids[topic]}
		found.topics[topic] = kadm.TopicDetail{Topic: topic, ID: id}
		for p := range partitions {
			if known, ok := d.e.known.Lookup(partition{topic, p}); !ok || known.TopicID != id {
				found.found = append(found.found, Split{Topic: topic, TopicID: id, Partition: p, Stop: NoStop})
			}
		}
	}
	expect.NoError(d.T, d.e.discovered(found, nil))
}

// grow creates or extends a topic, and checks that no partition moves.
func (d *dealer) grow(topic string, partitions int32) {
	d.Helper()
	before := d.owners()
	d.topics[topic] = partitions
	d.discover()
	after := d.owners()
	for p, subtask := range before {
		if after[p] != subtask {
			d.Errorf("%s has moved from subtask %d to %d", p, subtask, after[p])
		}
	}
}

// returnTopic makes the readers return the splits of a topic, as after its deletion.
func (d *dealer) returnTopic(topic string) {
	for subtask, splits := range d.splits {
		d.splits[subtask] = slices.DeleteFunc(slices.Clone(splits), func(s Split) bool { return s.Topic == topic })
		for _, s := range splits {
			if s.Topic == topic {
				expect.NoError(d.T, d.e.HandleSourceEvent(subtask, splitReturned{s}))
			}
		}
	}
}

func (d *dealer) restore(parallelism int) *dealer {
	state, err := d.e.Snapshot(1)
	expect.NoError(d.T, err)
	next := newDealer(d.T, parallelism, &state)
	next.topics = d.topics
	for subtask, splits := range d.splits {
		expect.NoError(d.T, next.e.AddSplitsBack(splits, subtask))
	}
	for subtask := range parallelism {
		expect.NoError(d.T, next.e.AddReader(subtask))
	}
	return next
}

func (d *dealer) owners() map[partition]int {
	d.Helper()
	owners := map[partition]int{}
	for subtask, splits := range d.splits {
		for _, s := range splits {
			if _, twice := owners[s.partition()]; twice {
				d.Errorf("%s is assigned twice", s.partition())
			}
			owners[s.partition()] = subtask
		}
	}
	return owners
}

// wantEven checks the partitions of some topics together, or of all topics if none is named.
func (d *dealer) wantEven(topics ...string) {
	d.Helper()
	if len(topics) == 0 {
		topics = slices.Collect(maps.Keys(d.topics))
	}
	owners, load := d.owners(), make([]int, len(d.splits))
	for _, topic := range topics {
		for p := range d.topics[topic] {
			subtask, assigned := owners[partition{topic, p}]
			if !assigned {
				d.Fatalf("%s[%d] is not assigned", topic, p)
			}
			load[subtask]++
		}
	}
	if slices.Max(load)-slices.Min(load) > 1 {
		d.Errorf("the subtasks have %v partitions of %v", load, topics)
	}
}

func TestTopicsAreSpreadEvenlyAsTheyAppearAndGrow(t *testing.T) {
	for _, parallelism := range []int{1, 2, 3, 4, 8} {
		d := newDealer(t, parallelism, nil)
		d.topics = map[string]int32{"orders-eu": 2, "orders-us": 2, "orders-asia": 2, "orders-uk": 2}
		d.discover()
		d.wantEven()
		for i := range int32(12) {
			topic := fmt.Sprint("topic-", i)
			d.grow(topic, 1+i)
			d.wantEven(topic)
			d.grow("orders-eu", 3+i)
			d.wantEven()
		}
		if kept := d.restore(parallelism); !maps.Equal(kept.owners(), d.owners()) {
			t.Errorf("parallelism %d: a restore has moved partitions", parallelism)
		}
		for _, rescaled := range []int{1, 5, 16} {
			d.restore(rescaled).wantEven()
		}
	}
}

// The subtasks are those of the releases.
func TestSingleTopicKeepsItsOwners(t *testing.T) {
	want := func(d *dealer, subtasks map[int32]int) {
		t.Helper()
		got := map[int32]int{}
		for p, subtask := range d.owners() {
			got[p.number] = subtask
		}
		if !maps.Equal(got, subtasks) {
			t.Errorf("the partitions are at the subtasks %v, want %v", got, subtasks)
		}
	}
	d := newDealer(t, 4, nil)
	d.grow("orders", 2)
	d.grow("orders", 5)
	want(d, map[int32]int{0: 0, 1: 1, 2: 2, 3: 3, 4: 0})
	want(d.restore(3), map[int32]int{0: 2, 1: 0, 2: 1, 3: 2, 4: 0})
	for subtask := range d.splits { // A bounded source has finished the others.
		d.splits[subtask] = slices.DeleteFunc(d.splits[subtask], func(s Split) bool { return s.Partition%4 != 0 })
	}
	want(d.restore(4), map[int32]int{0: 0, 4: 0})
}

func TestRestoreSpreadsTheUnevenPartitionsOfARelease(t *testing.T) {
	d := newDealer(t, 8, nil)
	d.topics = map[string]int32{"orders-eu": 2, "orders-us": 2, "orders-asia": 2, "orders-uk": 2}
	d.discover()
	all := slices.Concat(d.splits...)
	clear(d.splits)
	for _, s := range all {
		expect.NoError(t, d.Assign(home(s.partition(), 8), s))
	}
	if !slices.ContainsFunc(d.splits, func(splits []Split) bool { return len(splits) == 0 }) {
		t.Fatal("the release has spread these topics evenly")
	}
	d.restore(8).wantEven()
}

func TestFailedReaderGetsItsPartitionsBack(t *testing.T) {
	d := newDealer(t, 3, nil)
	d.topics = map[string]int32{"a": 1, "b": 4, "c": 2}
	d.discover()
	before := d.owners()
	for _, subtask := range []int{2, 0} {
		expect.NoError(t, d.e.AddSplitsBack(d.splits[subtask], subtask))
		d.splits[subtask] = nil
	}
	for _, subtask := range []int{0, 2} {
		expect.NoError(t, d.e.AddReader(subtask))
	}
	if after := d.owners(); !maps.Equal(after, before) {
		t.Errorf("the owners are %v, want %v", after, before)
	}
}

func TestNewTopicFillsTheGapOfADeletedTopic(t *testing.T) {
	d := newDealer(t, 4, nil)
	d.topics = map[string]int32{"a": 2, "b": 2, "c": 2, "d": 2}
	d.discover()
	for day := range 8 {
		deleted := slices.Min(slices.Collect(maps.Keys(d.topics)))
		d.returnTopic(deleted)
		delete(d.topics, deleted)
		d.grow(fmt.Sprint("day-", day), 2)
		d.wantEven()
	}
	if n := len(d.e.owners.of); n != 8 {
		t.Errorf("%d partitions have an owner, want 8", n)
	}
}

func TestRecreatedTopicKeepsItsOwners(t *testing.T) {
	d := newDealer(t, 4, nil)
	d.topics = map[string]int32{"a": 3, "b": 6}
	d.discover()
	before := d.owners()
	d.ids["b"]++
	d.discover()
	d.returnTopic("b")
	if after := d.owners(); !maps.Equal(after, before) {
		t.Errorf("the owners are %v, want %v", after, before)
	}
	d.grow("c", 3)
	d.wantEven()
}

// After a restore at a different parallelism, each partition is assigned to its owner: the
// partitions of a topic are spread evenly, regardless of which subtask read them before.
func TestPartitionsGoToTheirOwners(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(4)
	other := topic + "-other"
	c.create(other, 4)
	for p := range int32(4) {
		c.put(topic, p, numbers(int(p)*100, 2)...)
		c.put(other, p, numbers(int(p)*100+50, 2)...)
	}
	src := Source(topic, text{}, Topics(other), c.brokers())
	first := c.start(src, 2, nil)
	c.count(first, 16)
	snap := c.snapshot(first, 1)
	slices.Reverse(snap.Splits) // in any order
	for p := range int32(4) {
		c.put(topic, p, "more")
	}
	for _, parallelism := range []int{1, 2, 4} {
		r := c.start(src, parallelism, snap)
		var had []Split
		for i := range parallelism {
			splits, err := r.Reader(i).Snapshot(2)
			if err != nil {
				t.Fatal(err)
			}
			of := map[string]int{}
			for _, s := range splits {
				of[s.Topic]++
				if s.Next != 2 {
					t.Errorf("parallelism %d: %s goes on at %d, want 2", parallelism, s.SplitID(), s.Next)
				}
			}
			if n := 4 / parallelism; of[topic] != n || of[other] != n {
				t.Errorf("parallelism %d: reader %d has %v, want %d partitions of each topic", parallelism, i, of, n)
			}
			had = append(had, splits...)
		}
		if len(had) != 8 {
			t.Errorf("parallelism %d: the readers have %d partitions, want 8", parallelism, len(had))
		}
		c.count(r, 4)
		wantValues(t, r.Values(), "more", "more", "more", "more")
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
