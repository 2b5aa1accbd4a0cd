//go:build long

package starts

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// runRecord has the number of its run as its event time.
type runRecord struct {
	Key, Run int64
	Data     []byte
}

// runRecords returns the records of a run for n keys from first on. Their data cannot be compressed.
func runRecords(run, first, n, size int64) (all []runRecord) {
	random := rand.NewChaCha8([32]byte{byte(run)})
	for key := first; key < first+n; key++ {
		data := make([]byte, size)
		_, _ = random.Read(data)
		all = append(all, runRecord{key, run, data})
	}
	return all
}

// A stateUpdate changes one state, and returns a digest of its content.
type stateUpdate func(runRecord) (int64, error)

func digest(data []byte) int64 { return int64(crc32.ChecksumIEEE(data)) }

// declareState declares a state whose name begins with its kind, and ends with "ttl" if it has a time to live.
func declareState(reg *state.Registry, name string) stateUpdate {
	var opts []state.Option
	if strings.HasSuffix(name, "ttl") {
		opts = append(opts, state.TTL(100*365*24*time.Hour))
	}
	switch kind, _, _ := strings.Cut(name, "-"); kind {
	case "value":
		s := state.ValueIn[[]byte](reg, name, opts...)
		return func(r runRecord) (int64, error) {
			old, err := s.Get()
			return digest(old), errors.Join(err, s.Set(r.Data))
		}
	case "list":
		s := state.ListIn[[]byte](reg, name, opts...)
		return func(r runRecord) (sum int64, _ error) {
			for data := range s.All() {
				sum = 31*sum + digest(data)
			}
			return sum, errors.Join(s.Err(), s.Add(r.Data))
		}
	case "map":
		s := state.MapIn[int64, []byte](reg, name, opts...)
		return func(r runRecord) (sum int64, _ error) {
			for _, data := range s.All() {
				sum += digest(data)
			}
			return sum, errors.Join(s.Err(), s.Put(r.Run%2, r.Data))
		}
	case "reducing":
		s := state.ReducingIn(reg, name, func(a, b int64) int64 { return a + b }, opts...)
		return func(r runRecord) (int64, error) {
			sum, err := s.Get()
			return sum, errors.Join(err, s.Add(digest(r.Data)+digest([]byte(name))))
		}
	case "aggregating":
		s := state.AggregatingIn(reg, name, agg.Sum(digest), opts...)
		return func(r runRecord) (int64, error) {
			sum, _, err := s.Get()
			return sum, errors.Join(err, s.Add(r.Data))
		}
	case "timers":
		s := state.EventTimers(reg)
		return func(r runRecord) (int64, error) { return 0, s.SetMillis(r.Run + 3 + r.Key*r.Key) }
	case "raw":
		s := state.KeyedRawIn(reg, name)
		return func(r runRecord) (int64, error) {
			group, err := s.Group()
			return 0, errors.Join(err, s.Write(group, func(w io.Writer) error {
				_, err := w.Write(r.Data)
				return err
			}))
		}
	}
	panic("unknown kind of state: " + name)
}

// statesFunction updates the states that used lists for the run of a record.
type statesFunction struct {
	states map[string]stateUpdate
	used   func(run int64) []string
}

func (f *statesFunction) Process(ctx *stream.Ctx[int64, string], r runRecord) error {
	for _, name := range f.used(r.Run) {
		sum, err := f.states[name](r)
		if err != nil {
			return err
		}
		ctx.Emit(fmt.Sprint(name, " ", r.Key, r.Run, sum))
	}
	return nil
}

func (f *statesFunction) OnTimer(ctx *stream.Ctx[int64, string], at time.Time) error {
	ctx.Emit(fmt.Sprint("timer ", ctx.Key(), at.UnixMilli()))
	return nil
}

// An operatorOf adds the operator "op".
type operatorOf func(stream.Keyed[int64, runRecord]) stream.Stream[string]

// functionIn returns the function as it is in a run.
func functionIn(run int64, used func(run int64) []string) operatorOf {
	return func(in stream.Keyed[int64, runRecord]) stream.Stream[string] {
		return stream.Process(in, "op", func(reg *state.Registry) *statesFunction {
			f := &statesFunction{map[string]stateUpdate{}, used}
			for _, name := range used(run) {
				f.states[name] = declareState(reg, name)
			}
			return f
		})
	}
}

// runSeries is a job whose runs each read their part of the input, and take one checkpoint.
type runSeries struct {
	t       *testing.T
	options local.Options
	input   [][]runRecord
	results []string
}

// newRunSeries returns a series on lsm with an amount of memory, or on heap if that is 0.
func newRunSeries(t *testing.T, memory int64, input [][]runRecord) *runSeries {
	o := local.Options{StateBackend: local.Heap, Parallelism: 1, MaxParallelism: 16, Restart: checkpoint.None{}}
	o.Checkpoint = checkpoint.Options{Dir: t.TempDir(), Interval: time.Hour, Incremental: true, Retained: 1}
	if memory > 0 {
		o.StateBackend, o.LSMMemory, o.LSMDir = local.LSM, memory, t.TempDir()
	}
	return &runSeries{t: t, options: o, input: input}
}

// job returns a job that waits at end after the input of a run.
func (s *runSeries) job(last int64, add operatorOf, out *collect.Sink[string]) (job *local.Job, end *jobtest.Gate) {
	var items []jobtest.Item[runRecord]
	for run, part := range s.input[:last+1] {
		for _, r := range part {
			items = append(items, jobtest.R(r, r.Run))
		}
		end = jobtest.NewGate()
		if int64(run) < last {
			end.Open()
		}
		items = append(items, jobtest.WM[runRecord](int64(run)), jobtest.Hold[runRecord](end))
	}
	job = jobtest.Job(s.t, s.options, func(j *stream.Job) {
		stream.To(add(stream.KeyBy(jobtest.Script(j, "in", items...), func(r runRecord) int64 { return r.Key })), "out", out)
	})
	return job, end
}

// runThrough runs the job until it has read the input of a run, and returns its final snapshot.
func (s *runSeries) runThrough(last int64, add operatorOf) storedFiles {
	t := s.t
	t.Helper()
	out := collect.New[string]()
	job, end := s.job(last, add, out)
	done := make(chan error, 1)
	go func() { done <- job.Run(t.Context()) }()
	select {
	case <-end.Reached():
	case err := <-done:
		t.Fatalf("run %d has ended early: %v", last, err)
	}
	job.Suspend()
	expect.NoError(t, <-done)
	s.results = append(s.results, out.Values()...)
	return s.newest()
}

// finish runs the job to the end of its input. Only then are the results complete: the barrier of a suspension can
// interrupt the firing of timers, and the next run fires the rest.
func (s *runSeries) finish(add operatorOf) {
	s.t.Helper()
	out := collect.New[string]()
	job, end := s.job(int64(len(s.input)-1), add, out)
	end.Open()
	expect.NoError(s.t, job.Run(s.t.Context()))
	s.results = append(s.results, out.Values()...)
}

// storedFiles is the state of the operator in a checkpoint.
type storedFiles struct {
	subtasks []snapshot.Subtask
	files    []snapshot.File
}

func (s *runSeries) newest() storedFiles {
	paths, err := filepath.Glob(filepath.Join(s.options.Checkpoint.Dir, "test", "chk-*", "_metadata"))
	expect.NoError(s.t, err)
	newest := new(snapshot.Metadata)
	for _, path := range paths {
		data, err := os.ReadFile(path)
		expect.NoError(s.t, err)
		m, err := snapshot.DecodeMetadata(data)
		expect.NoError(s.t, err)
		if m.ID > newest.ID {
			newest = m
		}
	}
	op := slices.IndexFunc(newest.Operators, func(op snapshot.Operator) bool { return op.ID == "op" })
	return storedFiles{newest.Operators[op].Subtasks, newest.Files}
}

// bytesBeyond returns the size of the files that another checkpoint does not have.
func (s storedFiles) bytesBeyond(other storedFiles) (n int64) {
	for _, f := range s.files {
		if !slices.Contains(other.files, f) {
			n += f.Size
		}
	}
	return n
}

func (s storedFiles) bytes() int64 { return s.bytesBeyond(storedFiles{}) }

// compareWithOneRun finishes the job, and compares its results with those of a job in memory without restarts.
func (s *runSeries) compareWithOneRun(add operatorOf) {
	s.t.Helper()
	want := newRunSeries(s.t, 0, s.input)
	want.finish(add)
	s.finish(add)
	slices.Sort(want.results)
	slices.Sort(s.results)
	if !slices.Equal(s.results, want.results) || len(want.results) == 0 {
		s.t.Errorf("the %d results differ from the %d of one run", len(s.results), len(want.results))
	}
}
