//go:build long

package stored

import (
	"bytes"
	"log/slog"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// All fields have one type, so only a schema can show that a field has moved.
type (
	original  struct{ Tax, Cents, Refunds int64 }
	reordered struct{ Tax, Refunds, Cents int64 }
	added     struct{ Tax, Tip, Cents, Refunds int64 }
	removed   struct{ Cents, Refunds int64 }
	replaced  struct{ Tip, Cents, Refunds int64 }
	retitled  struct{ Duty, Cents, Refunds int64 }
	aliased   struct {
		Duty           int64 `avro:"Duty,alias=Tax"`
		Cents, Refunds int64
	}
)

var amounts = map[string]int64{"Tax": 70, "Duty": 70, "Cents": 5000, "Refunds": 1}

// numberedSale returns record n. Record 1 is stored in the snapshot, and record 0 follows the restore.
func numberedSale[T any](n int64) (v T) {
	for f, value := range reflect.ValueOf(&v).Elem().Fields() {
		value.SetInt(n * amounts[f.Name])
	}
	return v
}

// saleRun is one run of a job.
type saleRun struct {
	t        *testing.T
	job      *stream.Job
	in       stream.Stream[int64]
	restored bool
	log      bytes.Buffer

	mu sync.Mutex
	// seen counts how often the job has shown record 1.
	seen int
	// onlyRunning omits the windows of aggregates, whose error would hide that of the running aggregate.
	onlyRunning bool
}

// see fails the test unless each value is one of the two records.
func see[T comparable](r *saleRun, values ...T) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, v := range values {
		if v == numberedSale[T](1) {
			r.seen++
		} else if v != numberedSale[T](0) {
			r.t.Errorf("got %+v, want %+v", v, numberedSale[T](1))
		}
	}
	return 0
}

func (r *saleRun) build(gate *jobtest.Gate, declare func(*saleRun)) func(*stream.Job) {
	return func(j *stream.Job) {
		r.job, r.in = j, jobtest.Script(j, "in", jobtest.R[int64](1, 10), jobtest.Hold[int64](gate), jobtest.R[int64](0, 20))
		declare(r)
	}
}

// stopBetweenSales returns a savepoint between the two records. from is a snapshot to restore, or empty.
func stopBetweenSales(t *testing.T, from string, declare func(*saleRun)) string {
	gate := jobtest.NewGate()
	return jobtest.StopAtGate(t, local.Options{Parallelism: 1, MaxParallelism: 2, RestorePath: from}, gate, (&saleRun{t: t}).build(gate, declare))
}

// finish runs a job to its end.
func (r *saleRun) finish(o local.Options, declare func(*saleRun)) error {
	gate := jobtest.NewGate()
	gate.Open()
	o.Parallelism, o.Restart, o.Logger = 1, checkpoint.None{}, slog.New(slog.NewTextHandler(&r.log, nil))
	return jobtest.Job(r.t, o, r.build(gate, declare)).Run(r.t.Context())
}

func keyedSales[T any](r *saleRun) stream.Keyed[int, T] {
	return oneKey(stream.Map(r.in, numberedSale[T]))
}

func discardResults(s stream.Stream[int]) { stream.To(s, "out", connector.Discard[int]()) }

func equalScore[T any](T) float64 { return 0 }

// aggregates runs an aggregator in each of the three stores of accumulators.
func aggregates[T comparable, Acc, R any](a agg.Aggregator[T, Acc, R], records func(R) []T) func(*saleRun) {
	return func(r *saleRun) {
		in, emit := keyedSales[T](r), func(_ int, _ window.Span, result R) int { return see(r, records(result)...) }
		all := stream.RunningAggregate(in, "running", a, func(k int, result R) int { return emit(k, window.Span{}, result) }, stream.TimeToLive(1e6*time.Hour))
		if !r.onlyRunning {
			all = stream.Union(
				stream.Aggregate(in, "slices", window.Tumbling(time.Hour), a, emit),
				stream.Aggregate(in, "sessions", window.Session(time.Hour), a, emit),
				all)
		}
		discardResults(all)
	}
}

// nestedAggregates has three copies of a record in the aggregators whose Kind does not describe its type.
func nestedAggregates[T comparable]() func(*saleRun) {
	type result struct {
		Both  agg.Both[T, T]
		Count int64
		Top   []T
	}
	return aggregates(agg.Fields(
		agg.Into(func(r *result) *agg.Both[T, T] { return &r.Both }, agg.Pair(agg.ReduceEncoded(keepFirst[T], codecOf[T]()), agg.Reduce(keepFirst[T]))),
		agg.Into(func(r *result) *int64 { return &r.Count }, agg.Count[T]()),
		agg.Into(func(r *result) *[]T { return &r.Top }, agg.TopN(2, equalScore[T], codecOf[T]())),
	), func(r result) []T { return append(r.Top[:r.Count], r.Both.First, r.Both.Second) })
}
