//go:build long

package kafka

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

func (c *cluster) deleteTopic(topic string) {
	c.Helper()
	if _, err := c.adm.DeleteTopic(c.Context(), topic); err != nil {
		c.Fatal(err)
	}
}

// Topics that match a pattern may be created and deleted, as daily topics are. The source keeps
// reading the other topics, also after a restore, and treats a recreated topic as new.
func TestPatternOutlivesItsTopics(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		kept := c.topic(1)
		old := kept + "-old"
		c.create(old, 1)
		c.put(kept, 0, "a")
		c.put(old, 0, "b")
		src := Source("", text{}, Pattern(kept+".*"), Group(kept), c.brokers(), StartTimeout(shortTimeout), DiscoverEvery(100*time.Millisecond))
		r := c.start(src, 1, nil)
		c.count(r, 2)
		before := c.snapshot(r, 1)
		c.deleteTopic(old)
		forgotten := func() bool {
			return r.Enumerator().(*enumerator).known.Len() == 1 && r.Context.Counter("partitionsVanished") == 1
		}
		if err := r.Until(c.deadline(), forgotten); err != nil {
			t.Fatal(err)
		}
		c.put(kept, 0, "c")
		c.count(r, 3)
		if left := c.splits(c.snapshot(r, 2)); len(left) != 1 || left[0].Topic != kept {
			t.Errorf("splits %v are left", left)
		}
		if err := r.Complete(2); err != nil {
			t.Fatal(err)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		if n := r.Context.Counter("groupCommitsFailed"); n != 0 {
			t.Errorf("%d commits to the group failed", n)
		}

		r = c.start(src, 1, before)
		c.count(r, 1)
		wantValues(t, r.Values(), "c")
		if err := r.Until(c.deadline(), forgotten); err != nil {
			t.Fatal(err)
		}
		c.create(old, 1)
		connect(t, c) // a new client, which has not cached the old topic
		c.put(old, 0, "d")
		c.count(r, 2)
		wantValues(t, r.Values(), "c", "d")
	})
}

// A topic that is removed from the source is no longer read. If it is added again, reading resumes
// at its old offsets.
func TestTopicTakenOutOfTheSource(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	one, other := c.topic(1), c.topic(1)
	c.put(one, 0, "a")
	c.put(other, 0, "x")
	both, alone := Source(one, text{}, Topics(other), c.brokers()), Source(one, text{}, c.brokers())
	r := c.start(both, 2, nil)
	c.count(r, 2)
	snap := c.snapshot(r, 1)
	c.put(other, 0, "y")
	c.put(one, 0, "b")

	r = c.start(alone, 2, snap)
	c.count(r, 1)
	c.put(one, 0, "c")
	c.count(r, 2)
	wantValues(t, r.Values(), "b", "c")
	snap = c.snapshot(r, 2)

	c.put(one, 0, "d")
	r = c.start(both, 1, snap)
	c.count(r, 2)
	got := r.Values()
	slices.Sort(got)
	wantValues(t, got, "d", "y")
}

type oneReader struct{ assignments }

func (oneReader) Readers() []int { return []int{0} }

// A split that a reader returns is resumed at its offset if its topic still exists.
func TestSplitReturnedInError(t *testing.T) {
	parallel(t)
	ctx := oneReader{assignments{parallelism: 1, splits: map[int]int{}}}
	e := newEnumerator(ctx, &sourceConfig{pattern: regexp.MustCompile(".*")}, nil, nil)
	id := kadm.TopicID{1}
	s := Split{Topic: "t", TopicID: id, Stop: NoStop}
	there := map[string]kadm.TopicDetail{"t": {Topic: "t", ID: id}}
	if err := e.discovered(&discovery{topics: there, found: []Split{s}}, nil); err != nil {
		t.Fatal(err)
	}
	if err := e.HandleSourceEvent(0, splitReturned{s.At(7, 1)}); err != nil {
		t.Fatal(err)
	}
	if err := e.discovered(&discovery{topics: there}, nil); err != nil {
		t.Fatal(err)
	}
	if state, err := e.Snapshot(1); err != nil || len(state.Known) != 1 || len(state.Unassigned) != 0 || ctx.splits[0] != 2 {
		t.Errorf("state %+v, %v after %d assignments; want the partition known and assigned again", state, err, ctx.splits[0])
	}

	// If the topic no longer exists, the split is dropped, even if it is returned a second time.
	for range 2 {
		if err := e.HandleSourceEvent(0, splitReturned{s}); err != nil {
			t.Fatal(err)
		}
		if err := e.discovered(&discovery{}, nil); err != nil {
			t.Fatal(err)
		}
		if state, err := e.Snapshot(2); err != nil || len(state.Known)+len(state.Unassigned) != 0 {
			t.Errorf("state %+v, %v; want nothing", state, err)
		}
	}
}

func TestReturnedSplitCrossesProcesses(t *testing.T) {
	var source TopicSource[string]
	want := splitReturned{Split{Topic: "t", TopicID: kadm.TopicID{1}, Partition: 2, Next: 7, Stop: NoStop, LeaderEpoch: 3}}
	data, err := source.AppendEvent(nil, want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := source.DecodeEvent(data); err != nil || got != want {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
