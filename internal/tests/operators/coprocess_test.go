package operators

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// balancer emits the balance of an account at the end of each 100 ms with a record. The first input has the invoices, and
// the second the payments.
type balancer struct {
	changes state.Map[int64, int64]
	timers  state.Timers
}

func newBalancer(r *state.Registry) *balancer {
	return &balancer{state.MapIn[int64, int64](r, "changes"), state.EventTimers(r)}
}

func periodEnd(at int64) int64 { return at/100*100 + 99 }

func (f *balancer) ProcessFirst(c *stream.Ctx[string, string], v rec) error {
	return f.add(c, v.N)
}

func (f *balancer) ProcessSecond(c *stream.Ctx[string, string], v rec) error {
	if v.N < 0 {
		return errors.New("negative payment")
	}
	return f.add(c, -v.N)
}

func (f *balancer) add(c *stream.Ctx[string, string], amount int64) error {
	end := periodEnd(c.Millis())
	sum, _, err := f.changes.Get(end)
	return errors.Join(err, f.changes.Put(end, sum+amount), f.timers.Set(time.UnixMilli(end)))
}

func (f *balancer) OnTimer(c *stream.Ctx[string, string], at time.Time) error {
	sum, _, err := f.changes.Get(at.UnixMilli())
	c.Emit(period{c.Key(), at.UnixMilli()}.result(sum))
	return errors.Join(err, f.changes.Remove(at.UnixMilli()))
}

type period struct {
	account string
	end     int64
}

func (p period) result(sum int64) string { return fmt.Sprint(p.account, " ", p.end, " ", sum) }

// balanceModel computes the results of balancer.
type balanceModel map[period]int64

func (m balanceModel) advance(wm int64) (results []string) {
	maps.DeleteFunc(m, func(p period, sum int64) bool {
		if p.end <= wm {
			results = append(results, p.result(sum))
		}
		return p.end <= wm
	})
	slices.Sort(results)
	return results
}

func TestCoProcessAgainstModel(t *testing.T) { forSeedsAndBackends(t, 8, 2, compareWithBalanceModel) }

func compareWithBalanceModel(t *testing.T, seed uint64, backend stream.StateBackend) {
	r := rand.New(rand.NewPCG(seed, 0))
	h := streamtest.CoProcess(t, rec.key, rec.key, newBalancer, streamtest.Backend(backend))
	model := balanceModel{}
	wm := int64(0)
	for range 300 {
		account := fmt.Sprint("a", r.IntN(12))
		amount := int64(r.IntN(50))
		at := wm + 1 + r.Int64N(400)
		switch n := r.IntN(40); {
		case n < 17:
			h.PushAt(time.UnixMilli(at), rec{Key: account, N: amount, At: at})
			model[period{account, periodEnd(at)}] += amount
		case n < 34:
			h.PushSecondAt(time.UnixMilli(at), rec{Key: account, N: amount, At: at})
			model[period{account, periodEnd(at)}] -= amount
		case n < 39:
			wm += 1 + r.Int64N(150)
			h.Watermark(time.UnixMilli(wm))
			if got, want := sorted(h.Take()), model.advance(wm); !slices.Equal(got, want) {
				t.Fatalf("watermark %d: got %q, want %q", wm, got, want)
			}
		default:
			h = h.Rescale(1 + r.IntN(4))
		}
	}
	h.End()
	if got, want := sorted(h.Take()), model.advance(watermark.End); !slices.Equal(got, want) {
		t.Fatalf("at the end: got %q, want %q", got, want)
	}
}

func balances(j *stream.Job, invoices []rec, payments []rec) stream.Stream[string] {
	first := stream.FromSlice(j, "invoices", invoices, watermark.Monotonous(rec.time))
	second := stream.FromSlice(j, "payments", payments, watermark.Monotonous(rec.time))
	return stream.CoProcess(stream.Connect(stream.KeyBy(first, rec.key), stream.KeyBy(second, rec.key)), "balance", newBalancer)
}

// The invoices reach their last event time with a tenth of the records of the payments. A
// timer that followed the watermark of one input alone would emit partial sums.
func TestCoProcessOfTwoSourcesSurvivesCrashes(t *testing.T) {
	var invoices []rec
	var payments []rec
	model := balanceModel{}
	for i := range int64(3000) {
		account, at := fmt.Sprint("a", i%7), i
		payments = append(payments, rec{Key: account, N: i % 5, At: at})
		model[period{account, periodEnd(at)}] -= i % 5
		if i%10 == 0 {
			invoices = append(invoices, rec{Key: account, N: i, At: at})
			model[period{account, periodEnd(at)}] += i
		}
	}
	got := survives(t, func(j *stream.Job) stream.Stream[string] { return balances(j, invoices, payments) },
		streamtest.Parallelism(3), streamtest.CheckpointEvery(200), streamtest.AfterCheckpoint(2), streamtest.AtRandom(1))
	if want := model.advance(watermark.End); !slices.Equal(got, want) {
		t.Errorf("got %d results %.200q, want %d results %.200q", len(got), got, len(want), want)
	}
}

func TestCoProcessErrorNamesOperatorAndKey(t *testing.T) {
	job := jobtest.Job(t, local.Options{Restart: checkpoint.None{}}, func(j *stream.Job) {
		stream.Print(balances(j, nil, []rec{{Key: "anna", N: -1, At: 5}}), "out")
	})
	expect.Error(t, job.Run(t.Context()), `operator "balance"`, "key anna: negative payment")
}

func TestCoProcessRefusesBroadcastState(t *testing.T) {
	j := stream.NewJob("test")
	first := stream.KeyBy(stream.FromSlice(j, "invoices", []rec{}), rec.key)
	second := stream.KeyBy(stream.FromSlice(j, "payments", []rec{}), rec.key)
	stream.Print(stream.CoProcess(stream.Connect(first, second), "balance", func(r *state.Registry) *balancer {
		state.BroadcastIn[string, int64](r, "rules")
		return newBalancer(r)
	}), "out")
	_, err := j.Build()
	expect.Error(t, err, "coprocess_test.go", "without a broadcast input")
}

func TestGraphOfCoProcessMarksTheSecondInput(t *testing.T) {
	j := stream.NewJob("test")
	stream.Print(balances(j, nil, nil), "out")
	g, err := j.Build()
	if err != nil {
		t.Fatal(err)
	}
	plan, err := g.Plan(2, 0)
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if err := plan.WriteText(&text); err != nil || !strings.Contains(text.String(), "← invoices (hash)\n   ← payments (hash, second input)\n") {
		t.Errorf("error %v, graph:\n%s", err, &text)
	}
}
