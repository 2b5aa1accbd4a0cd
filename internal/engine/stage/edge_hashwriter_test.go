package stage

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/state/keygroup"
)

// checkingChannel wants batches of random sizes, and compares them with the expected records.
type checkingChannel struct {
	t      *testing.T
	random *rand.Rand
	limit  int
	want   []string
}

func (c *checkingChannel) Rejoined() int64       { return 0 }
func (c *checkingChannel) BatchCapacity(int) int { return 20 }

func (c *checkingChannel) BatchLimit() int {
	c.limit = 1 + c.random.IntN(30)
	return c.limit
}

func (c *checkingChannel) Push(e Element) {
	b := e.Batch.(*Rows)
	n := b.Len()
	if n == 0 || n > min(c.limit, 20, len(c.want)) || !slices.Equal(Vals[string](b), c.want[:n]) {
		c.t.Fatalf("got %q at a limit of %d, want the start of %q", Vals[string](b), c.limit, c.want)
	}
	for i, v := range Vals[string](b) {
		if Keys[string](b)[i] != "k"+v || b.Hashes[i] != keygroup.HashEncoded([]byte("k"+v)) || strconv.FormatInt(b.Times[i], 10) != v {
			c.t.Fatalf("record %s has key %s, hash %d and time %d", v, Keys[string](b)[i], b.Hashes[i], b.Times[i])
		}
	}
	c.want, c.limit = c.want[n:], 0
	b.Recycle()
}

func TestHashWriterFollowsTheLimitsOfItsChannels(t *testing.T) {
	const p, groups = 5, 100
	random := rand.New(rand.NewPCG(1, 2))
	checks, targets := make([]checkingChannel, p), make([]Channel, p)
	for i := range checks {
		checks[i] = checkingChannel{t: t, random: random}
		targets[i] = &checks[i]
	}
	w, err := NewHashEdge(func(v string) string { return "k" + v }).NewWriter(graph.Hash, targets, 0, groups)
	if err != nil {
		t.Fatal(err)
	}
	for range 500 {
		var vals []string
		var times []int64
		for range random.IntN(100) {
			at := random.Int64N(1000)
			v := strconv.FormatInt(at, 10)
			vals, times = append(vals, v), append(times, at)
			c := &checks[keygroup.Subtask(keygroup.Group(keygroup.HashEncoded([]byte("k"+v)), groups), p, groups)]
			c.want = append(c.want, v)
		}
		if err := w.Receiver().Receive(rowsOf(vals, times)); err != nil {
			t.Fatal(err)
		}
		flush := random.IntN(4) == 0
		if flush {
			w.Flush()
		}
		for i := range checks {
			if left := len(checks[i].want); left > 0 && (flush || left >= min(checks[i].limit, 20)) {
				t.Fatalf("%d records wait for subtask %d at a limit of %d; flushed: %t", left, i, checks[i].limit, flush)
			}
		}
	}
}
