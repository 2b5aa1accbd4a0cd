//go:build long

package eventtime

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// Orders and prices are numbers. The last digit is the key, and the other digits are a price's version.
const priceKeys = 10

func byLastDigit(s numbers) stream.Keyed[int64, int64] {
	return stream.KeyBy(s, func(n int64) int64 { return n % priceKeys })
}

// joinPrices emits the number of versions that the price of each order has had.
func joinPrices(orders, prices numbers, opts ...stream.Option) numbers {
	return stream.LatestJoin(stream.Connect(byLastDigit(orders), byLastDigit(prices)), "join", stream.KeepForever,
		func(_, price int64) int64 { return price/priceKeys + 1 }, opts...)
}

type keyedPrices struct{ versions state.Value[int64] }

func newKeyedPrices(r *state.Registry) keyedPrices {
	return keyedPrices{state.ValueIn[int64](r, "versions")}
}

func (p keyedPrices) ProcessFirst(ctx *stream.Ctx[int64, int64], _ int64) error {
	n, err := p.versions.Get()
	ctx.Emit(n)
	return err
}

func (p keyedPrices) ProcessSecond(_ *stream.Ctx[int64, int64], price int64) error {
	return p.versions.Set(price/priceKeys + 1)
}

type allPrices[K comparable] struct{ versions state.Broadcast[int64, int64] }

func newAllPrices[K comparable](r *state.Registry) allPrices[K] {
	return allPrices[K]{state.BroadcastIn[int64, int64](r, "versions")}
}

func (p allPrices[K]) Process(ctx *stream.Ctx[K, int64], order int64) error {
	n, _, err := p.versions.Get(order % priceKeys)
	ctx.Emit(n)
	return err
}

func (p allPrices[K]) ProcessBroadcast(_ *stream.Ctx[K, int64], price int64) error {
	return p.versions.Put(price%priceKeys, price/priceKeys+1)
}

func wantVersions(t *testing.T, got []int64, n int, version int64) {
	t.Helper()
	if !slices.Equal(got, slices.Repeat([]int64{version}, n)) {
		t.Errorf("got %v, want %d times %d", got, n, version)
	}
}

func TestOperatorsLoadFirstAcrossCrashesAndRescaling(t *testing.T) {
	for name, apply := range map[string]func(orders, prices numbers) numbers{
		"join": func(o, p numbers) numbers { return joinPrices(o, p) },
		"co-process": func(o, p numbers) numbers {
			return stream.CoProcess(stream.Connect(byLastDigit(o), byLastDigit(p)), "op", newKeyedPrices, stream.LoadFirst())
		},
		"keyed broadcast": func(o, p numbers) numbers {
			return stream.KeyedBroadcastProcess(stream.Connect(byLastDigit(o), stream.Broadcast(p)), "op", newAllPrices[int64])
		},
		"broadcast": func(o, p numbers) numbers {
			return stream.BroadcastProcess(stream.Connect(o, stream.Broadcast(p)), "op", newAllPrices[stream.NoKey])
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := streamtest.Run(t, func(j *stream.Job) numbers {
				return apply(stream.FromSlice(j, "orders", below(100)), stream.FromSlice(j, "prices", below(20*priceKeys)))
			}, streamtest.Parallelism(2), streamtest.CheckpointEvery(40), streamtest.AtRecord(90).Then(3), streamtest.AtRecord(170).Then(1))
			wantVersions(t, got, 100, 20)
		})
	}
}

// signedPrices passes an order on if its price has 20 versions. Otherwise it drops the order.
type signedPrices struct{ allPrices[stream.NoKey] }

func newSignedPrices(r *state.Registry) signedPrices {
	return signedPrices{newAllPrices[stream.NoKey](r)}
}

func (p signedPrices) Process(ctx *stream.Ctx[stream.NoKey, int64], order int64) error {
	n, _, err := p.versions.Get(order % priceKeys)
	if n == 20 {
		ctx.Emit(order)
	}
	return err
}

// lookUpTwice looks up each order in two operators in a row.
func lookUpTwice(id string, orders, first, second numbers) numbers {
	signed := stream.BroadcastProcess(stream.Connect(orders, stream.Broadcast(first)), id+"-sign", newSignedPrices)
	return stream.KeyedBroadcastProcess(stream.Connect(byLastDigit(signed), stream.Broadcast(second)), id+"-price", newAllPrices[int64])
}

func TestOneStreamLoadsFirstForOperatorsInARow(t *testing.T) {
	for name, apply := range map[string]func(orders, a, b numbers) numbers{
		"one stream": func(o, a, b numbers) numbers {
			stream.To(b, "unused", collect.New[int64]())
			return stream.Union(lookUpTwice("x", o, a, a), lookUpTwice("y", o, a, a))
		},
		"two streams in both orders": func(o, a, b numbers) numbers {
			return stream.Union(lookUpTwice("x", o, a, b), lookUpTwice("y", o, b, a))
		},
	} {
		for _, parallelism := range []int{1, 16} {
			t.Run(fmt.Sprint(name, "/", parallelism), func(t *testing.T) {
				got := streamtest.Run(t, func(j *stream.Job) numbers {
					prices := func(id string) numbers { return stream.FromSlice(j, id, below(20*priceKeys)) }
					return apply(stream.FromSlice(j, "orders", below(100)), prices("a"), prices("b"))
				}, streamtest.Parallelism(parallelism), streamtest.CheckpointEvery(40), streamtest.AtRecord(90).Then(3), streamtest.AtRecord(170).Then(parallelism))
				wantVersions(t, got, 200, 20)
			})
		}
	}
}

func TestSourcesReportTheirLoad(t *testing.T) {
	const versions = 300
	prices, values := below(versions*priceKeys), codec.JSON[int64]()
	lines := strings.Fields(strings.Trim(fmt.Sprint(prices), "[]"))
	broker, dir := kafkatest.Start(t), t.TempDir()
	broker.CreateTopic("prices", 1) // The other readers get no partition.
	broker.CreateTopic("empty", 1)
	broker.Produce("prices", lines...)
	brokers := kafka.Brokers(broker.Addr())
	topic := kafka.Source("prices", values, brokers, kafka.Topics("empty"))
	if err := os.WriteFile(filepath.Join(dir, "prices"), []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	pushed := streamtest.NewSource[int64](t)
	pushed.Push(prices...)
	aligned := watermark.Monotonous(func(n int64) time.Time { return time.UnixMilli(n) }).Align("group", time.Millisecond)
	for name, read := range map[string]func(*stream.Job) numbers{
		"kafka":   func(j *stream.Job) numbers { return stream.From(j, "prices", topic) },
		"aligned": func(j *stream.Job) numbers { return stream.FromSlice(j, "prices", prices, aligned) },
		"bounded kafka": func(j *stream.Job) numbers {
			return stream.From(j, "prices", kafka.Source("prices", values, brokers, kafka.Until(kafka.Latest())))
		},
		"rate limit": func(j *stream.Job) numbers {
			return stream.From(j, "prices", ratelimit.Limit(topic, ratelimit.PerSecond(1e5)))
		},
		"hybrid": func(j *stream.Job) numbers {
			return stream.From(j, "prices", hybrid.Then(hybrid.New(datagen.FromSlice([]int64{})), topic))
		},
		"watched files": func(j *stream.Job) numbers {
			return stream.From(j, "prices", file.Source(dir, file.JSONLines[int64](), file.Watch(time.Hour)))
		},
		"asynchronous calls": func(j *stream.Job) numbers {
			return stream.AsyncMap(pushed.Stream(j, "prices"), "call", func(_ context.Context, n int64) (int64, error) { return n, nil }, stream.Parallelism(1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			job := streamtest.Start(t, func(j *stream.Job) numbers {
				return joinPrices(stream.FromSlice(j, "orders", below(priceKeys), aligned), read(j))
			}, streamtest.Parallelism(3))
			wantVersions(t, job.Next(priceKeys), priceKeys, versions)
		})
	}
}

func TestHarnessKeepsTheOrderOfTheTest(t *testing.T) {
	h := streamtest.NewConnected(t, func(o, p numbers) numbers { return joinPrices(o, p) })
	h.PushSecond(0, 10)
	h.Push(0)
	h.Expect(2)
}

func heldPrices(j *stream.Job, gate *jobtest.Gate) numbers {
	return jobtest.Splits(j, "prices", 0, []jobtest.Item[int64]{
		jobtest.R[int64](0, 0), jobtest.R[int64](1, 0), jobtest.Hold[int64](gate), jobtest.R[int64](10, 0), jobtest.R[int64](11, 0),
	})
}

func TestDrainDoesNotCompleteTheLoad(t *testing.T) {
	gate := jobtest.NewGate()
	out := collect.New[int64]()
	done := make(chan error)
	job := jobtest.Job(t, local.Options{Parallelism: 1, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory}}, func(j *stream.Job) {
		stream.To(joinPrices(stream.FromSlice(j, "orders", below(2)), heldPrices(j, gate)), "out", out)
	})
	go func() { done <- job.Run(t.Context()) }()
	<-gate.Reached()
	if status := fmt.Sprint(job.Status().Operators); !strings.Contains(status, "{loading  1}") || !strings.Contains(status, "{waitingForLoad  1}") {
		t.Errorf("the status does not show the load: %s", status)
	}
	if _, err := job.DrainWithSavepoint(t.Context(), t.TempDir()); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil || len(out.Values()) > 0 {
		t.Errorf("got %v and %v, want no result", out.Values(), err)
	}
}

func TestMistakesAreBuildErrors(t *testing.T) {
	for want, apply := range map[string]func(a, b numbers) numbers{
		`source "a" must wait`: func(a, b numbers) numbers { return joinPrices(a, stream.Union(a, b), stream.LoadFirst()) },
		`source "b" must wait`: func(a, b numbers) numbers {
			return stream.Union(joinPrices(a, b, stream.LoadFirst()),
				stream.CoProcess(stream.Connect(byLastDigit(b), byLastDigit(a)), "op", newKeyedPrices, stream.LoadFirst()))
		},
		"to that operator too": func(a, b numbers) numbers {
			priced := stream.CoProcess(stream.Connect(byLastDigit(a), byLastDigit(b)), "op", newKeyedPrices)
			return joinPrices(priced, b, stream.LoadFirst())
		},
		`"x-price": source "b"`: func(a, b numbers) numbers {
			signed := stream.BroadcastProcess(stream.Connect(a, stream.Broadcast(b)), "sign", newSignedPrices)
			return stream.KeyedBroadcastProcess(stream.Connect(byLastDigit(stream.Union(signed, b)), stream.Broadcast(b)), "x-price",
				newAllPrices[int64], stream.LoadFirst())
		},
		"LoadFirst is an option of": func(a, _ numbers) numbers { return stream.Map(a, func(n int64) int64 { return n }, stream.LoadFirst()) },
	} {
		j := stream.NewJob("test")
		stream.Print(apply(stream.FromSlice(j, "a", below(1)), stream.FromSlice(j, "b", below(1))), "")
		_, err := j.Build()
		expect.Error(t, err, want)
	}
}
