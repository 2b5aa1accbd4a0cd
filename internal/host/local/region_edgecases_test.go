//go:build long

package local_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// failingRegionJob returns a job with two regions, of which one fails once, on its first record.
func failingRegionJob(t *testing.T, onEvent func(local.Event)) *local.Job {
	o := local.Options{Restart: soon, OnEvent: onEvent}
	o.Checkpoint.Dir = checkpoint.Memory
	fail := &breaking{at: "a"}
	fail.armed.Store(true)
	return jobtest.Job(t, o, func(j *stream.Job) {
		stream.To(jobtest.Script(j, "other", jobtest.R("b", 1)), "unused", collect.New[string]())
		in := jobtest.Script(j, "in", jobtest.R("a", 1))
		stream.To(stream.TryMap(in, fail.pass), "out", collect.New[string]())
	})
}

// A region that fails on its first record reports that after the start of its attempt, however late the attempt's
// goroutine is scheduled.
func TestStartedPrecedesTheEventsOfRegions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kinds := make(chan local.EventKind, 100)
		job := failingRegionJob(t, func(e local.Event) {
			if e.Kind == local.Started {
				synctest.Wait() // All other goroutines run first.
			}
			kinds <- e.Kind
		})
		if err := job.Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		got := []local.EventKind{<-kinds, <-kinds, <-kinds}
		want := []local.EventKind{local.Started, local.RegionFailed, local.RegionRestarted}
		if !slices.Equal(got, want) {
			t.Errorf("the first events are %q, want %q", got, want)
		}
	})
}

// A stop can reach the coordinator after the event RegionRestarted, but before the region runs. It then takes no
// snapshot, and says why.
func TestSuspendedNamesTheFailureOfARegion(t *testing.T) {
	t.Parallel()
	var job *local.Job
	var failure error
	job = failingRegionJob(t, func(e local.Event) {
		switch e.Kind {
		case local.RegionRestarted:
			job.Suspend()
		case local.Suspended:
			failure = e.Err
		}
	})
	if err := job.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if failure == nil || !strings.Contains(failure.Error(), "broken at a") {
		t.Errorf("the event Suspended has the error %v", failure)
	}
}

// A region that fails while the job stops ends the attempt. That counts as one failure, so the
// single restart that the strategy allows is enough.
func TestFailureDuringAStopCountsOnce(t *testing.T) {
	t.Parallel()
	var held atomic.Bool
	held.Store(true)
	src := &hands{splits: 2, length: 4, hold: func(_, n int) bool { return held.Load() && n >= 3 }}
	f := stuck{arrived: make(chan struct{}), release: jobtest.NewGate(), once: &sync.Once{}}
	r := launch(t, t.TempDir(), local.Options{Parallelism: 2, Restart: checkpoint.FixedDelay{Attempts: 1, Delay: ms}, WatermarkInterval: ms}, func(j *stream.Job) {
		in := stream.From[string, hand, []hand](j, "in", src)
		stream.To(stream.ProcessUnkeyed(in, "stuck", func(*state.Registry) *stuck { f := f; return &f }), "out", collect.New[string]())
	})
	select {
	case <-f.arrived:
	case <-r.ctx.Done():
		t.Fatal("the snapshot did not block")
	}
	r.job.Suspend()
	r.passed(t, "in") // by subtask 0
	f.release.Open()
	r.end()
	if s := r.job.Status(); s.State != "suspended" || s.Restarts != 0 {
		t.Errorf("%s after %d restarts", s.State, s.Restarts)
	}
}

// contextKeeper is a source that keeps the contexts that the engine gave its readers.
type contextKeeper struct {
	*hands
	mu       sync.Mutex
	contexts []connector.ReaderContext
	heard    []any
}

func (s *contextKeeper) NewReader(ctx connector.ReaderContext) (connector.Reader[string, hand], error) {
	s.mu.Lock()
	s.contexts = append(s.contexts, ctx)
	s.mu.Unlock()
	return s.hands.NewReader(ctx)
}

func (s *contextKeeper) NewEnumerator(ctx connector.EnumeratorContext[hand], restored *[]hand) (connector.Enumerator[hand, []hand], error) {
	e, err := s.hands.NewEnumerator(ctx, restored)
	return contextKeeperEnumerator{e, s}, err
}

type contextKeeperEnumerator struct {
	connector.Enumerator[hand, []hand]
	source *contextKeeper
}

func (e contextKeeperEnumerator) HandleSourceEvent(_ int, event any) error {
	e.source.mu.Lock()
	defer e.source.mu.Unlock()
	e.source.heard = append(e.source.heard, event)
	return nil
}

// Events sent through the context of a replaced reader, such as by a client that outlived it, are
// ignored. Events of the new reader are delivered. Counters keep their values.
func TestReplacedReaderIsIgnored(t *testing.T) {
	t.Parallel()
	var held atomic.Bool
	held.Store(true)
	src := &contextKeeper{hands: &hands{splits: 2, length: 4, hold: func(_, n int) bool { return held.Load() && n >= 3 }}}
	fail := &breaking{at: "1-2"}
	fail.armed.Store(true)
	out := collect.New[string]()
	r := launch(t, t.TempDir(), local.Options{Parallelism: 2, Restart: soon, WatermarkInterval: ms}, func(j *stream.Job) {
		stream.To(stream.TryMap(stream.From[string, hand, []hand](j, "in", src), fail.pass, stream.ID("breaking")), "out", out)
	})
	r.wait(local.RegionRestarted)
	visible(t, out, 6)
	src.mu.Lock()
	for i, ctx := range src.contexts {
		ctx.Count("seen", 1)
		ctx.SendEvent(i)
	}
	n := len(src.contexts)
	src.mu.Unlock()
	for _, o := range r.job.Status().Operators {
		if o.ID == "in" && o.RecordsOut < 8 { // 3 of one split, 3 of the other, and those before the failure
			t.Errorf("the source has counted %d records", o.RecordsOut)
		}
	}
	held.Store(false)
	r.end()
	if n != 3 {
		t.Fatalf("%d readers, want 3", n)
	}
	if len(src.heard) != 2 {
		t.Errorf("one of readers 0 to 2 was replaced, and the enumerator received events from %v", src.heard)
	}
}

// hasty is an enumerator that assigns a split after NoMoreSplits.
type hasty struct {
	connector.Enumerator[hand, []hand]
	ctx connector.EnumeratorContext[hand]
}

func (e hasty) HandleSplitRequest(subtask int, _ string) error {
	return errors.Join(e.ctx.NoMoreSplits(subtask), e.ctx.Assign(subtask, hand{}))
}

type hastySource struct{ *hands }

func (s hastySource) NewEnumerator(ctx connector.EnumeratorContext[hand], restored *[]hand) (connector.Enumerator[hand, []hand], error) {
	e, err := s.hands.NewEnumerator(ctx, restored)
	return hasty{e, ctx}, err
}

// A split assigned to a reader that may have ended would be lost silently.
func TestSplitAfterNoMoreSplits(t *testing.T) {
	t.Parallel()
	r := launch(t, t.TempDir(), local.Options{}, func(j *stream.Job) {
		stream.To(stream.From[string, hand, []hand](j, "in", hastySource{&hands{splits: 1, length: 1}}), "out", collect.New[string]())
	})
	if err := r.result(); err == nil || !strings.Contains(err.Error(), "after NoMoreSplits") {
		t.Errorf("the job ended with %v", err)
	}
}

// impatient is a source whose readers request a split three times.
type impatient struct {
	*hands
	asked atomic.Int64
}

func (s *impatient) NewReader(ctx connector.ReaderContext) (connector.Reader[string, hand], error) {
	ctx.RequestSplit()
	ctx.RequestSplit()
	return s.hands.NewReader(ctx)
}

func (s *impatient) NewEnumerator(ctx connector.EnumeratorContext[hand], restored *[]hand) (connector.Enumerator[hand, []hand], error) {
	e, err := s.hands.NewEnumerator(ctx, restored)
	return impatientEnumerator{e, s}, err
}

type impatientEnumerator struct {
	connector.Enumerator[hand, []hand]
	source *impatient
}

func (e impatientEnumerator) HandleSplitRequest(subtask int, host string) error {
	e.source.asked.Add(1)
	return e.Enumerator.HandleSplitRequest(subtask, host)
}

// NoMoreSplits answers all requests in progress. Otherwise an enumerator to which splits were
// returned in the meantime would assign them to a reader that may have ended.
func TestRequestAfterNoMoreSplits(t *testing.T) {
	t.Parallel()
	src := &impatient{hands: &hands{splits: 1, length: 1}}
	launch(t, t.TempDir(), local.Options{}, func(j *stream.Job) {
		stream.To(stream.From[string, hand, []hand](j, "in", src), "out", collect.New[string]())
	}).end()
	if n := src.asked.Load(); n != 2 {
		t.Errorf("the enumerator was asked %d times, want 2: for the split, and for the end", n)
	}
}
