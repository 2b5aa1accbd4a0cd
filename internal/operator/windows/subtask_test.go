//go:build long

package windows_test

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/batchtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// subtask drives a window operator directly, which lets a test send whole batches, interrupt an
// advance and keep a snapshot pending.
type subtask struct {
	t      testing.TB
	op     stage.Operator
	inputs []*stage.Receiver
	now    int64
	out    []string
}

func newSubtask(t testing.TB, op operator, w window.Assigner, opts ...stream.Option) *subtask {
	t.Helper()
	j, s := stream.NewJob("test"), &subtask{t: t}
	stream.To(op(stream.FromSlice(j, "in", []rec{}), "windows", w, opts...), "out", connector.Discard[string]())
	g, err := j.Build()
	check(t, err)
	n := g.Nodes[len(g.Nodes)-2]
	s.op = n.Body.(stage.Factory).NewOperator()
	s.inputs = append(s.inputs, s.op.Input(false))
	if len(n.Inputs) == 2 {
		s.inputs = append(s.inputs, s.op.Input(true))
	}
	pool := memory.NewPool(0)
	t.Cleanup(func() {
		check(t, s.op.Close())
		pool.Close()
	})
	check(t, s.op.Connect("", batchtest.Collect(&s.out)))
	check(t, s.op.Open(&stage.Context{
		Context: t.Context(), Operator: "windows", Parallelism: 1, MaxParallelism: 1, Pool: pool,
		Logger: slog.New(slog.DiscardHandler), Metrics: new(stage.Metrics), Now: func() int64 { return s.now },
	}))
	return s
}

// batches returns a batch for each input.
func (s *subtask) batches(records []rec, times []int64) (batches []*stage.Rows) {
	for input := range s.inputs {
		var vals []rec
		var at []int64
		for i, r := range records {
			if int(r.ID)%len(s.inputs) == input {
				vals, at = append(vals, r), append(at, times[i])
			}
		}
		batches = append(batches, batchtest.Keyed(vals, at, windowtest.KeyOf))
	}
	return batches
}

func (s *subtask) send(records []rec, times []int64) {
	for i, b := range s.batches(records, times) {
		check(s.t, s.inputs[i].Receive(b))
	}
}

func (s *subtask) advance(wm int64) {
	for more := true; more; {
		var err error
		more, err = s.op.Advance(wm, 64)
		check(s.t, err)
	}
	check(s.t, s.op.Flush())
}

// sections holds the encoded entries of each state.
type sections map[string]string

func (s sections) Section(st snapshot.State, _ int, data []byte) error {
	s[st.Name] += string(data)
	return nil
}

// freeze takes a snapshot and returns the function that encodes and releases it.
func (s *subtask) freeze() func() sections {
	part, err := s.op.Snapshot(&stage.Barrier{})
	check(s.t, err)
	return func() sections {
		defer part.Keyed.Release()
		found := sections{}
		check(s.t, part.Keyed.FlushDirty(false))
		check(s.t, part.Keyed.EncodeGroup(0, found))
		return found
	}
}

func (s *subtask) expectNoState() {
	s.t.Helper()
	if found := s.freeze()(); len(found) > 0 {
		s.t.Errorf("these states remain: %q", slices.Sorted(maps.Keys(found)))
	}
}

// Two subtasks receive the same batches. In one of them each advance is interrupted by the next
// batch, while a snapshot is pending. Neither their results nor their snapshots may differ.
func TestInterruptedAdvanceAndPendingSnapshot(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { compareWithPlainSubtask(t, seed) })
	}
}

func compareWithPlainSubtask(t *testing.T, seed int) {
	r := rand.New(rand.NewPCG(uint64(seed), 22))
	s, o := windowtest.RandomSetup(r), windowtest.Operators[seed%len(windowtest.Operators)]
	if seed%5 == 4 {
		s = windowtest.RandomCustomSetup(r, windowtest.GapOf)
	}
	plain, disturbed := newSubtask(t, o.Op, s.Assigner, s.Options()...), newSubtask(t, o.Op, s.Assigner, s.Options()...)
	at, wm, disorder, delay := int64(0), int64(-100), 1+r.Int64N(80), r.Int64N(60)
	for first := int64(0); first < 250; first += 25 {
		var records []rec
		var times []int64
		for id := first; id < first+25; id++ {
			at += r.Int64N(4)
			records = append(records, rec{Key: fmt.Sprint(r.IntN(3)), ID: id, Gap: 1 + r.Int64N(9)})
			times = append(times, max(at-r.Int64N(disorder), wm+1-r.Int64N(2)*disorder))
		}
		want, pending := disturbed.freeze()(), disturbed.freeze()
		plain.advance(wm)
		plain.send(records, times)
		_, err := disturbed.op.Advance(wm, r.IntN(2))
		check(t, err)
		disturbed.send(records, times)
		disturbed.advance(wm)
		if got := pending(); !maps.Equal(got, want) {
			t.Fatalf("%s of %v: later records have changed a pending snapshot", o.Name, s.Assigner)
		}
		wm = at - delay
	}
	for _, each := range []*subtask{plain, disturbed} {
		if op, ok := each.op.(stage.EndAware); ok {
			op.InputsEnded()
		}
		each.advance(math.MaxInt64)
	}
	slices.Sort(plain.out)
	if !slices.Equal(plain.out, slices.Sorted(slices.Values(disturbed.out))) {
		t.Fatalf("%s of %v:\n got %q\nwant %q", o.Name, s.Assigner, disturbed.out, plain.out)
	}
	if s.Partial || s.WindowsOf != nil && !s.Global {
		plain.expectNoState()
		disturbed.expectNoState()
	}
}

func TestW10W15NoStateRemainsAfterExpiry(t *testing.T) {
	for _, w := range []window.Assigner{window.Session(5 * ms), window.Tumbling(13 * ms)} {
		eachOperator(t, func(t *testing.T, op operator) {
			s := newSubtask(t, op, w, stream.AllowedLateness(5*ms))
			s.send([]rec{{ID: 1}, {ID: 2}, {ID: 3}}, []int64{0, 8, 4})
			s.advance(16)
			if len(s.freeze()()) == 0 {
				t.Error("the window is removed before its expiry")
			}
			s.advance(17)
			s.expectNoState()
		})
	}
}

func TestW21EvictedRecordsLeaveTheState(t *testing.T) {
	s := newSubtask(t, windowtest.Apply, window.SlidingCount(2, 1))
	s.send([]rec{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}, make([]int64, 4))
	_, rest, err := snapshot.Item([]byte(s.freeze()()["records"]), 0) // the key
	check(t, err)
	value, _, err := snapshot.Item(rest, 0)
	check(t, err)
	if n, _ := binary.Uvarint(value); n != 1 {
		t.Errorf("%d records are stored, want 1", n)
	}
}

func TestPurgedWindowsLeaveNoState(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		for _, s := range []*subtask{
			newSubtask(t, op, window.Count(2)), newSubtask(t, op, window.Count(2, window.EmitPartialAtEnd())),
			newSubtask(t, op, window.Global(), stream.Trigger(window.Purging(window.CountTrigger(2)))),
			newSubtask(t, op, window.Global(), stream.Trigger(window.Purging(window.EarlyEventTime(ms)))),
		} {
			s.send([]rec{{ID: 1}, {ID: 2}}, []int64{0, 0})
			s.advance(1)
			s.advance(2)
			s.expectNoState()
		}
	})
}

// BenchmarkRecord measures a record of one of 1,000 keys, of which a few are hot. Ten records have
// the same millisecond.
func BenchmarkRecord(b *testing.B) {
	count := func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
		return stream.Aggregate(stream.KeyBy(in, windowtest.KeyOf), id, w, agg.Count[rec](), func(string, window.Span, int64) string { return "" }, opts...)
	}
	first := func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
		return stream.Apply(stream.KeyBy(in, windowtest.KeyOf), id, w, func(string, window.Span, []rec, func(string)) error { return nil }, opts...)
	}
	const size = 10 * time.Second
	for _, c := range []struct {
		name string
		op   operator
		w    window.Assigner
		opts []stream.Option
	}{
		{"tumbling", count, window.Tumbling(size), nil}, {"session", count, window.Session(size), nil},
		{"cumulative", count, window.Cumulative(time.Hour, size), nil}, {"count", count, window.Count(100), nil},
		{"early", count, window.Tumbling(size), []stream.Option{stream.Trigger(window.EarlyEventTime(time.Second))}},
		{"days", count, window.Days(time.UTC), nil},
		{"custom", count, window.By(func(_ rec, at time.Time) (start, end time.Time) {
			midnight := at.Unix() / 86_400 * 86_400
			return time.Unix(midnight, 0), time.Unix(midnight+86_400, 0)
		}), nil},
		{"apply", first, window.Tumbling(size), nil},
	} {
		b.Run(c.name, func(b *testing.B) {
			s, r := newSubtask(b, c.op, c.w, c.opts...), rand.New(rand.NewPCG(1, 2))
			records := make([]rec, 1000)
			for i := range records {
				records[i].Key = fmt.Sprint(r.IntN([]int{4, 4, 4, 1000}[i%4]))
			}
			batch := s.batches(records, make([]int64, len(records)))[0]
			b.ReportAllocs()
			b.ResetTimer()
			for n := 0; n < b.N; n += len(records) {
				for i := range batch.Times {
					batch.Times[i] = int64(n+i) / 10
				}
				check(b, s.inputs[0].Receive(batch))
				s.advance(int64(n)/10 - 4000)
				s.out = s.out[:0]
			}
		})
	}
}
