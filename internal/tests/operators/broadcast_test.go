package operators

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// pricer emits the price of each order. A record of the broadcast stream sets the price N of the article in Text, and
// an order is for N of that article.
type pricer struct {
	prices state.Broadcast[string, int64]
}

func newPricer(r *state.Registry) *pricer {
	return &pricer{state.BroadcastIn[string, int64](r, "prices")}
}

func (f *pricer) ProcessBroadcast(_ *stream.Ctx[stream.NoKey, string], v rec) error {
	return f.prices.Put(v.Text, v.N)
}

func (f *pricer) Process(c *stream.Ctx[stream.NoKey, string], v rec) error {
	price, _, err := f.prices.Get(v.Text)
	c.Emit(fmt.Sprint(v.Key, " pays ", price*v.N))
	return err
}

// biller is like pricer, but emits the sum of the orders of each customer.
type biller struct {
	prices state.Broadcast[string, int64]
	owed   state.Value[int64]
}

func newBiller(r *state.Registry) *biller {
	return &biller{state.BroadcastIn[string, int64](r, "prices"), state.ValueIn[int64](r, "owed")}
}

func (f *biller) ProcessBroadcast(_ *stream.Ctx[string, string], v rec) error {
	return f.prices.Put(v.Text, v.N)
}

func (f *biller) Process(c *stream.Ctx[string, string], v rec) error {
	price, _, priceErr := f.prices.Get(v.Text)
	owed, owedErr := f.owed.Get()
	owed += price * v.N
	c.Emit(fmt.Sprint(v.Key, " owes ", owed))
	return errors.Join(priceErr, owedErr, f.owed.Set(owed))
}

func TestBroadcastFunctionsAgainstModelThroughCrashes(t *testing.T) {
	onBothBackends(t, func(t *testing.T, backend stream.StateBackend) {
		r := rand.New(rand.NewPCG(1, 5))
		orders, changes := streamtest.NewSource[rec](t), streamtest.NewSource[rec](t)
		job := streamtest.Start(t, func(j *stream.Job) texts {
			in, all := orders.Stream(j, "orders"), stream.Broadcast(changes.Stream(j, "changes"))
			return stream.Union(
				stream.BroadcastProcess(stream.Connect(in, all), "price", newPricer),
				stream.KeyedBroadcastProcess(stream.Connect(byKey(in), all), "bill", newBiller))
		}, streamtest.Backend(backend), streamtest.Parallelism(2))
		next := func() rec {
			return rec{Key: fmt.Sprint("k", r.IntN(12)), N: r.Int64N(100), Text: fmt.Sprint(r.IntN(20))}
		}
		prices, owed := map[string]int64{}, map[string]int64{}
		change := func() {
			for range 8 {
				v := next()
				changes.Push(v)
				prices[v.Text] = v.N
			}
		}
		lookUpThroughCrashes(job, change, func() (want []string) {
			for range 40 {
				v := next()
				orders.Push(v)
				price := prices[v.Text] * v.N
				owed[v.Key] += price
				want = append(want, fmt.Sprint(v.Key, " pays ", price), fmt.Sprint(v.Key, " owes ", owed[v.Key]))
			}
			return want
		})
	})
}
