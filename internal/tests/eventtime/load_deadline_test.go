//go:build long

package eventtime

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// An order waits for its customer for patience. The result is found or missed.
const (
	patience      = 10 * time.Second
	found, missed = 1, -1
)

// deadline is a left latest join with a processing-time timer.
type deadline struct {
	open   state.Value[bool]
	timers state.Timers
}

func newDeadline(r *state.Registry) *deadline {
	return &deadline{state.ValueIn[bool](r, "open"), state.ProcessingTimers(r)}
}

func (d *deadline) ProcessFirst(*stream.Ctx[int64, int64], int64) error {
	if err := d.open.Set(true); err != nil {
		return err
	}
	return d.timers.Set(time.Now().Add(patience))
}

func (d *deadline) ProcessSecond(c *stream.Ctx[int64, int64], _ int64) error { return d.end(c, found) }
func (d *deadline) OnTimer(c *stream.Ctx[int64, int64], _ time.Time) error   { return d.end(c, missed) }

// end gives its result the time of the last order, so that a final watermark which came first would make it late.
func (d *deadline) end(c *stream.Ctx[int64, int64], result int64) error {
	if open, err := d.open.Get(); err != nil || !open {
		return err
	}
	c.EmitAt(result, time.Unix(priceKeys, 0))
	return d.open.Clear()
}

// broadcastDeadline looks for the customer when the wait ends.
type broadcastDeadline struct {
	*deadline
	customers state.Broadcast[int64, int64]
}

func (d broadcastDeadline) Process(c *stream.Ctx[int64, int64], n int64) error {
	return d.ProcessFirst(c, n)
}

func (d broadcastDeadline) ProcessBroadcast(_ *stream.Ctx[int64, int64], n int64) error {
	return d.customers.Put(n, found)
}

func (d broadcastDeadline) OnTimer(c *stream.Ctx[int64, int64], _ time.Time) error {
	if known, err := d.customers.Contains(c.Key()); err != nil || known {
		return errors.Join(err, d.end(c, found))
	}
	return d.end(c, missed)
}

type waiter func(orders, customers numbers) numbers

var waiters = map[string]waiter{
	"WaitForValue": func(orders, customers numbers) numbers {
		result := func(_ int64, customer *int64) int64 {
			if customer == nil {
				return missed
			}
			return found
		}
		both := stream.Connect(byLastDigit(orders), byLastDigit(customers))
		return stream.LeftLatestJoin(both, "wait", stream.KeepForever, result, stream.WaitForValue(patience))
	},
	"CoProcess": func(orders, customers numbers) numbers {
		return stream.CoProcess(stream.Connect(byLastDigit(orders), byLastDigit(customers)), "wait", newDeadline, stream.LoadFirst())
	},
	"KeyedBroadcastProcess": func(orders, customers numbers) numbers {
		newFunction := func(r *state.Registry) broadcastDeadline {
			return broadcastDeadline{newDeadline(r), state.BroadcastIn[int64, int64](r, "customers")}
		}
		both := stream.Connect(byLastDigit(orders), stream.Broadcast(customers))
		return stream.KeyedBroadcastProcess(both, "wait", newFunction)
	},
}

// deadlineJob is a job that was stopped while an order of each key waited. All customers but one were written in time, and
// the wait is over. The limit of their source is 0, so the next load lasts until the test raises it.
type deadlineJob struct {
	*testing.T
	dir, orders, customers string
	wait                   waiter
	limit                  *ratelimit.Rate
	// out has the results, and counted their number in each window of event time.
	out, counted *collect.Sink[int64]
	log          *logCount
}

func afterDowntime(t *testing.T, test func(*deadlineJob)) {
	for name, wait := range waiters {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &deadlineJob{
					T: t, dir: t.TempDir(), orders: t.TempDir(), customers: t.TempDir(), wait: wait,
					limit: ratelimit.PerSecond(100), out: collect.NewExactlyOnce[int64](), counted: collect.NewExactlyOnce[int64](),
					log: &logCount{text: "backlog"},
				}
				d.write(d.orders, priceKeys)
				expect.NoError(t, d.start(2, untilCaughtUp).Wait())
				d.write(d.customers, priceKeys-1)
				expect.NoError(t, d.limit.Set(0))
				<-time.After(2 * patience)
				test(d)
			})
		})
	}
}

// write adds a file with the numbers below n to a folder.
func (d *deadlineJob) write(dir string, n int64) {
	var text []byte
	for i := range n {
		text = fmt.Appendln(text, i)
	}
	expect.NoError(d.T, os.WriteFile(filepath.Join(dir, "all"), text, 0o600))
}

func (d *deadlineJob) start(parallelism int, opts ...runner.Option) *runner.Handle {
	watch := func(dir string) *file.Files[int64] {
		return file.Source(dir, file.JSONLines[int64](), file.Watch(time.Second))
	}
	build := func(j *stream.Job) {
		orders := stream.From(j, "orders", watch(d.orders), inOrder)
		customers := stream.From(j, "customers", ratelimit.Limit(watch(d.customers), d.limit), watermark.NoEventTime[int64]())
		results := d.wait(orders, customers)
		stream.To(results, "out", d.out)
		count := func(_ window.Span, n int64) int64 { return n }
		counts := stream.AggregateAll(results, "count", window.Tumbling(time.Hour), agg.Count[int64](), count)
		stream.To(counts, "counted", d.counted)
	}
	h, err := runner.Start(d.Context(), "deadline", build, append(opts,
		runner.WithParallelism(parallelism), runner.WithLogger(warningsTo(d.log)),
		runner.WithOption("execution.checkpointing.dir", d.dir),
		runner.WithOption("execution.checkpointing.interval", "1 s"))...)
	expect.NoError(d.T, err)
	d.Cleanup(func() { <-h.Done() })
	<-time.After(5 * time.Second)
	return h
}

func (d *deadlineJob) finishLoad() {
	expect.NoError(d.T, d.limit.Set(100))
	<-time.After(5 * time.Second)
}

func (d *deadlineJob) want(founds, misses int) {
	d.Helper()
	want := append(slices.Repeat([]int64{missed}, misses), slices.Repeat([]int64{found}, founds)...)
	if got := slices.Sorted(slices.Values(d.out.Values())); !slices.Equal(got, want) {
		d.Errorf("got %v, want %v", got, want)
	}
}

// Checkpoints complete during the load, and a stop keeps the timers for the next start.
func TestDeadlinesWaitForTheLoadAtEachStart(t *testing.T) {
	afterDowntime(t, func(d *deadlineJob) {
		h := d.start(3)
		if h.Status().Checkpoints == 0 {
			d.Error("no checkpoint has completed during the load")
		}
		expect.NoError(d.T, h.Stop(d.Context()))
		d.start(16)
		d.want(0, 0)
		d.finishLoad()
		d.want(priceKeys-1, 1)
		if d.log.Load() > 0 {
			d.Error("the job warns of timers that it has held")
		}
	})
}

func TestScheduledRunFiresTheHeldTimers(t *testing.T) {
	afterDowntime(t, func(d *deadlineJob) {
		h := d.start(2, untilCaughtUp)
		d.want(0, 0)
		d.finishLoad()
		expect.NoError(d.T, h.Wait())
		d.want(priceKeys-1, 1)
	})
}

func TestDrainFiresTheHeldTimersBeforeTheFinalWatermark(t *testing.T) {
	afterDowntime(t, func(d *deadlineJob) {
		h := d.start(2)
		_, err := h.DrainWithSavepoint(d.Context(), d.TempDir())
		expect.NoError(d.T, err)
		d.want(0, priceKeys)
		if got := d.counted.Values(); !slices.Equal(got, []int64{priceKeys}) {
			d.Errorf("the window has counted %v results, want %d", got, priceKeys)
		}
	})
}

func TestHarnessFiresTimersAfterARestore(t *testing.T) {
	h := streamtest.NewConnected(t, waiters["WaitForValue"])
	h.Push(0)
	h.Rescale(2)
	h.AdvanceClock(patience)
	h.Expect(missed)
}
