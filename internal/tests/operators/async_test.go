package operators

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type int64s = stream.Stream[int64]

var (
	failed       = stream.NewTag[stream.AsyncFailure[int64]]("failed")
	errTransient = errors.New("the service is busy")
	errPermanent = errors.New("no such record")
)

// The model uses the times of case J07. Durations are multiples of 10 ms, so that a completion, a
// retry and a timeout often coincide.
const (
	callTimeout  = 100 * ms
	retryDelay   = 20 * ms
	callAttempts = 3
)

func asyncOptions(limit int, unordered bool) []stream.Option {
	opts := []stream.Option{
		stream.AsyncLimit(limit), stream.AsyncTimeout(callTimeout), stream.AsyncFailuresTo(failed),
		stream.AsyncRetry{Attempts: callAttempts, Delay: retryDelay, If: func(err error) bool { return errors.Is(err, errTransient) }},
	}
	if unordered {
		opts = append(opts, stream.AsyncUnordered())
	}
	return opts
}

// behavior returns what an attempt for a record does.
func behavior(v int64, attempt int) (time.Duration, error) {
	r := rand.New(rand.NewPCG(uint64(v), uint64(attempt)))
	return time.Duration([]int{0, 0, 1, 2, 4, 8, 10, 30}[r.IntN(8)]) * 10 * ms, []error{nil, nil, errTransient, errTransient, errPermanent}[r.IntN(5)]
}

// modelOutcome computes the outcome of a record, which depends on no other record.
func modelOutcome(v int64) string {
	var now time.Duration
	for attempt := 1; ; attempt++ {
		d, err := behavior(v, attempt)
		now += d
		switch {
		case now >= callTimeout:
			return fmt.Sprint("timeout ", attempt)
		case err == nil:
			return "result"
		case errors.Is(err, errPermanent) || attempt == callAttempts:
			return fmt.Sprint(err, " ", attempt)
		}
		now += retryDelay << (attempt - 1)
		if now >= callTimeout {
			return fmt.Sprint("timeout ", attempt)
		}
	}
}

// service performs the behaviors and records the outcomes.
type service struct {
	t  *testing.T
	mu sync.Mutex
	// attempts is indexed by the context of a record, which a restore replaces.
	attempts       map[context.Context]int
	outcomes       map[int64]string
	inFlight, peak int
}

func newService(t *testing.T) *service {
	return &service{t: t, attempts: map[context.Context]int{}, outcomes: map[int64]string{}}
}

func (s *service) call(ctx context.Context, v int64) (int64, error) {
	s.mu.Lock()
	if outcome, ok := s.outcomes[v]; ok {
		s.t.Errorf("a call for record %d starts after its outcome %q", v, outcome)
	}
	s.attempts[ctx]++
	d, err := behavior(v, s.attempts[ctx])
	s.inFlight++
	s.peak = max(s.peak, s.inFlight)
	s.mu.Unlock()
	if interrupted := streamtest.Sleep(ctx, d); interrupted != nil {
		err = interrupted
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inFlight--
	return v, err
}

func (s *service) resolve(v int64, outcome string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if earlier, ok := s.outcomes[v]; ok {
		s.t.Errorf("record %d has the outcomes %q and %q", v, earlier, outcome)
	}
	s.outcomes[v] = outcome
}

// pipeline returns the results, and records the failures.
func (s *service) pipeline(in stream.Stream[int64], opts []stream.Option, see func(v, wm int64)) stream.Stream[int64] {
	out := stream.AsyncMap(in, "lookup", s.call, opts...)
	stream.To(stream.Map(stream.SideOutput(out, failed), func(f stream.AsyncFailure[int64]) int64 {
		if errors.Is(f.Err, stream.ErrAsyncTimeout) {
			s.resolve(f.Record, fmt.Sprint("timeout ", f.Attempts))
		} else {
			s.resolve(f.Record, fmt.Sprint(f.Err, " ", f.Attempts))
		}
		return f.Record
	}), "failures", collect.New[int64]())
	return stream.ProcessUnkeyed(out, "observe", func(*state.Registry) resultObserver { return resultObserver{s, see} })
}

// resultObserver records each result, calls see with the watermark at which it arrives, and passes it on.
type resultObserver struct {
	service *service
	see     func(v, wm int64)
}

func (o resultObserver) Process(ctx *stream.Ctx[stream.NoKey, int64], v int64) error {
	o.service.resolve(v, "result")
	o.see(v, ctx.Watermark())
	ctx.Emit(v)
	return nil
}

func (s *service) check(first, end int64, limit int) {
	s.t.Helper()
	for v := first; v < end; v++ {
		if got, want := s.outcomes[v], modelOutcome(v); got != want {
			s.t.Errorf("record %d: outcome %q, want %q", v, got, want)
		}
	}
	if s.peak > limit {
		s.t.Errorf("%d calls were in flight, but the limit is %d", s.peak, limit)
	}
}

func TestJ07AsyncCallsAgainstModel(t *testing.T) {
	forSeedsAndBackends(t, ifLong(100, 30), 4, compareWithAsyncModel)
}

func compareWithAsyncModel(t *testing.T, seed uint64, backend stream.StateBackend) {
	r := rand.New(rand.NewPCG(seed, 21))
	limit, unordered, restores, rescales := 1+r.IntN(8), r.IntN(2) == 0, r.IntN(3) > 0, r.IntN(2) == 0
	s, pushedAt := newService(t), map[int64]int64{}
	h := streamtest.New(t, func(in stream.Stream[int64]) stream.Stream[int64] {
		return s.pipeline(in, asyncOptions(limit, unordered), func(v, wm int64) {
			// A restore forgets the watermarks between its records.
			if wm > pushedAt[v] || !restores && wm != pushedAt[v] {
				t.Errorf("record %d was pushed at the watermark %d, and its result arrives at %d", v, pushedAt[v], wm)
			}
		})
	}, streamtest.Backend(backend))
	first := int64(seed) * 100
	wm, widest := int64(math.MinInt64), 1
	for v := first; v < first+100; v++ {
		pushedAt[v] = wm
		h.PushAt(time.UnixMilli(v), v)
		switch n := r.IntN(40); {
		case n < 6:
			wm = v
			h.Watermark(time.UnixMilli(wm))
		case n < 20:
			h.AdvanceClock(time.Duration(r.IntN(60)) * ms)
		case n == 20 && restores:
			parallelism := 1
			if rescales {
				parallelism += r.IntN(4)
			}
			widest = max(widest, parallelism)
			h.Rescale(parallelism)
		}
	}
	h.End()
	h.AdvanceClock(time.Hour)
	s.check(first, first+100, limit*widest)
	var results []int64
	for _, record := range h.TakeRecords() {
		results = append(results, record.Value)
		if record.Time.UnixMilli() != record.Value {
			t.Errorf("record %d has the event time %d", record.Value, record.Time.UnixMilli())
		}
	}
	if !unordered && widest == 1 && !slices.IsSorted(results) {
		t.Errorf("results out of order: %v", results)
	}
}

// The goroutines of a real job race where events coincide.
func TestJ07AsyncCallsInARunningJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const records, limit = 10_000, 200
		s := newService(t)
		jobtest.Run(t, local.Options{Parallelism: 2}, func(j *stream.Job) {
			in := stream.From(j, "numbers", datagen.Source(records, func(i int64) int64 { return i }))
			stream.To(s.pipeline(in, asyncOptions(limit, true), func(int64, int64) {}), "out", collect.New[int64]())
		})
		s.check(0, records, 2*limit)
	})
}

// The calls take up to 2 ms of real time, so that the checkpoints hold unfinished calls.
func TestAsyncCallsSurviveACrash(t *testing.T) {
	call := func(ctx context.Context, v int64) (int64, error) { return 2 * v, streamtest.Sleep(ctx, millis(v%3)) }
	var in []int64
	var want []string
	for v := range int64(200) {
		in = append(in, v)
		want = append(want, fmt.Sprint(4*v))
	}
	got := survives(t, func(j *stream.Job) texts {
		doubled := stream.KeyedAsyncMap(byLastDigit(stream.FromSlice(j, "in", in)), "keyed", call)
		results := stream.AsyncMap(latest(doubled), "unordered", call, stream.AsyncLimit(8), stream.AsyncUnordered())
		return stream.Map(results, func(v int64) string { return fmt.Sprint(v) })
	}, streamtest.AtRecord(110).Then(3))
	equal(t, "results", got, sorted(want)...)
}
