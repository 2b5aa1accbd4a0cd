package running_test

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/testutil/batchtest"
	"github.com/weirstream/weir/stream"
)

// reducing opens a Reduce, and returns a function that passes one batch through it.
func reducing[T any](t *testing.T, key func(T) string, f func(a, b T) T) func(batch ...T) []T {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	j := stream.NewJob("test")
	stream.Print(stream.Reduce(stream.KeyBy(stream.FromSlice(j, "in", []T{}), key), "op", f), "out")
	g, err := j.Build()
	check(err)
	node := g.Nodes[slices.IndexFunc(g.Nodes, func(n *graph.Node) bool { return n.ID == "op" })]
	op, pool := node.Body.(stage.Factory).NewOperator(), memory.NewPool(0)
	var results []T
	check(op.Connect("", batchtest.Collect(&results)))
	check(op.Open(&stage.Context{
		Context: t.Context(), Operator: "op", Parallelism: 1, MaxParallelism: 4, Pool: pool,
		Logger: slog.New(slog.DiscardHandler), Metrics: new(stage.Metrics), Now: func() int64 { return 0 },
	}))
	t.Cleanup(func() {
		check(op.Close())
		check(pool.Close())
	})
	return func(batch ...T) []T {
		results = nil
		check(batchtest.Keyed(batch, make([]int64, len(batch)), key).DeliverTo(op.Input(false)))
		check(op.Flush())
		return results
	}
}

func addPrices(a, b bid) bid { return bid{a.Key, a.Price + b.Price} }

// A decoded string has another address.
func TestReduceDecodesAFrequentKeyOnceInABatch(t *testing.T) {
	push := reducing(t, bid.key, addPrices)
	push(bid{"a", 1})
	results := push(bid{"a", 2}, bid{"a", 3})
	if unsafe.StringData(results[0].Key) != unsafe.StringData(results[1].Key) || results[1].Price != 6 {
		t.Errorf("the results %v are wrong, or come from two decodings", results)
	}
}

// The state becomes large enough to be bound in chunks, between which the tables grow.
func TestReduceKeepsFrequentAndRareKeysApart(t *testing.T) {
	push, r, sums := reducing(t, bid.key, addPrices), rand.New(rand.NewPCG(1, 2)), map[string]int64{}
	for range 150 {
		batch := make([]bid, 1+r.IntN(1000))
		for i := range batch {
			keys := []int{2, 100, 1 << 20}[r.IntN(3)]
			batch[i] = bid{strings.Repeat("k", 100) + strconv.Itoa(r.IntN(keys)), r.Int64N(3)}
		}
		for i, got := range push(batch...) {
			key := batch[i].Key
			sums[key] += batch[i].Price
			if want := (bid{key, sums[key]}); got != want {
				t.Fatalf("got %v, want %v", got, want)
			}
		}
	}
}

func TestReduceNeverSeesAFieldThatStateOmits(t *testing.T) {
	type note struct {
		Key     string
		Omitted int64 `avro:"-"`
	}
	push := reducing(t, func(n note) string { return n.Key }, func(a, b note) note { return note{a.Key, a.Omitted + b.Omitted} })
	if got := push(note{"a", 1}, note{"a", 2}); got[1].Omitted != 2 {
		t.Errorf("the results are %v", got)
	}
}
