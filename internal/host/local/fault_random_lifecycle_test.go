//go:build long

package local_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

var lives = flag.Int("lives", 2, "random lives of a job with state")

const (
	// The number of phases in a run, and the number of records per split in each phase.
	phases, phaseRecords = 6, 60
	pipelines, splitsOf  = 2, 3
)

// TestLongLife takes a job through a random lifecycle. The job has every kind of state, with TTLs
// and timers. Its backend, its parallelism and the order of its state declarations keep changing.
// It goes through region failures, kills, suspends, back-to-back checkpoints, and restores from
// savepoints of both formats. After each record, the state of the record's key must match a simple
// model.
func TestLongLife(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*lives) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { newLongLife(t, seed).lead() })
	}
}

// longLife holds a job and its expected results.
type longLife struct {
	t     *testing.T
	rnd   *rand.Rand
	out   *collect.Sink[string]
	gates []*jobtest.Gate
	input [pipelines][splitsOf][]jobtest.Item[string]
	model map[string]*keyModel
	clock atomic.Int64
	// left is how many records pass until a region fails.
	left atomic.Int64
	// expected holds all outputs expected so far, and seen counts the outputs already checked.
	expected map[string]bool
	seen     int

	*run
	o    local.Options
	turn int
	dir  string
	past []string
}

func newLongLife(t *testing.T, seed uint64) *longLife {
	l := &longLife{t: t, rnd: rand.New(rand.NewPCG(seed, 5)), out: collect.New[string](), model: map[string]*keyModel{}, expected: map[string]bool{}, dir: t.TempDir()}
	l.clock.Store(1000)
	for range phases {
		l.gates = append(l.gates, jobtest.NewGate())
	}
	for p := range l.input {
		for s := range l.input[p] {
			for phase, gate := range l.gates {
				items := []jobtest.Item[string]{jobtest.Hold[string](gate)}
				for i := range phaseRecords {
					items = append(items, jobtest.R(record(p, s, phase, i), int64(phase*10)))
				}
				l.input[p][s] = append(append(l.input[p][s], items...), jobtest.WM[string](endOf(phase)))
			}
		}
	}
	return l
}

// endOf returns the watermark at the end of a phase.
func endOf(phase int) int64 { return int64(phase*10 + 9) }

func record(pipeline, split, phase, i int) string {
	return fmt.Sprintf("%d.%d.%d %d-%d", pipeline, split, i*i%23, phase, i)
}

func (l *longLife) build(j *stream.Job) {
	for p := range l.input {
		id := fmt.Sprint("p", p)
		in := stream.TryMap(jobtest.Splits(j, id, 0, l.input[p][:]...), l.pass, stream.ID(id+"-before"))
		kept := stream.Process(stream.KeyBy(in, keyOf), id+"-state", newResident(l.turn))
		stream.To(stream.TryMap(kept, l.pass, stream.ID(id+"-after")), id+"-out", l.out)
	}
}

func (l *longLife) pass(v string) (string, error) {
	if l.left.Add(-1) == 0 {
		return "", errors.New("broken at " + v)
	}
	return v, nil
}

func (l *longLife) lead() {
	l.options()
	l.begin()
	for phase := range phases {
		l.expect(phase)
		l.left.Store(l.rnd.Int64N(3 * pipelines * splitsOf * phaseRecords))
		l.gates[phase].Open()
		if l.rnd.IntN(2) == 0 {
			l.savepoint(false)
		}
		l.await(phase)
		if phase == phases-1 {
			break
		}
		l.left.Store(0)
		l.change()
		l.clock.Add(l.rnd.Int64N(40))
	}
	l.end()
	l.await(phases)
}

// options chooses how the job runs next.
func (l *longLife) options() {
	r := l.rnd
	l.turn = r.IntN(8)
	l.o = local.Options{
		Parallelism: 1 + r.IntN(4), MaxParallelism: 16, Restart: checkpoint.FixedDelay{Attempts: checkpoint.Unlimited, Delay: ms},
		BufferTimeout: ms, WatermarkInterval: ms,
		Checkpoint: checkpoint.Options{Interval: time.Duration(1+r.IntN(20)) * ms, MaxConcurrent: 1 + r.IntN(3), Retained: 1 + r.IntN(3),
			TolerableFailures: checkpoint.Unlimited, Incremental: r.IntN(4) > 0},
	}
	l.o.StateBackend = local.Heap
	if r.IntN(4) > 0 {
		l.o.StateBackend, l.o.LSMDir, l.o.LSMMemory = local.LSM, l.t.TempDir(), []int64{1000, 200 << 10, 800 << 10, 64 << 20}[r.IntN(4)]
	}
}

func (l *longLife) begin() {
	l.past = append(l.past, fmt.Sprintf("%s %d, parallelism %d, from %q", l.o.StateBackend, l.o.LSMMemory, l.o.Parallelism, l.o.RestorePath))
	l.run = launchAt(l.t, l.dir, l.o, l.clock.Load, l.build)
	l.wait(local.Started)
}

// change takes a checkpoint that covers all records so far. It may then end the job and start it
// with other options.
func (l *longLife) change() {
	l.retry(func() error { _, err := l.job.TakeCheckpoint(l.ctx); return err })
	switch l.rnd.IntN(5) {
	case 0:
		return
	case 1:
		l.suspend()
		l.options()
	case 2:
		l.kill()
		l.options()
	default:
		path := l.savepoint(true)
		l.kill()
		l.options()
		l.dir, l.o.RestorePath, l.o.Claim = l.t.TempDir(), path, l.rnd.IntN(2) == 0
	}
	l.begin()
}

// savepoint takes a savepoint, which may fail unless it is required.
func (l *longLife) savepoint(must bool) (path string) {
	take := func() (err error) {
		path, err = l.job.SavepointWith(l.ctx, local.SavepointOptions{Dir: l.t.TempDir(), Native: l.rnd.IntN(2) == 0})
		return err
	}
	if !must {
		_ = take()
		return ""
	}
	l.retry(take)
	return path
}

// retry repeats an operation until no region failure interrupts it.
func (l *longLife) retry(do func() error) {
	l.t.Helper()
	for range 1000 {
		if err := do(); err == nil {
			return
		} else if l.ctx.Err() != nil {
			l.fatal(err)
		}
	}
	l.fatal("it never comes to be")
}

func (l *longLife) fatal(what any) {
	l.t.Helper()
	l.t.Fatalf("%v\nevents: %v\nlives: %q", what, l.kinds(), l.past)
}

// expect applies the records and timers of a phase to the model.
func (l *longLife) expect(phase int) {
	now := l.clock.Load()
	for p := range l.input {
		for s := range l.input[p] {
			for i := range phaseRecords {
				v := record(p, s, phase, i)
				m := l.model[keyOf(v)]
				if m == nil {
					m = &keyModel{}
					l.model[keyOf(v)] = m
				}
				l.expected[m.process(v, now)] = false
			}
		}
	}
	end := endOf(phase)
	if phase == phases-1 {
		end = 1 << 60
	}
	for key, m := range l.model {
		for _, out := range m.fire(key, end, now) {
			l.expected[out] = false
		}
	}
}

// await waits for all expected outputs and fails on any other output.
func (l *longLife) await(phase int) {
	l.t.Helper()
	missing := 0
	for _, seen := range l.expected {
		if !seen {
			missing++
		}
	}
	ctx, cancel := context.WithTimeout(l.ctx, 40*time.Second)
	defer cancel()
	for missing > 0 {
		err := l.out.Wait(ctx, l.seen+1)
		vals := l.out.Values()
		for _, v := range vals[l.seen:] {
			seen, ok := l.expected[v]
			if !ok {
				l.fatal(fmt.Sprintf("phase %d: the output is\n%s, want\n%s", phase, v, l.closest(v)))
			}
			if !seen {
				missing--
				l.expected[v] = true
			}
		}
		l.seen = len(vals)
		if err != nil {
			l.fatal(fmt.Sprintf("phase %d: %d outputs are missing, %v; %v", phase, missing, err, l.job.Status().State))
		}
	}
}

// closest returns the output that was expected instead of the given output.
func (l *longLife) closest(v string) []string {
	var all []string
	for e := range l.expected {
		if nameOf(e) == nameOf(v) {
			all = append(all, e)
		}
	}
	slices.Sort(all)
	return all
}
