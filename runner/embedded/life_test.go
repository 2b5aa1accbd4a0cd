package embedded_test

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
	"github.com/weirstream/weir/internal/jobtest"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
)

var lives = flag.Int("lives", 2, "random lives of a job with state")

const (
	// A life has so many phases, in each of which so many records come of each split.
	phases, phaseRecords = 6, 60
	pipelines, splitsOf  = 2, 3
)

// TestLongLife leads a job through a random life: its state, of every kind, with
// times to live and timers, lies in one backend after the other, at one
// parallelism after the other, declared in one order after the other, with regions
// that fail, kills, suspends, checkpoints as fast as they come, and savepoints of
// both formats that it goes on from. After each record its key's state must be what a
// plain model has.
func TestLongLife(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*lives) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { newLongLife(t, seed).lead() })
	}
}

// longLife is a job and what is expected of it.
type longLife struct {
	t     *testing.T
	rnd   *rand.Rand
	out   *collect.Sink[string]
	gates []*jobtest.Gate
	input [pipelines][splitsOf][]jobtest.Item[string]
	model map[string]*person
	clock atomic.Int64
	// left is how many records pass until a region fails.
	left atomic.Int64
	// expected are all outputs so far, seen tells how many were looked at.
	expected map[string]bool
	seen     int

	*run
	o    embedded.Options
	turn int
	dir  string
	past []string
}

func newLongLife(t *testing.T, seed uint64) *longLife {
	l := &longLife{t: t, rnd: rand.New(rand.NewPCG(seed, 5)), out: collect.New[string](), model: map[string]*person{}, expected: map[string]bool{}, dir: t.TempDir()}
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

// endOf is the watermark behind a phase.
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
		if l.await(phase); phase == phases-1 {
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
	l.o = embedded.Options{
		Parallelism: 1 + r.IntN(4), MaxParallelism: 16, Restart: checkpoint.FixedDelay{Attempts: checkpoint.Unlimited, Delay: ms},
		BufferTimeout: ms, WatermarkInterval: ms,
		Checkpoint: checkpoint.Options{Interval: time.Duration(1+r.IntN(20)) * ms, MaxConcurrent: 1 + r.IntN(3), Retained: 1 + r.IntN(3),
			TolerableFailures: checkpoint.Unlimited, Incremental: r.IntN(4) > 0},
	}
	if l.o.StateBackend = embedded.Heap; r.IntN(4) > 0 {
		l.o.StateBackend, l.o.LSMDir, l.o.LSMMemory = embedded.LSM, l.t.TempDir(), []int64{1000, 200 << 10, 800 << 10, 64 << 20}[r.IntN(4)]
	}
}

func (l *longLife) begin() {
	l.past = append(l.past, fmt.Sprintf("%s %d, parallelism %d, from %q", l.o.StateBackend, l.o.LSMMemory, l.o.Parallelism, l.o.RestorePath))
	l.run = launchAt(l.t, l.dir, l.o, l.clock.Load, l.build)
	l.wait(embedded.Started)
}

// change takes a checkpoint that holds all there is; the job may then end, and
// begin otherwise.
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

// savepoint takes one; it need not come to be unless it must.
func (l *longLife) savepoint(must bool) (path string) {
	take := func() (err error) {
		path, err = l.job.SavepointWith(l.ctx, embedded.SavepointOptions{Dir: l.t.TempDir(), Native: l.rnd.IntN(2) == 0})
		return err
	}
	if !must {
		_ = take()
		return ""
	}
	l.retry(take)
	return path
}

// retry does something until no region that fails is in its way.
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

// expect has the model do what the records and timers of a phase do.
func (l *longLife) expect(phase int) {
	now := l.clock.Load()
	for p := range l.input {
		for s := range l.input[p] {
			for i := range phaseRecords {
				v := record(p, s, phase, i)
				m := l.model[keyOf(v)]
				if m == nil {
					m = &person{}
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

// await waits for all that is expected, and wants nothing else.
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
		if l.seen = len(vals); err != nil {
			l.fatal(fmt.Sprintf("phase %d: %d outputs are missing, %v; %v", phase, missing, err, l.job.Status().State))
		}
	}
}

// closest is what was expected in place of an output.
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
