//go:build long

package bytime

import (
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/batchtest"
	"github.com/weirstream/weir/stream"
)

type rec struct {
	Key, Text string
	N, At     int64
}

func (r rec) key() string { return r.Key }

// An operatorOf adds the operator "op". Its results begin with their key and a space.
type operatorOf func(a, b stream.Keyed[string, rec]) stream.Stream[string]

type result struct {
	text string
	at   int64
}

const groups = 3

// subtask calls an operator as a stage does.
type subtask struct {
	t       testing.TB
	factory stage.Factory
	// If storeOnly is true, checkpoints are incremental, so the operator keeps all state in the store.
	storeOnly bool
	op        stage.Operator
	pool      *memory.Pool
	metrics   *stage.Metrics
	results   []result
}

func newSubtask(t testing.TB, add operatorOf, storeOnly bool) *subtask {
	j := stream.NewJob("test")
	input := func(id string) stream.Keyed[string, rec] {
		return stream.KeyBy(stream.FromSlice(j, id, []rec{}), rec.key)
	}
	a, b := input("a"), input("b")
	stream.Print(add(a, b), "out")
	stream.Print(stream.Reduce(b, "other", func(v, _ rec) rec { return v }), "other out")
	g, err := j.Build()
	check(t, err)
	node := g.Nodes[slices.IndexFunc(g.Nodes, func(n *graph.Node) bool { return n.ID == "op" })]
	s := &subtask{t: t, factory: node.Body.(stage.Factory), storeOnly: storeOnly, pool: memory.NewPool(0), metrics: new(stage.Metrics)}
	s.open(nil)
	t.Cleanup(func() {
		check(t, s.op.Close())
		if !t.Failed() && s.pool.InUse() != 0 {
			t.Errorf("%d bytes are in use after Close", s.pool.InUse())
		}
		check(t, s.pool.Close())
	})
	return s
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *subtask) open(from *stage.Restore) {
	s.op = s.factory.NewOperator()
	check(s.t, s.op.Connect("", &stage.Receiver{Receive: func(b *stage.Rows) error {
		for i, text := range stage.Vals[string](b) {
			s.results = append(s.results, result{text, b.Times[i]})
		}
		return nil
	}}))
	check(s.t, s.op.Open(&stage.Context{
		Context: s.t.Context(), Operator: "op", Parallelism: 1, MaxParallelism: groups, Pool: s.pool, Restore: from, Incremental: s.storeOnly,
		Logger: slog.New(slog.DiscardHandler), Metrics: s.metrics, Now: func() int64 { return 0 },
	}))
}

func (s *subtask) push(second bool, records []rec) {
	times := make([]int64, len(records))
	for i, r := range records {
		times[i] = r.At
	}
	check(s.t, batchtest.Keyed(records, times, rec.key).DeliverTo(s.op.Input(second)))
	check(s.t, s.op.Flush())
}

// step does one step of an advance.
func (s *subtask) step(wm int64, budget int) (more bool) {
	more, err := s.op.Advance(wm, budget)
	check(s.t, err)
	check(s.t, s.op.Flush())
	return more
}

func (s *subtask) advance(wm int64) {
	for more := true; more; {
		more = s.step(wm, math.MaxInt32)
	}
}

func (s *subtask) freeze() stage.Part {
	part, err := s.op.Snapshot(nil)
	check(s.t, err)
	return part
}

type section struct {
	group, count int
	state        snapshot.State
	data         string
}

type sections struct {
	group int
	all   []section
}

func (w *sections) Section(st snapshot.State, count int, data []byte) error {
	w.all = append(w.all, section{w.group, count, st, string(data)})
	return nil
}

// encode writes a part and releases it.
func (s *subtask) encode(part stage.Part) []section {
	var w sections
	for w.group = range groups {
		check(s.t, part.Keyed.EncodeGroup(w.group, &w))
	}
	part.Keyed.Release()
	return w.all
}

// restart replaces the operator with one that has restored its snapshot.
// If lowered is true, it starts without a watermark, as it does when the job has a new source.
func (s *subtask) restart(lowered bool) {
	part := s.freeze()
	if lowered {
		part.Watermark, part.Interrupted, part.Expiry = nil, false, new(snapshot.NoExpiry())
	}
	from := &stage.Restore{States: part.Keyed.States(), KeyFormat: part.Keyed.KeyFormat(), Watermark: part.Watermark, Interrupted: part.Interrupted, MaxEventTime: part.MaxEventTime}
	if part.Expiry != nil {
		from.Expiry = *part.Expiry
	}
	all := s.encode(part)
	from.Keyed = func(_ keygroup.Range, to snapshot.Loader) error {
		for _, sec := range all {
			check(s.t, to.RestoreSection(sec.group, sec.state, sec.count, []byte(sec.data)))
		}
		return nil
	}
	check(s.t, s.op.Close())
	s.open(from)
}

// byKey returns the results of each key, in order.
func (s *subtask) byKey() map[string][]result {
	all := map[string][]result{}
	for _, r := range s.results {
		key, _, _ := strings.Cut(r.text, " ")
		all[key] = append(all[key], r)
	}
	return all
}
