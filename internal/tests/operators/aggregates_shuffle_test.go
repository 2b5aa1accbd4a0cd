//go:build long

package operators

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

const badPrice = -1

func checkedPrice(b rec) int64 {
	if b.N == badPrice {
		panic("bad price")
	}
	return b.N
}

// declaredAggregator is an aggregator of a user. It counts its merges.
type declaredAggregator[Acc, Out any] struct {
	agg.Aggregator[rec, Acc, Out]
	commutative bool
	merges      *atomic.Int64
}

func (d declaredAggregator[Acc, Out]) Commutative() bool { return d.commutative }

func (d declaredAggregator[Acc, Out]) Merge(acc, other *Acc) error {
	d.merges.Add(1)
	return d.Aggregator.Merge(acc, other)
}

// twins runs each aggregate with and without aggregation before the shuffle.
type twins struct {
	windows  window.Assigner
	lateness time.Duration
	diverts  bool
	// onResult is nil, or is called with each output.
	onResult func()

	// The index 1 is for aggregation before the shuffle.
	merges [2]atomic.Int64
	mu     sync.Mutex
	output [2][]string
}

func addTwins[Acc, Out any](w *twins, in recs, name string, a agg.Aggregator[rec, Acc, Out]) {
	for i := range 2 {
		id := fmt.Sprint(name, i)
		late := stream.NewTag[rec]("late")
		failed := stream.NewTag[stream.Failure[rec]]("failed")
		opts := []stream.Option{stream.AllowedLateness(w.lateness), stream.LateTo(late)}
		if w.diverts {
			opts = append(opts, stream.FailuresTo(failed))
		}
		results := stream.Aggregate(byKey(in), id, w.windows, declaredAggregator[Acc, Out]{a, i == 1, &w.merges[i]},
			func(key string, s window.Span, r Out) rec { return rec{Key: key, Text: fmt.Sprint(s.Start, r)} }, opts...)
		all := stream.Union(results, stream.SideOutput(results, late))
		if w.diverts {
			all = stream.Union(all, stream.Map(stream.SideOutput(results, failed), func(f stream.Failure[rec]) rec { return f.Record }))
		}
		stream.To(all, id+"-out", funcsink.New(func(_ context.Context, batch []rec) error {
			w.mu.Lock()
			defer w.mu.Unlock()
			for _, b := range batch {
				w.output[i] = append(w.output[i], fmt.Sprint(name, b))
				if w.onResult != nil {
					w.onResult()
				}
			}
			return nil
		}))
	}
}

func (w *twins) add(in recs) {
	addTwins(w, in, "fixed", agg.Sum(checkedPrice))
	addTwins(w, in, "flat", agg.Pair(agg.Count[rec](), agg.QuantileOf(0.9, checkedPrice)))
	addTwins(w, in, "encoded", priceCounts{})
	addTwins(w, in, "text", lastInOrder{})
}

// textAndSum is an accumulator that tumbling windows keep as a Go value.
type textAndSum struct {
	Text string
	Sum  int64
}

// lastInOrder sums the prices, and keeps the one that is last in alphabetical order.
type lastInOrder struct{}

func (lastInOrder) Kind() string                              { return "last in order" }
func (lastInOrder) Init(*textAndSum)                          {}
func (lastInOrder) Result(acc *textAndSum) (textAndSum, bool) { return *acc, true }

func (a lastInOrder) Add(acc *textAndSum, b rec) error {
	return a.Merge(acc, &textAndSum{fmt.Sprint(checkedPrice(b)), b.N})
}

func (lastInOrder) Merge(acc, other *textAndSum) error {
	*acc = textAndSum{max(acc.Text, other.Text), acc.Sum + other.Sum}
	return nil
}

func (w *twins) wantSameOutput(t *testing.T) {
	t.Helper()
	want, got := slices.Sorted(slices.Values(w.output[0])), slices.Sorted(slices.Values(w.output[1]))
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("got %s, want %s", got[i], want[i])
		}
	}
	if len(got) != len(want) || len(want) == 0 {
		t.Errorf("got %d outputs, want %d", len(got), len(want))
	}
}

// skewed returns n records from the time start on, of which some are late. The first half has no
// watermarks, so the producer does not know how far a consumer is.
func (w *twins) skewed(r *rand.Rand, start int64, n int) (items []jobtest.Item[rec]) {
	for i := range n {
		now := start + int64(i/100)
		b, at := rec{Key: fmt.Sprint(r.IntN(1 + r.IntN(8))), N: r.Int64N(1000)}, now-r.Int64N(5)
		if r.IntN(50) == 0 {
			at -= r.Int64N(200)
		}
		if w.diverts && i%3000 == 2999 {
			b.N = badPrice
		}
		items = append(items, jobtest.R(b, at))
		if i > n/2 && r.IntN(200) == 0 {
			items = append(items, jobtest.WM[rec](now-3))
		}
	}
	return items
}

func runOnTestHost(t *testing.T, savepoint string, build func(*stream.Job)) {
	j := stream.NewJob("test")
	build(j)
	g, err := j.Build()
	expect.NoError(t, err)
	job := remote.Job{
		Graph: g, Parallelism: 2, BufferTimeout: time.Millisecond, WatermarkInterval: time.Millisecond,
		Logger: slog.New(slog.DiscardHandler), Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: 100 * time.Millisecond},
	}
	plan, err := testhost.PlanOf(job)
	expect.NoError(t, err)
	launch := testhost.Goroutines(func(int) remote.Job { return job })
	expect.NoError(t, testhost.New(testhost.Config{Plan: plan, Launch: launch, JobID: "test", Savepoint: savepoint}).Run(t.Context()))
}

// operatorsAtGate runs a job to its end, and returns the status of its operators after the records
// before the gate. A job that has ended reports no operators.
func operatorsAtGate(t *testing.T, o local.Options, gate *jobtest.Gate, build func(*stream.Job)) []embedded.OperatorStatus {
	t.Helper()
	o.Checkpoint.Dir = checkpoint.Memory
	job, done := jobtest.Job(t, o, build), make(chan error, 1)
	go func() { done <- job.Run(t.Context()) }()
	select {
	case <-gate.Reached():
	case err := <-done:
		t.Fatalf("the job ended before the gate: %v", err)
	}
	_, err := job.Savepoint(t.Context(), t.TempDir()) // The barrier follows all records.
	operators := job.Status().Operators
	gate.Open()
	expect.NoError(t, errors.Join(err, <-done))
	if len(operators) == 0 {
		t.Fatal("the job reports no operators")
	}
	return operators
}

func TestAggregationBeforeTheShuffleKeepsResults(t *testing.T) {
	const ms, n = time.Millisecond, 12_000
	shapes := []window.Assigner{window.Tumbling(20 * ms), window.Sliding(50*ms, 20*ms), window.Sliding(15*ms, 20*ms)}
	for seed := range 12 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r, gate := rand.New(rand.NewPCG(uint64(seed), 0)), jobtest.NewGate()
			w := &twins{windows: shapes[seed%3], lateness: time.Duration(seed%2) * 30 * ms, diverts: seed >= 6}
			items := slices.Concat(w.skewed(r, 0, n), []jobtest.Item[rec]{jobtest.Hold[rec](gate)}, w.skewed(r, n/100, n))
			build := func(j *stream.Job) {
				in := jobtest.Script(j, "in", items...)
				w.add(in)
				addTwins(w, in, "filtered", agg.Filter(agg.Pair(agg.Count[rec](), agg.QuantileOf(0.9, checkedPrice)), rare))
			}
			path := jobtest.StopAtGate(t, local.Options{Parallelism: 1 + r.IntN(3)}, gate, build)
			gate.Open()
			defer w.wantSameOutput(t)
			if seed%9 == 0 { // These windows are tumbling, so they merge only partial aggregates.
				before := w.merges[1].Load() - w.merges[0].Load()
				runOnTestHost(t, path, build)
				if w.merges[1].Load()-w.merges[0].Load() <= before {
					t.Error("no partial aggregate was merged")
				}
				return
			}
			o := local.Options{Parallelism: 1 + r.IntN(3), RestorePath: path, CheckWire: r.IntN(2) == 0}
			end := jobtest.NewGate()
			items = append(items, jobtest.Hold[rec](end))
			for _, op := range operatorsAtGate(t, o, end, build) {
				early := op.Counters["recordsPreAggregated"]
				if op.Kind == "aggregate" && (op.RecordsIn != n || early > 0 != strings.HasSuffix(op.ID, "1")) {
					t.Errorf("%s has received %d of %d records, and %d as partial aggregates", op.ID, op.RecordsIn, n, early)
				}
			}
		})
	}
}

func TestRecordsOfAFormerlyIdleProducerAreLate(t *testing.T) {
	t.Parallel()
	const n = 6000
	fired := jobtest.NewGate()
	arrived := jobtest.NewGate()
	outputs := 0
	w := &twins{windows: window.Tumbling(time.Second), onResult: func() {
		outputs++
		switch outputs {
		case 4:
			fired.Open()
		case 4 + 4*n:
			arrived.Open()
		}
	}}
	record := jobtest.R(rec{Key: "a", N: 1}, 0)
	quiet := append([]jobtest.Item[rec]{jobtest.Hold[rec](fired)}, slices.Repeat([]jobtest.Item[rec]{record}, n)...)
	jobtest.Run(t, local.Options{Parallelism: 1, WatermarkInterval: time.Millisecond}, func(j *stream.Job) {
		busy := jobtest.Script(j, "busy", record, jobtest.WM[rec](5000), jobtest.Hold[rec](arrived))
		w.add(stream.Union(busy, jobtest.Splits(j, "quiet", time.Millisecond, quiet)))
	})
	w.wantSameOutput(t)
}

func TestFailureBeforeTheShuffleNamesTheAggregate(t *testing.T) {
	for price, want := range map[int64][]string{
		badPrice:      {`operator "sum"`, "key a", "panic: bad price", "00.007", "bad-records.sum.dir"},
		math.MaxInt64: {`operator "sum"`, "key a", "does not fit"},
	} {
		items := append(slices.Repeat([]jobtest.Item[rec]{jobtest.R(rec{Key: "a", N: 1}, 0)}, 6000), jobtest.R(rec{Key: "a", N: price}, 7))
		err := jobtest.Job(t, local.Options{Restart: checkpoint.None{}}, func(j *stream.Job) {
			sums := stream.Aggregate(byKey(jobtest.Script(j, "in", items...)), "sum", window.Tumbling(time.Second), agg.Sum(checkedPrice),
				func(string, window.Span, int64) rec { return rec{} })
			stream.To(sums, "out", funcsink.New(func(context.Context, []rec) error { return errors.New("unexpected result") }))
		}).Run(t.Context())
		for _, part := range want {
			if !strings.Contains(fmt.Sprint(err), part) {
				t.Errorf("the error lacks %q: %v", part, err)
			}
		}
	}
}
