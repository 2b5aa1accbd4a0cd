//go:build long

package tables

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

const httpToken = "a-token-for-the-tests"

type httpService struct {
	*runner.Handle
	t   *testing.T
	url string
}

func serveOverHTTP(t *testing.T, build func(*stream.Job), opts ...runner.Option) httpService {
	t.Helper()
	urls := make(chan string, 1)
	log := slog.New(slog.NewTextHandler(new(strings.Builder), &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == "url" && len(urls) == 0 {
			urls <- a.Value.String()
		}
		return a
	}}))
	h, err := runner.Start(t.Context(), "reads", build, append([]runner.Option{
		runner.WithParallelism(2), runner.WithHTTP("0"), runner.WithOption("http.token", httpToken), runner.WithLogger(log),
		runner.WithOption("execution.checkpointing.dir", t.TempDir()), runner.WithOption("execution.checkpointing.interval", "20ms"),
	}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { <-h.Done() })
	return httpService{h, t, <-urls}
}

func (s httpService) get(path string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, s.url+path, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+httpToken)
	return http.DefaultClient.Do(req)
}

func (s httpService) wantResponse(path string, code int, part string) {
	s.t.Helper()
	resp, err := s.get("/weir/state/" + path)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != code || !strings.Contains(string(body), part) {
		s.t.Errorf("%s: got %d, %s, %v; want %d with %s", path, resp.StatusCode, body, err, code, part)
	}
}

func wantValue[V any](s httpService, name string, key int, want V) {
	s.t.Helper()
	got, found, err := runner.Value[V](s.t.Context(), s.Handle, "op", name, key)
	if err != nil || found == reflect.ValueOf(want).IsZero() || !reflect.DeepEqual(got, want) {
		s.t.Fatalf("%s of %d: got %v, %t, %v; want %v", name, key, got, found, err, want)
	}
}

type historyEvent struct{ Key, N int }

// keyHistory has a state of each kind. A negative N clears them.
type keyHistory struct {
	last  state.Value[string]
	count state.Aggregating[int, int64, int64]
	all   state.List[int]
	names state.Map[int, string]
}

func (h *keyHistory) Process(ctx *stream.Ctx[int, int], e historyEvent) error {
	ctx.Emit(e.N)
	if e.N < 0 {
		return errors.Join(h.last.Clear(), h.count.Clear(), h.all.Clear(), h.names.Clear())
	}
	name := strconv.Itoa(e.N)
	return errors.Join(h.last.Set(name), h.count.Add(e.N), h.all.Add(e.N), h.names.Put(e.N, name))
}

func withHistory(events stream.Stream[historyEvent]) numbers {
	return stream.Process(stream.KeyBy(events, func(e historyEvent) int { return e.Key }), "op", func(r *state.Registry) *keyHistory {
		return &keyHistory{
			state.ValueIn[string](r, "last"), state.AggregatingIn(r, "count", agg.Count[int]()),
			state.ListIn[int](r, "all"), state.MapIn[int, string](r, "names", state.TTL(time.Hour)),
		}
	})
}

func TestReadsEqualAModelAcrossRescaling(t *testing.T) {
	const keys, perRun = 300, 4000
	for _, backend := range []string{"heap", "lsm"} {
		in := streamtest.NewSource[historyEvent](t)
		dir := t.TempDir()
		model := map[int][]int{}
		rng := rand.New(rand.NewPCG(1, 2))
		for _, parallelism := range []int{2, 3, 3} {
			for range perRun {
				e := historyEvent{rng.IntN(keys) * rng.IntN(2), rng.IntN(5000)} // The collections of key 0 spill.
				model[e.Key] = append(model[e.Key], e.N)
				if e.Key > 0 && e.N%5 == 0 {
					e.N, model[e.Key] = -1, nil
				}
				in.Push(e)
			}
			s := serveOverHTTP(t, func(j *stream.Job) { stream.To(withHistory(in.Stream(j, "in")), "out", collect.New[int]()) },
				runner.WithParallelism(parallelism), runner.WithOption("execution.checkpointing.dir", dir), runner.WithOption("state.backend.type", backend),
				runner.WithOption("state.backend.lsm.memory", "1000"), runner.WithOption("state.backend.lsm.dir", t.TempDir()))
			jobtest.Await(t, "the input is processed", func() bool { return s.Status().RecordsOut == perRun })
			committed, err := runner.CommittedValues[[]int](t.Context(), s.Handle, "op", "all", below(keys+1)...)
			for key := range keys + 1 {
				if err != nil || !reflect.DeepEqual(committed[key], model[key]) {
					t.Fatalf("%s: key %d has the committed list %v, %v; want %v", backend, key, committed[key], err, model[key])
				}
				wantHistory(s, key, model[key])
			}
			if err := s.Stop(t.Context()); err != nil {
				t.Fatal(err)
			}
			_, _, err = runner.Value[string](t.Context(), s.Handle, "op", "last", 0)
			expect.ErrorIs(t, err, state.ErrNotReady)
			expect.ErrorIs(t, err, runner.ErrEnded)
		}
	}
}

func wantHistory(s httpService, key int, all []int) {
	var last string
	var names map[int]string
	if all != nil {
		names = map[int]string{}
	}
	for _, n := range all {
		last = strconv.Itoa(n)
		names[n] = last
	}
	wantValue(s, "last", key, last)
	wantValue(s, "count", key, int64(len(all)))
	wantValue(s, "all", key, all)
	wantValue(s, "names", key, names)
}

func TestReadsOverRESTAndTheirErrors(t *testing.T) {
	const large = 140_000
	in := streamtest.NewSource[historyEvent](t)
	in.Push(append(make([]historyEvent, large), historyEvent{1, 7})...)
	s := serveOverHTTP(t, func(j *stream.Job) { stream.To(withHistory(in.Stream(j, "in")), "out", collect.New[int]()) })
	jobtest.Await(t, "the input is processed", func() bool { return s.Status().RecordsOut == large+1 })
	s.wantResponse("op?key=0", 400, `state \"all\": the collection is larger than 1 MiB`)
	s.wantResponse("op?key=1", 200, `{"found":true,"states":{"all":[7],"count":1,"last":"7","names":{"7":"7"}}}`)
	s.wantResponse("op?key=1&state=last&committed=true", 200, `"states":{"last":"7"}`)
	s.wantResponse("op?key=2", 200, `{"found":false,"states":{}}`)
	s.wantResponse("op?key=x", 400, "key=")
	s.wantResponse("op", 400, "key must be given")
	s.wantResponse("op?key=1&committed=x", 400, "true or false")
	s.wantResponse("op?key=1&state=x", 404, "names")
	s.wantResponse("in?key=1", 404, `[\"op\"]`)
	_, _, err := runner.Value[int](t.Context(), s.Handle, "op", "last", 1)
	expect.Error(t, err, "is read as string")
	_, _, err = runner.Value[string](t.Context(), s.Handle, "op", "last", "1")
	expect.Error(t, err, "keys of type int")
}

func TestReadsPassUnderBackPressure(t *testing.T) {
	gate := jobtest.NewGate()
	defer gate.Open()
	s := serveOverHTTP(t, func(j *stream.Job) {
		events := stream.From(j, "in", datagen.FromSlice(make([]historyEvent, 200_000)))
		stream.To(stream.Map(stream.Rebalance(withHistory(events)), func(n int) int { gate.Wait(); return n }), "out", collect.New[int]())
	}, runner.WithParallelism(1))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	jobtest.Await(t, "reads have interrupted 20 ms of back-pressure", func() bool {
		_, found, _ := runner.Value[int64](ctx, s.Handle, "op", "count", 0)
		return found && slices.ContainsFunc(s.Status().Tasks, func(task embedded.TaskStatus) bool {
			return task.Task.Stage == "op" && task.BackPressured > 20*time.Millisecond
		})
	})
	s.wantResponse("op?key=0&committed=true&wait=1", 503, "waiting for the next checkpoint")
}

func TestJoinIsNotReadyWhileItLoads(t *testing.T) {
	gate, orders := jobtest.NewGate(), streamtest.NewSource[int](t)
	s := serveOverHTTP(t, func(j *stream.Job) {
		both := stream.Connect(byLastDigit(orders.Stream(j, "orders")), byLastDigit(heldPrices(j, gate)))
		priceOf := func(_, price int) int { return price }
		stream.To(stream.LatestJoin(both, "join", stream.KeepForever, priceOf), "out", collect.New[int]())
	})
	<-gate.Reached()
	if _, err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.wantResponse("join?key=1", 503, "initial load")
	gate.Open()
	jobtest.WantFirstAnswer(t, 11, func() (int, bool, error) { return runner.Value[int](t.Context(), s.Handle, "join", "latest", 1) })
}

func TestViewIsReadyAfterTheLoadAndOnAStandbyAfterTheRestore(t *testing.T) {
	expect.SkipWithoutLocks(t)
	in := streamtest.NewSource[int](t)
	gate := jobtest.NewGate()
	dir := runner.WithOption("execution.checkpointing.dir", t.TempDir())
	build := func(view *table.View[int, int]) func(*stream.Job) {
		return func(j *stream.Job) {
			table.Serve(table.Latest(byLastDigit(stream.Union(heldPrices(j, gate), in.Stream(j, "in"))), "latest"), "view", view)
		}
	}
	view, standby := table.NewView[int, int](), table.NewView[int, int]()
	_, _, err := view.Get(t.Context(), 1)
	expect.ErrorIs(t, err, state.ErrNotReady)
	s := serveOverHTTP(t, build(view), dir)
	<-gate.Reached()
	if _, err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, err = view.GetCommitted(t.Context(), 1)
	expect.Error(t, err, "not ready", "initial load")
	gate.Open()
	jobtest.WantFirstAnswer(t, 11, func() (int, bool, error) { return view.Get(t.Context(), 1) })
	s.wantResponse("view?key=1&committed=true", 200, `{"rows":11}`)
	expect.Error(t, serveOverHTTP(t, build(view)).Wait(), "already serves")

	serveOverHTTP(t, build(standby), dir, runner.WithStandby(), runner.WithParallelism(3)).wantResponse("view?key=1", 503, "standing by")
	s.Cancel()
	jobtest.WantFirstAnswer(t, 11, func() (int, bool, error) { return standby.Get(t.Context(), 1) })
}

func TestViewInAHarness(t *testing.T) {
	view := table.NewView[int, int]()
	h := streamtest.New(t, func(in numbers) numbers {
		table.Serve(table.Latest(byLastDigit(in), "latest"), "view", view)
		return in
	})
	h.Push(1, 11)
	jobtest.WantFirstAnswer(t, 11, func() (int, bool, error) { return view.Get(t.Context(), 1) })
	_, err := view.GetCommitted(t.Context(), 1)
	expect.Error(t, err, "needs checkpoints")
}

func TestStateBehindALoadingTableIsNotReady(t *testing.T) {
	in, gate := streamtest.NewSource[int](t), jobtest.NewGate()
	s := serveOverHTTP(t, func(j *stream.Job) {
		prices := table.Latest(byLastDigit(stream.Union(heldPrices(j, gate), in.Stream(j, "in"))), "latest")
		table.Serve(prices, "view", nil)
		changed := stream.Map(table.Changes(prices, "changes"), func(c table.Change[int, int]) int { return *c.New })
		stream.To(stream.Reduce(byLastDigit(changed), "highest", func(a, b int) int { return max(a, b) }), "out", collect.New[int]())
	})
	<-gate.Reached()
	if _, err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.wantResponse("highest?key=2", 503, "initial load")
	gate.Open()
	jobtest.WantFirstAnswer(t, 11, func() (int, bool, error) { return runner.Value[int](t.Context(), s.Handle, "highest", "value", 1) })
}
