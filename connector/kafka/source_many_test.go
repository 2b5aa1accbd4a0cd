package kafka

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/base/amortize"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// countedClient counts the calls of a client, and keeps their effect.
type countedClient struct {
	calls    int
	consumed map[partition]kgo.Offset
	paused   map[partition]bool
}

func (c *countedClient) each(numbers map[string][]int32, do func(partition)) {
	c.calls++
	for topic, ns := range numbers {
		for _, n := range ns {
			do(partition{topic, n})
		}
	}
}

func (c *countedClient) AddConsumePartitions(offsets map[string]map[int32]kgo.Offset) {
	c.calls++
	for topic, byNumber := range offsets {
		for n, offset := range byNumber {
			c.consumed[partition{topic, n}] = offset
		}
	}
}

func (c *countedClient) RemoveConsumePartitions(numbers map[string][]int32) {
	c.each(numbers, func(p partition) { delete(c.consumed, p) })
}

func (c *countedClient) PauseFetchPartitions(numbers map[string][]int32) map[string][]int32 {
	c.each(numbers, func(p partition) { c.paused[p] = true })
	return nil
}

func (c *countedClient) ResumeFetchPartitions(numbers map[string][]int32) {
	c.each(numbers, func(p partition) { delete(c.paused, p) })
}

// Each split is paused and rewound. Then every second split is resumed, and every fourth ends.
func TestChangesOfAllSplitsReachTheClientInFourCalls(t *testing.T) {
	const n = 1000
	f := newPoller(&sourceConfig{}, consumer{}, &connectortest.Context{})
	for i := range int32(n) {
		s := Split{Topic: "t", Partition: i, Next: int64(i)}
		r := &activeSplit{Split: s, id: s.SplitID()}
		f.splits[s.partition()], f.byID[r.id] = r, s.partition()
		f.PauseSplits([]string{r.id}, nil)
		f.hold(r, fetched{part: s.partition(), records: []*kgo.Record{{}}})
		f.rewind(r)
		if i%2 == 0 {
			f.PauseSplits(nil, []string{r.id})
		}
		if i%4 == 0 {
			f.stop(s.partition())
		}
	}
	client := &countedClient{consumed: map[partition]kgo.Offset{}, paused: map[partition]bool{}}
	f.changes.apply(client)
	f.changes.apply(client)
	if client.calls != 4 || len(client.paused) != n/2 || len(client.consumed) != n-n/4 || f.heldBytes != 0 {
		t.Errorf("%d calls, %d paused and %d consumed partitions, %d held bytes",
			client.calls, len(client.paused), len(client.consumed), f.heldBytes)
	}
	if p := (partition{"t", 7}); client.consumed[p] != f.splits[p].nextOffset() {
		t.Errorf("%s continues at %v", p, client.consumed[p])
	}
}

// The engine asks for the backlog, and Sync for the end, after each poll. Here each poll completes one split.
func TestLoadAndSyncEndWithTheLastOfManySplits(t *testing.T) {
	allocationsPerSplit := func(n int) float64 {
		return testing.AllocsPerRun(1, func() {
			f := &fetcher{poller: newPoller(&sourceConfig{}, consumer{}, &connectortest.Context{})}
			r := newReader(nil, f, nil)
			r.splitReader = new(positionless)
			end := &unreachedEnds{offsets: map[partition]int64{}, goals: map[*reader]*amortize.Goal{}}
			var splits []Split
			for i := range int32(n) {
				splits = append(splits, Split{Topic: "t", Partition: i, Stop: NoStop})
				end.offsets[partition{"t", i}] = 5
			}
			f.probe.noteEnds(end.offsets)
			expect.NoError(t, r.AddSplits(splits))
			expect.NoError(t, r.AddSplits(nil))
			for i, s := range splits {
				r.moved(s.SplitID(), 5)
				backlog, _ := r.InitialBacklog()
				reached := tail{r}.Reached(end)
				if isLast := i == n-1; (backlog == 0) != isLast || reached != isLast {
					t.Fatalf("after %d of %d splits, the backlog is %d and reached is %t", i+1, n, backlog, reached)
				}
			}
		}) / float64(n)
	}
	synctest.Test(t, func(t *testing.T) {
		if few, many := allocationsPerSplit(200), allocationsPerSplit(2000); many > 2*few {
			t.Errorf("%.0f allocations for each of 200 splits, but %.0f for each of 2000", few, many)
		}
	})
}

// positionless is a splitReader that only accepts splits. Its Snapshot, which visits all splits, would panic.
type positionless struct{ splitReader }

func (positionless) AddSplits([]Split) error { return nil }
