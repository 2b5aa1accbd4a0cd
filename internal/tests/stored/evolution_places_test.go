//go:build long

package stored

import (
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// place is a job that stores a type. After a change of the type, the restored job must show the
// stored record seen times, or fail with the refusal.
type place struct {
	declare func(*saleRun)
	seen    int
	refusal string
	// uncommitted is true if the first run ends with errCommit instead of a savepoint.
	uncommitted bool
}

func converts(seen int, declare func(*saleRun)) place { return place{declare: declare, seen: seen} }
func refuses(text string, declare func(*saleRun)) place {
	return place{declare: declare, refusal: text}
}

type saleVersion interface {
	comparable
	connector.Split
}

// places lists every place that stores a type of the user.
func places[T saleVersion]() map[string]place {
	all := aggregatePlaces[T]()
	maps.Copy(all, operatorPlaces[T]())
	maps.Copy(all, statePlaces[T]())
	maps.Copy(all, connectorPlaces[T]())
	return all
}

var droppedTax = regexp.MustCompile(`level=WARN .*Tax is dropped`)

func TestChangedFields(t *testing.T) {
	changes := map[string]map[string]place{"reordered": places[reordered](), "added": places[added](), "removed": places[removed]()}
	for name, old := range places[original]() {
		for change, changed := range changes {
			t.Run(name+"/"+change, func(t *testing.T) {
				t.Parallel()
				r := &saleRun{t: t, restored: true}
				err := r.finish(old.store(t), changed[name].declare)
				if (err == nil) != (old.refusal == "") || err != nil && !strings.Contains(err.Error(), old.refusal) {
					t.Fatalf("got the error %v, want %q", err, old.refusal)
				}
				if warns := droppedTax.Match(r.log.Bytes()); err == nil && warns != (change == "removed") {
					t.Errorf("want a warning only about a removed field:\n%s", &r.log)
				}
				if r.seen != old.seen {
					t.Errorf("the job showed the stored record %d times, want %d", r.seen, old.seen)
				}
			})
		}
	}
}

func TestRenamedField(t *testing.T) {
	untagged, tagged, unrelated := places[retitled](), places[aliased](), places[replaced]()
	for name, old := range places[original]() {
		if old.refusal != "" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := old.store(t)
			expect.Error(t, (&saleRun{t: t, restored: true}).finish(o, untagged[name].declare), "Tax is dropped", `avro:"Duty,alias=Tax"`)

			r := &saleRun{t: t, restored: true}
			expect.NoError(t, r.finish(o, tagged[name].declare))
			if r.seen != old.seen || droppedTax.Match(r.log.Bytes()) {
				t.Errorf("with the tag, the job showed the stored record %d times, want %d:\n%s", r.seen, old.seen, &r.log)
			}

			if _, isConnector := connectorPlaces[original]()[name]; isConnector {
				return
			}
			r = &saleRun{t: t, restored: true}
			o.AllowNonRestoredState = true
			expect.NoError(t, r.finish(o, unrelated[name].declare))
			if r.seen != old.seen || !droppedTax.Match(r.log.Bytes()) {
				t.Errorf("with the flag, the job showed the stored record %d times, want %d and a warning:\n%s", r.seen, old.seen, &r.log)
			}
		})
	}
}

func TestReplacedFieldInAWriteAheadLogIsMigrated(t *testing.T) {
	o := places[original]()["write-ahead log"].store(t)
	migrating, err := codec.Migrate(nil, nil, func(old original) (replaced, error) { return replaced{Cents: old.Cents, Refunds: old.Refunds}, nil })
	expect.NoError(t, err)
	r := &saleRun{t: t, restored: true}
	expect.NoError(t, r.finish(o, func(r *saleRun) {
		stream.To(stream.Map(r.in, numberedSale[replaced]), "op", writeahead.Idempotent(migrating, func(ctx context.Context, b *writeahead.Batch[replaced]) error {
			return b.Records(ctx, func(v replaced, _ int64) error { return commitSales(r, v) })
		}))
	}))
	if r.seen != 1 {
		t.Errorf("the job showed the stored record %d times, want 1", r.seen)
	}
}

// store runs the job and returns the options that resume it.
func (p place) store(t *testing.T) local.Options {
	if !p.uncommitted {
		return local.Options{RestorePath: stopBetweenSales(t, "", p.declare)}
	}
	o := local.Options{Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Hour}}
	if err := (&saleRun{t: t}).finish(o, p.declare); !errors.Is(err, errCommit) {
		t.Fatalf("got %v, want %v", err, errCommit)
	}
	return o
}

type aggregatorWrapper[T any] struct{ agg.Aggregator[T, []byte, T] }

func aggregatePlaces[T saleVersion]() map[string]place {
	one, all := func(v T) []T { return []T{v} }, slices.Clone[[]T]
	encoded := agg.ReduceEncoded(keepFirst[T], codecOf[T]())
	return map[string]place{
		"agg.Reduce":              converts(3, aggregates(agg.Reduce(keepFirst[T]), one)),
		"agg.ReduceOf":            converts(3, aggregates(agg.ReduceOf(func(v T) T { return v }, keepFirst[T]), one)),
		"agg.ReduceEncoded":       converts(3, aggregates(encoded, one)),
		"wrapped aggregator":      converts(3, aggregates[T, []byte](aggregatorWrapper[T]{encoded}, one)),
		"agg.TopN":                converts(3, aggregates(agg.TopN(2, equalScore[T], codecOf[T]()), all)),
		"agg.Pair and agg.Fields": converts(9, nestedAggregates[T]()),
		"agg.Top":                 converts(3, aggregates(agg.Top(2, equalScore[T]), all)),
		"agg.TopFunc":             converts(3, aggregates(agg.TopFunc(2, func(_, _ T) int { return 0 }), all)),
		"agg.Reduce in agg.Fields": converts(3, aggregates(
			agg.Fields(agg.Into(func(r *[1]T) *T { return &r[0] }, agg.Reduce(keepFirst[T]))), func(r [1]T) []T { return r[:] })),
	}
}

func operatorPlaces[T saleVersion]() map[string]place {
	hourly := window.Tumbling(time.Hour)
	type inputs = stream.Connected[stream.Keyed[int, T], stream.Keyed[int, T]]
	// The second input of a join has only the stored record.
	join := func(left func(int64) bool, add func(inputs, func(a, b T) int) stream.Stream[int]) func(*saleRun) {
		return func(r *saleRun) {
			only := func(keep func(int64) bool) stream.Keyed[int, T] {
				return keyedSales[T](&saleRun{in: stream.Filter(r.in, keep)})
			}
			discardResults(add(stream.Connect(only(left), only(func(n int64) bool { return n == 1 })), func(a, b T) int { return see(r, a, b) }))
		}
	}
	both, later := pattern.Any[int64], func(n int64) bool { return n == 0 }
	return map[string]place{
		"Reduce": converts(1, func(r *saleRun) {
			discardResults(stream.Map(stream.Reduce(keyedSales[T](r), "op", keepFirst[T]), func(v T) int { return see(r, v) }))
		}),
		"RunningTop": converts(1, func(r *saleRun) {
			discardResults(stream.RunningTop(keyedSales[T](r), "op", 2, equalScore[T], func(_ int, top []T) int { return see(r, top...) }))
		}),
		"Apply": converts(1, func(r *saleRun) {
			discardResults(stream.Apply(keyedSales[T](r), "op", hourly, func(_ int, _ window.Span, all []T, emit func(int)) error {
				emit(see(r, all...))
				return nil
			}))
		}),
		"WindowJoin": converts(3, join(both, func(c inputs, f func(a, b T) int) stream.Stream[int] { return stream.WindowJoin(c, "op", hourly, f) })),
		"IntervalJoin": converts(1, join(both, func(c inputs, f func(a, b T) int) stream.Stream[int] {
			return stream.IntervalJoin(c, "op", -time.Hour, 0, f)
		})),
		"TemporalJoin": converts(3, join(both, func(c inputs, f func(a, b T) int) stream.Stream[int] {
			return stream.TemporalJoin(c, "op", time.Hour, f)
		})),
		"LatestJoin": converts(1, join(later, func(c inputs, f func(a, b T) int) stream.Stream[int] { return stream.LatestJoin(c, "op", time.Hour, f) })),
		"Match": converts(1, func(r *saleRun) {
			p := pattern.Begin("a", pattern.Any[T]).Next("b", pattern.Any[T]).Within(time.Hour)
			discardResults(stream.Match(keyedSales[T](r), "op", p, func(_ int, m pattern.Match[T]) int { return see(r, m.First("a")) }))
		}),
		"AsyncMap": converts(1, func(r *saleRun) {
			discardResults(stream.AsyncMap(stream.Map(r.in, numberedSale[T]), "op", saleCall[T](r)))
		}),
		"KeyedAsyncMap": converts(1, func(r *saleRun) { discardResults(stream.KeyedAsyncMap(keyedSales[T](r), "op", saleCall[T](r))) }),
		"stream key": refuses("keys", func(r *saleRun) {
			discardResults(stream.Map(stream.Reduce(stream.KeyBy(r.in, numberedSale[T]), "op", keepFirst[int64]), func(int64) int { return 0 }))
		}),
	}
}

// saleCall returns an asynchronous function that is in flight at the snapshot.
func saleCall[T saleVersion](r *saleRun) func(context.Context, T) (int, error) {
	return func(ctx context.Context, v T) (int, error) {
		if !r.restored {
			<-ctx.Done()
		}
		return see(r, v), ctx.Err()
	}
}

// stateAccess calls keyed for each record, and broadcast for its broadcast copy.
type stateAccess struct{ keyed, broadcast func() error }

func (f stateAccess) Process(*stream.Ctx[int, int], int64) error          { return f.keyed() }
func (f stateAccess) ProcessBroadcast(*stream.Ctx[int, int], int64) error { return f.broadcast() }

// withState runs a function that shows its state and then stores the record.
func withState(broadcast bool, declare func(*saleRun, *state.Registry) func() error) func(*saleRun) {
	return func(r *saleRun) {
		in := stream.Connect(stream.KeyBy(r.in, func(int64) int { return 0 }), stream.Broadcast(r.in))
		discardResults(stream.KeyedBroadcastProcess(in, "op", func(reg *state.Registry) stateAccess {
			use, ignore := declare(r, reg), func() error { return nil }
			if broadcast {
				return stateAccess{ignore, use}
			}
			return stateAccess{use, ignore}
		}))
	}
}

func statePlaces[T saleVersion]() map[string]place {
	v := numberedSale[T](1)
	return map[string]place{
		"value, reducing, list and map state": converts(4, withState(false, func(r *saleRun, reg *state.Registry) func() error {
			value, reducing := state.ValueIn[T](reg, "value"), state.ReducingIn(reg, "reducing", keepFirst[T])
			list, m := state.ListIn[T](reg, "list", state.Codec(codecOf[T]())), state.MapIn[int, T](reg, "map")
			return func() error {
				a, errA := value.Get()
				b, errB := reducing.Get()
				see(r, slices.AppendSeq(slices.AppendSeq([]T{a, b}, list.All()), m.Values())...)
				return errors.Join(errA, errB, value.Set(v), reducing.Add(v), list.Add(v), m.Put(0, v))
			}
		})),
		"operator, union and broadcast state": converts(3, withState(true, func(r *saleRun, reg *state.Registry) func() error {
			list := state.OperatorListIn[T](reg, "list")
			union := state.UnionListIn[T](reg, "union")
			m := state.BroadcastIn[int, T](reg, "map")
			return func() error {
				a, _, err := m.Get(0)
				see(r, slices.Concat(list.Get(), union.Get(), []T{a})...)
				list.Add(v)
				union.Add(v)
				return errors.Join(err, m.Put(0, v))
			}
		})),
		"map key": refuses("keys", withState(false, func(_ *saleRun, reg *state.Registry) func() error {
			m := state.MapIn[T, int](reg, "map")
			return func() error { return m.Put(v, 0) }
		})),
		"broadcast key": refuses("keys", withState(true, func(_ *saleRun, reg *state.Registry) func() error {
			m := state.BroadcastIn[T, int](reg, "map")
			return func() error { return m.Put(v, 0) }
		})),
	}
}

func connectorPlaces[T saleVersion]() map[string]place {
	return map[string]place{
		"splits":        refuses("type of its splits has changed", func(r *saleRun) { discardResults(stream.From(r.job, "op", newSaleSource[T, original](r))) }),
		"enumerator":    refuses("type of its enumerator's state has changed", func(r *saleRun) { discardResults(stream.From(r.job, "op", newSaleSource[original, T](r))) }),
		"hybrid source": converts(2, inHybridSource[T]),
		"write-ahead log": {seen: 1, uncommitted: true, declare: func(r *saleRun) {
			stream.To(stream.Map(r.in, numberedSale[T]), "op", writeahead.Idempotent(codecOf[T](), func(ctx context.Context, b *writeahead.Batch[T]) error {
				return b.Records(ctx, func(v T, _ int64) error { return commitSales(r, v) })
			}))
		}},
		"committables": {refusal: "type of its committables has changed", uncommitted: true, declare: func(r *saleRun) {
			stream.To(r.in, "op", saleSink[T]{r: r})
		}},
		"function sink": {seen: 1, uncommitted: true, declare: func(r *saleRun) {
			stream.To(stream.Map(r.in, numberedSale[T]), "op", funcsink.WriteAhead(codecOf[T](), func(_ context.Context, all []T) error { return commitSales(r, all...) }))
		}},
	}
}
