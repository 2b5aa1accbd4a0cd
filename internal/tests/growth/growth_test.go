//go:build long && unix && !race && !invariants

package growth

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

const (
	// A case fails only if it exceeds its ratio in every try, because other processes disturb the caches.
	tries = 3
	// step is the event time between two records, and forever is longer than any input.
	step    = 10 * time.Millisecond
	forever = 1000 * time.Hour
)

// event is record number I of N, in the order of event time. All records have the same key.
type event struct {
	I, N    int64
	Padding string
}

func (e event) key() string     { return "hot" }
func (e event) number() int64   { return e.I }
func (e event) millis() int64   { return e.I * step.Milliseconds() }
func (e event) time() time.Time { return time.UnixMilli(e.millis()) }
func (e event) even() bool      { return e.I%2 == 0 }
func (e event) odd() bool       { return e.I%2 == 1 }
func (e event) last() bool      { return e.I == e.N-1 }

// input is what a case builds its operator on. half is half the duration of the input.
type input struct {
	events stream.Stream[event]
	half   time.Duration
}

func (in input) keyed() stream.Keyed[string, event] { return stream.KeyBy(in.events, event.key) }

// connected returns the even records as the first input, and the odd records as the second.
func (in input) connected() stream.Connected[stream.Keyed[string, event], stream.Keyed[string, event]] {
	return stream.Connect(stream.KeyBy(stream.Filter(in.events, event.even), event.key), stream.KeyBy(stream.Filter(in.events, event.odd), event.key))
}

type (
	output   = stream.Stream[int64]
	pipeline func(in input) output
)

// order is a way in which the records arrive. Unless noted, the watermark waits for the end of the input.
type order string

const (
	live     order = "live"     // In order, with watermarks.
	clocked  order = "clocked"  // Like live, and the wall clock follows event time.
	late     order = "late"     // At random, after a watermark that has passed all records.
	batch    order = "batch"    // At random, in batch mode.
	skewed   order = "skewed"   // All even records, and then all odd records.
	reversed order = "reversed" // The latest record first.
	random   order = "random"
)

func in(orders ...order) []order { return orders }

var anyOrder = in(random, live, skewed, reversed)

// setup is a backend and the size of the smaller input.
type setup struct {
	// memory is that of the lsm backend in bytes, or 0 for the heap backend.
	memory, n int64
	// padding is added to each record, in bytes.
	padding int
	// maxRatio bounds the cost of ten times the records. Linear growth gives 10, and quadratic growth 100.
	maxRatio float64
}

// On the lsm backend, the cost of an access rises in steps from the arena to the memtable and to files.
// The setups keep both inputs on one step where that is possible.
var (
	onHeap = setup{n: 4000, maxRatio: 30}
	// spilled is for collections. They spill at once, and stay in the memtable.
	spilled = setup{memory: memory.NoBudget, n: 200, maxRatio: 30}
	// cached is for timers and window rows, which do not spill. They exceed the memory.
	cached = setup{memory: 1000, n: 2000, maxRatio: 30}
	// mixed is for keys with both. The step to files multiplies their ratio by up to 4.5.
	mixed = setup{memory: 1000, n: 2000, padding: 200, maxRatio: 60}
	// heapOnly is for the order clocked, and for slow variants of other cases.
	heapOnly setup
)

// growthCase is an operator whose output grows linearly with its input. It runs in all its orders on
// the heap backend, and in the first order on the lsm backend.
type growthCase struct {
	name   string
	lsm    setup
	orders []order
	build  pipeline
}

// The test measures the processor time of the process, so nothing in this package may run in parallel.
func TestCostIsLinearInOneKey(t *testing.T) {
	// Idle threads and the collector would add time that depends on the machine's load.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(256 << 20))
	for _, c := range slices.Concat(stateCases(), timerCases(), windowCases(), joinCases(), patternCases(), reduceOfCases(), otherCases()) {
		for i, o := range c.orders {
			t.Run(fmt.Sprintf("%s/%s/heap", c.name, o), func(t *testing.T) { expectLinear(t, onHeap, c.build, o) })
			if i == 0 && c.lsm != heapOnly {
				t.Run(fmt.Sprintf("%s/%s/lsm", c.name, o), func(t *testing.T) { expectLinear(t, c.lsm, c.build, o) })
			}
		}
	}
}

func expectLinear(t *testing.T, s setup, build pipeline, o order) {
	cost := func(n int64) time.Duration { return runJob(t, s, build, o, n) }
	if o == clocked {
		s.n, cost = s.n/2, func(n int64) time.Duration { return runClocked(t, build, n) }
	}
	for range tries {
		runtime.GC()
		small, large := cost(s.n), cost(10*s.n)
		ratio := float64(large) / float64(small)
		t.Logf("%d records take %v, and %d take %v: %.0f times as much", s.n, small, 10*s.n, large, ratio)
		if ratio <= s.maxRatio {
			return
		}
	}
	t.Errorf("ten times the records cost more than %v times as much", s.maxRatio)
}

func processorTime(t *testing.T) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Error(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// script returns n records in an order.
func script(o order, n int64, padding string) []jobtest.Item[event] {
	items := make([]jobtest.Item[event], 0, n+n/100+1)
	if o == late {
		items = append(items, jobtest.WM[event](event{I: n + 100}.millis()))
	}
	shuffled := rand.New(rand.NewPCG(1, 2)).Perm(int(n))
	for i := range n {
		e := event{int64(shuffled[i]), n, padding}
		switch o {
		case live:
			e.I = i
		case skewed:
			e.I = 2*i%n + 2*i/n
		case reversed:
			e.I = n - 1 - i
		}
		items = append(items, jobtest.R(e, e.millis()))
		switch {
		case i%100 != 99 || o == late:
		case o == live:
			items = append(items, jobtest.WM[event](e.millis()))
		default: // This watermark only ends the batch, so that both inputs have batches of one size.
			items = append(items, jobtest.WM[event](i-forever.Milliseconds()))
		}
	}
	return items
}

// meter measures a pipeline from its first record on.
type meter struct {
	t       *testing.T
	start   time.Duration
	results int
}

func (m *meter) wrap(events stream.Stream[event], build pipeline, n int64) output {
	events = stream.Map(events, func(e event) event {
		if m.start == 0 {
			m.start = processorTime(m.t)
		}
		return e
	})
	return stream.Filter(build(input{events, time.Duration(n/2) * step}), func(int64) bool { m.results++; return false })
}

func (m *meter) stop() time.Duration {
	if m.results == 0 {
		m.t.Fatal("the operator has emitted nothing")
	}
	return processorTime(m.t) - m.start
}

func runJob(t *testing.T, s setup, build pipeline, o order, n int64) time.Duration {
	options := local.Options{Parallelism: 1, MaxParallelism: 1, StateBackend: local.Heap, Logger: slog.New(slog.DiscardHandler)}
	if s.memory > 0 {
		options.StateBackend, options.LSMMemory, options.LSMDir = local.LSM, s.memory, t.TempDir()
	}
	options.RuntimeMode = stream.Streaming
	if o == batch {
		options.RuntimeMode = stream.Batch
	}
	m := &meter{t: t}
	jobtest.Run(t, options, func(j *stream.Job) {
		stream.To(m.wrap(jobtest.Script(j, "in", script(o, n, strings.Repeat("x", s.padding))...), build, n), "out", collect.New[int64]())
	})
	return m.stop()
}

// runClocked uses a harness, because a job has the real clock.
func runClocked(t *testing.T, build pipeline, n int64) time.Duration {
	m := &meter{t: t}
	h := streamtest.New(t, func(events stream.Stream[event]) output { return m.wrap(events, build, n) },
		streamtest.Timestamps(event.time), streamtest.MaxParallelism(1))
	defer h.Close()
	for i := range n {
		e := event{I: i, N: n}
		h.Push(e)
		h.AdvanceClock(step)
		if i%100 == 99 {
			h.Watermark(e.time())
		}
	}
	h.End()
	return m.stop()
}
