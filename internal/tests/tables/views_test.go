//go:build long

package tables

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

type place struct {
	Shelf string
	Slot  int
}

func comparePlaces(a, b place) int {
	return cmp.Or(cmp.Compare(a.Shelf, b.Shelf), cmp.Compare(a.Slot, b.Slot))
}

// good is deleted if its name is empty.
type good struct {
	At   place
	Name string
}

type (
	goods     = table.View[place, good]
	goodRange = table.Range[place]
)

func serveGoods(in stream.Stream[good], view *goods) {
	byPlace := stream.KeyBy(in, func(g good) place { return g.At })
	table.Serve(table.Latest(byPlace, "goods", stream.DeleteWhen(func(g good) bool { return g.Name == "" })), "view", view)
}

// goodsHarness returns a harness that has taken a step. Each of its records has the goods of one state.
func goodsHarness(t *testing.T, view *goods, opts ...streamtest.Option) *streamtest.Harness[[]good, good] {
	h := streamtest.New(t, func(in stream.Stream[[]good]) stream.Stream[good] {
		all := stream.FlatMap(in, func(batch []good, emit func(good)) {
			for _, g := range batch {
				emit(g)
			}
		})
		serveGoods(all, view)
		return stream.Filter(all, func(good) bool { return false })
	}, opts...)
	expect.Error(t, view.Sync(t.Context()), "yet to take a step")
	h.Push(nil)
	return h
}

func randomPlace(rng *rand.Rand) place {
	shelves := []string{"", "a", "a\x00", "a\x00b", "ab", "\xff", "\xff\xff"}
	return place{shelves[rng.IntN(len(shelves))], rng.IntN(41) - 20}
}

func randomRange(rng *rand.Rand) goodRange {
	maybe := func() *place {
		if rng.IntN(3) > 0 {
			return nil
		}
		return new(randomPlace(rng))
	}
	r := goodRange{From: maybe(), To: maybe(), After: maybe(), Prefix: maybe(), Descending: rng.IntN(2) == 0, Limit: rng.IntN(2) * rng.IntN(30)}
	if r.Prefix != nil {
		r.PrefixFields = 1 + rng.IntN(4)/3
	}
	return r
}

// selectGoods is Scan for a model.
func selectGoods(model map[place]good, r goodRange) []good {
	direction := 1
	if r.Descending {
		direction = -1
	}
	all := slices.SortedFunc(maps.Values(model), func(a, b good) int { return direction * comparePlaces(a.At, b.At) })
	all = slices.DeleteFunc(all, func(g good) bool {
		return r.From != nil && comparePlaces(g.At, *r.From) < 0 || r.To != nil && comparePlaces(g.At, *r.To) >= 0 ||
			r.After != nil && direction*comparePlaces(g.At, *r.After) <= 0 ||
			r.Prefix != nil && (g.At.Shelf != r.Prefix.Shelf || r.PrefixFields == 2 && g.At.Slot != r.Prefix.Slot)
	})
	return all[:min(len(all), cmp.Or(r.Limit, len(all)))]
}

func scanGoods(t *testing.T, view *goods, r goodRange) (found []good) {
	t.Helper()
	rows, err := view.Scan(t.Context(), r)
	expect.NoError(t, err)
	for _, row := range rows {
		found = append(found, row.Value)
		if row.Key != row.Value.At {
			t.Fatalf("key %v has the row %v", row.Key, row.Value)
		}
	}
	return found
}

func TestScansEqualAModelAcrossRescaling(t *testing.T) {
	for _, backend := range backends {
		view := table.NewView[place, good]()
		model := map[place]good{}
		rng := rand.New(rand.NewPCG(3, 4))
		h := goodsHarness(t, view, streamtest.Backend(backend), streamtest.Parallelism(2))
		for round := range 12 {
			var batch []good
			for range rng.IntN(150) {
				g := good{randomPlace(rng), strings.Repeat(fmt.Sprint(rng.Uint32()), rng.IntN(4))}
				model[g.At] = g
				if g.Name == "" {
					delete(model, g.At)
				}
				batch = append(batch, g)
			}
			h.Push(batch)
			if round%4 == 3 {
				h.Rescale(1 + rng.IntN(4))
			}
			expect.NoError(t, view.Sync(t.Context()))
			for range 60 {
				r, key := randomRange(rng), randomPlace(rng)
				if got, want := scanGoods(t, view, r), selectGoods(model, r); !slices.Equal(got, want) {
					text, _ := json.Marshal(r)
					t.Fatalf("%s: %s: got %v, want %v", backend, text, got, want)
				}
				if got, found, err := view.Get(t.Context(), key); err != nil || got != model[key] || found != (got.Name != "") {
					t.Fatalf("%s: %v: got %v, %t, %v; want %v", backend, key, got, found, err, model[key])
				}
			}
		}
	}
}

func TestInvalidRanges(t *testing.T) {
	view, numbers := table.NewView[place, good](), table.NewView[int, int]()
	_, err := view.Scan(t.Context(), goodRange{})
	expect.ErrorIs(t, err, state.ErrNotReady)
	expect.ErrorIs(t, view.Sync(t.Context()), state.ErrNotReady)
	goodsHarness(t, view)
	for want, r := range map[string]goodRange{
		"positive number": {Limit: -1}, "both or neither": {Prefix: &place{}}, "1 to 2 fields": {Prefix: &place{}, PrefixFields: 3},
	} {
		_, err := view.Scan(t.Context(), r)
		expect.Error(t, err, want)
	}
	_, err = subscribeToGoods(t, view, goodRange{Limit: 1})()
	expect.Error(t, err, "has a limit")
	streamtest.New(t, func(in stream.Stream[int]) stream.Stream[int] {
		table.Serve(table.Latest(byLastDigit(in), "latest"), "view", numbers)
		return in
	})
	_, err = numbers.Scan(t.Context(), table.Range[int]{Prefix: new(1), PrefixFields: 1})
	expect.Error(t, err, "needs a struct")
}

// subscribeToGoods returns a function that waits for the next update, and describes it. The first call subscribes.
func subscribeToGoods(t *testing.T, view *goods, r goodRange) (next func() (string, error)) {
	pull, stop := iter.Pull2(view.Watch(t.Context(), r))
	t.Cleanup(stop)
	name := func(g *good) string {
		if g == nil {
			return "-"
		}
		return g.Name[:min(len(g.Name), 5)]
	}
	return func() (string, error) {
		u, err, _ := pull()
		var parts []string
		if u.Reset {
			parts = append(parts, "reset")
		}
		for _, c := range u.Changes {
			parts = append(parts, fmt.Sprintf("%s%d:%s>%s", c.Key.Shelf, c.Key.Slot, name(c.Old), name(c.New)))
		}
		return strings.Join(parts, " "), err
	}
}

func wantUpdates(t *testing.T, next func() (string, error), want ...string) {
	t.Helper()
	for _, w := range want {
		if got, err := next(); got != w || err != nil {
			t.Fatalf("got the update %q, %v; want %q", got, err, w)
		}
	}
}

func TestWatchGivesTheNetChangesOfEachState(t *testing.T) {
	a1 := place{"a", 1}
	a2 := place{"a", 2}
	b1 := place{"b", 1}
	for _, backend := range backends {
		view := table.NewView[place, good]()
		h := goodsHarness(t, view, streamtest.Backend(backend), streamtest.Parallelism(3))
		all := subscribeToGoods(t, view, goodRange{})
		wantUpdates(t, all, "reset")
		h.Push([]good{{b1, "nut"}, {a1, "bolt"}})
		shelf := subscribeToGoods(t, view, goodRange{Prefix: &a1, PrefixFields: 1, Descending: true})
		wantUpdates(t, shelf, "reset a1:->bolt")
		h.Push([]good{{a2, "pin"}, {a2, ""}, {a1, "rivet"}, {a1, "bolt"}}) // Nothing remains of these.
		h.Push([]good{{b1, ""}})
		h.Push([]good{{a1, "nail"}, {a2, "pin"}})
		wantUpdates(t, all, "a1:->bolt b1:->nut", "b1:nut>-", "a1:bolt>nail a2:->pin")
		wantUpdates(t, shelf, "a2:->pin a1:bolt>nail")

		before := h.Snapshot()
		h.Push([]good{{a1, ""}})
		h.Restore(before)
		wantUpdates(t, all, "a1:nail>-", "reset a1:->nail a2:->pin")
	}
}

func TestSubscriberThatFallsBehindBeginsAgain(t *testing.T) {
	view, at := table.NewView[place, good](), place{"a", 1}
	h := goodsHarness(t, view)
	slow, fast := subscribeToGoods(t, view, goodRange{}), subscribeToGoods(t, view, goodRange{})
	wantUpdates(t, slow, "reset")
	wantUpdates(t, fast, "reset")
	old := "-"
	for i := range 10 {
		name := fmt.Sprint("name", i)
		h.Push([]good{{at, name + strings.Repeat("x", 1<<20)}})
		wantUpdates(t, fast, "a1:"+old+">"+name)
		old = name
	}
	wantUpdates(t, slow, "reset a1:->name9")
	h.Push([]good{{at, "large" + strings.Repeat("x", 17<<20)}}) // One state exceeds the bound.
	wantUpdates(t, fast, "reset a1:->large")
	h.Push([]good{{at, ""}})
	wantUpdates(t, slow, "reset")
}

func TestWatchAndSyncWaitForTheLoadAndEndWithTheJob(t *testing.T) {
	in := streamtest.NewSource[good](t)
	gate := jobtest.NewGate()
	view := table.NewView[place, good]()
	s := serveOverHTTP(t, func(j *stream.Job) {
		serveGoods(stream.Union(jobtest.Script(j, "first", jobtest.Hold[good](gate), jobtest.R(good{place{"a", 1}, "nut"}, 0)), in.Stream(j, "in")), view)
	}, runner.WithOption("execution.checkpointing.interval", "1h"))
	<-gate.Reached()
	s.wantResponse("view/rows?sync=1&wait=1", 503, "not ready")
	synced := make(chan error)
	go func() { synced <- view.Sync(t.Context()) }()
	gate.Open()
	expect.NoError(t, <-synced)
	next := subscribeToGoods(t, view, goodRange{})
	wantUpdates(t, next, "reset a1:->nut")
	in.Push(good{place{"a", 1}, "bolt"})
	in.End()
	expect.NoError(t, s.Wait())
	wantUpdates(t, next, "a1:nut>bolt")
	_, err := next()
	expect.ErrorIs(t, err, state.ErrNotReady)
	expect.Error(t, view.Sync(t.Context()), "the job has ended")
}

func TestWatchWithoutAJobWaitsUntilItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var errs []error
		for _, r := range []goodRange{{PrefixFields: 1}, {}} {
			for _, err := range table.NewView[place, good]().Watch(ctx, r) {
				errs = append(errs, err)
			}
		}
		expect.Error(t, errs[0], "set both or neither")
		expect.Error(t, errs[1], "deadline exceeded", "table.Serve")
		expect.ErrorIs(t, errs[1], state.ErrNotReady)
	})
}

// observedContext calls onWait whenever its user is about to wait.
type observedContext struct {
	context.Context
	onWait func()
}

func (c observedContext) Done() <-chan struct{} {
	c.onWait()
	return c.Context.Done()
}

func TestSubscriberMayStartBeforeTheJob(t *testing.T) {
	in, view := streamtest.NewSource[good](t), table.NewView[place, good]()
	start := sync.OnceFunc(func() {
		serveOverHTTP(t, func(j *stream.Job) { serveGoods(in.Stream(j, "in"), view) })
		in.Push(good{place{"a", 1}, "nut"})
	})
	for u, err := range view.Watch(observedContext{t.Context(), start}, goodRange{}) {
		expect.NoError(t, err)
		if len(u.Changes) == 1 && u.Changes[0].New.Name == "nut" {
			return
		}
	}
	t.Error("the updates have ended without the row")
}

func TestSyncWaitsForAsynchronousCallsButOtherStatesDoNot(t *testing.T) {
	in := streamtest.NewSource[good](t)
	view := table.NewView[place, good]()
	gate := jobtest.NewGate()
	defer gate.Open()
	s := serveOverHTTP(t, func(j *stream.Job) {
		serveGoods(stream.AsyncMap(in.Stream(j, "in"), "call", func(_ context.Context, g good) (good, error) {
			if g.Name == "slow" {
				gate.Wait()
			}
			return g, nil
		}, stream.AsyncUnordered()), view)
	})
	next := subscribeToGoods(t, view, goodRange{})
	wantUpdates(t, next, "reset")
	in.Push(good{place{"a", 1}, "slow"}, good{place{"a", 2}, "fast"})
	wantUpdates(t, next, "a2:->fast")
	s.wantResponse("view/rows?sync=1&wait=100", 503, "deadline exceeded")
	_, err := s.Checkpoint(t.Context()) // It does not wait for the call.
	expect.NoError(t, err)
	gate.Open()
	s.wantResponse("view/rows?sync=1", 200, "slow")
}

func TestSyncWaitsForAChainOfAsynchronousCalls(t *testing.T) {
	in, view := streamtest.NewSource[good](t), table.NewView[place, good]()
	serveOverHTTP(t, func(j *stream.Job) {
		all := in.Stream(j, "in")
		for _, id := range []string{"first", "second", "third"} {
			all = stream.AsyncMap(all, id, func(ctx context.Context, g good) (good, error) {
				backoff.Sleep(ctx, time.Duration(g.At.Slot%4)*time.Millisecond)
				return g, nil
			})
		}
		serveGoods(all, view)
	}, runner.WithParallelism(3))
	var clients sync.WaitGroup
	for _, shelf := range []string{"a", "b", "c"} {
		clients.Go(func() {
			for slot := range 20 {
				at := place{shelf, slot}
				in.Push(good{at, "nut"})
				synced := view.Sync(t.Context())
				if _, found, err := view.Get(t.Context(), at); !found {
					t.Errorf("the view lacks %v after Sync: %v, %v", at, synced, err)
				}
			}
		})
	}
	clients.Wait()
}

// Each record of two saturated sources adds as much as it takes away, while checkpoints follow each other closely.
func TestViewsAreConsistentUnderBackPressure(t *testing.T) {
	for _, parallelism := range []int{3, 16} {
		view := table.NewView[int, int64]()
		s := serveOverHTTP(t, func(j *stream.Job) {
			transfers := func(id string, firstKey int) stream.Stream[historyEvent] {
				return stream.FlatMap(stream.From(j, id, datagen.Source(-1, func(i int64) int { return int(i) })),
					func(n int, emit func(historyEvent)) {
						emit(historyEvent{firstKey + n%500, n})
						emit(historyEvent{firstKey + n%500 + 500, -n})
					}, stream.Parallelism(1))
			}
			all := stream.KeyBy(stream.Union(transfers("left", 0), transfers("right", 1000)), func(e historyEvent) int { return e.Key })
			sums := table.GroupBy(table.Latest(all, "accounts"), "sums", func(e historyEvent) int { return e.Key % 37 }, agg.Sum(func(e historyEvent) int { return e.N }))
			table.Serve(sums, "view", view)
		}, runner.WithParallelism(parallelism))
		sums, states := map[int]int64{}, 0
		for u, err := range view.Watch(t.Context(), table.Range[int]{}) {
			expect.NoError(t, err)
			for _, c := range u.Changes {
				sums[c.Key] = *c.New
			}
			var total int64
			for _, sum := range sums {
				total += sum
			}
			if total != 0 {
				t.Fatalf("parallelism %d: state %d has the total %d", parallelism, states, total)
			}
			states++
			if states == 8 {
				break
			}
		}
		s.Cancel()
		<-s.Done()
	}
}

func TestSyncRefusesSourcesWithoutAnEnd(t *testing.T) {
	view := table.NewView[place, good]()
	serveOverHTTP(t, func(j *stream.Job) {
		serveGoods(stream.From(j, "in", datagen.Source(-1, func(int64) good { return good{} }, datagen.Rate(1))), view)
	})
	expect.ErrorIs(t, view.Sync(t.Context()), errors.ErrUnsupported)
}

func TestServedRowIsStoredOnce(t *testing.T) {
	run := func(backend, budget string, changes int64) error {
		return runner.Run(t.Context(), "budget", func(j *stream.Job) {
			name := strings.Repeat("x", 700)
			serveGoods(stream.From(j, "in", datagen.Source(changes, func(i int64) good { return good{place{"", int(i % 10_000)}, fmt.Sprint(name, i)} })), nil)
		}, runner.WithParallelism(1), runner.WithOption("restart-strategy.type", "none"), runner.WithOption("state.backend.type", backend),
			runner.WithOption("state.backend.heap.memory", budget), runner.WithOption("state.backend.lsm.memory", "8MiB"),
			runner.WithOption("state.backend.lsm.dir", t.TempDir()))
	}
	expect.NoError(t, run("heap", "21MiB", 30_000)) // The rows take 7.5 MiB, in Latest and again in Serve.
	expect.Error(t, run("heap", "12MiB", 10_000), "budget exceeded", `operator "view"`)
	expect.NoError(t, run("lsm", "12MiB", 10_000))
}

// Release 95935b5f, which had no sorted rows, needs 66 MB for this table.
func TestServedTableOfSmallRowsWithinItsBudget(t *testing.T) {
	expect.NoError(t, runner.Run(t.Context(), "budget", func(j *stream.Job) {
		rows := stream.From(j, "in", datagen.Source(400_000, func(i int64) historyEvent { return historyEvent{Key: int(i)} }))
		table.Serve(table.Latest(stream.KeyBy(rows, func(e historyEvent) int { return e.Key }), "latest"), "view", nil)
	}, runner.WithParallelism(2), runner.WithOption("restart-strategy.type", "none"), runner.WithOption("state.backend.heap.memory", "76mb")))
}

// Such a row is kept in its memory layout, whose padding a snapshot omits.
func TestViewOfLargeRowsOfAFixedSize(t *testing.T) {
	type wide struct {
		Flag    bool
		Numbers [10]int
	}
	view := table.NewView[int, wide]()
	h := streamtest.New(t, func(in stream.Stream[wide]) stream.Stream[wide] {
		table.Serve(table.Latest(stream.KeyBy(in, func(wide) int { return 0 }), "latest"), "view", view)
		return in
	})
	for n := range 4 {
		row := wide{true, [10]int{0: n, 9: -n}}
		h.Push(row)
		if n == 1 {
			h.Rescale(2)
		}
		if got, _, err := view.Get(t.Context(), 0); got != row {
			t.Fatalf("got %v, %v; want %v", got, err, row)
		}
	}
}

func TestRowsOverREST(t *testing.T) {
	in := streamtest.NewSource[good](t)
	s := serveOverHTTP(t, func(j *stream.Job) {
		all := in.Stream(j, "in")
		serveGoods(all, nil)
		stream.To(withHistory(stream.Map(all, func(good) historyEvent { return historyEvent{} })), "out", collect.New[int]())
	})
	for i := range 6 {
		in.Push(good{place{"ab"[i/3:][:1], i}, "password=" + fmt.Sprint(i)})
	}
	s.wantResponse("view/rows?sync=true&limit=1", 200, `{"rows":[{"key":{"Shelf":"a","Slot":0},"value":{"At":{"Shelf":"a","Slot":0},"Name":"password=0"}}],"next":"`)
	for query, want := range map[string]string{
		"limit=2": "01 23 45", "limit=4&descending=true": "5432 10", `limit=2&prefix=["b"]`: "34 5", `prefix=["a",1]`: "1", `prefix=["c"]`: "",
		`limit=2&from=["a",1]&to=["b",4]&descending=1`: "32 1", `to=["",0]`: "",
		"limit=4&offset=0&page=1&committed=false&order=ASC&after=&_=17&user=kate&x=kYQ": "0123 45", "descending=1&order=desc": "543210",
	} {
		if got := pagesOf(s, query); got != want {
			t.Errorf("%s: got the pages %q, want %q", query, got, want)
		}
	}
	for query, want := range map[string]string{
		"limit=10001": "from 1 to 10000", "from=x": "from=", "prefix=a": "JSON array", "prefix=[]": "1 to 2 fields", "prefix=[1]": "prefix=",
		"cursor=": "previous page", "cursor=k!": "previous page", "sync=x": "true or false", "descending=x": "true or false",
		"offset=30": "parameter cursor", "offset=0&offset=3": "parameter cursor", "page=2": "parameter cursor", "Page_Token=x": "parameter cursor",
		"committed=true": "current state", "order=desc": "descending=true", "order=desc&descending=false": "descending=true", "key=a": "read one key", "Sync=1": "name it sync", "from=5%": "malformed",
	} {
		s.wantResponse("view/rows?"+query, 400, want)
	}
	s.wantResponse("op/rows", 404, "not a served table")
	s.wantResponse("other/rows", 404, "no operator")
}

// pagesOf returns the slots of each page.
func pagesOf(s httpService, query string) string {
	values, err := url.ParseQuery(query)
	expect.NoError(s.t, err)
	for pages := ""; ; pages += " " {
		var page struct {
			Rows []struct{ Key place }
			Next string
		}
		response, err := s.get("/v1/weir/state/view/rows?" + values.Encode())
		expect.NoError(s.t, err)
		expect.NoError(s.t, errors.Join(json.NewDecoder(response.Body).Decode(&page), response.Body.Close()))
		for _, row := range page.Rows {
			pages += fmt.Sprint(row.Key.Slot)
		}
		if page.Next == "" {
			return pages
		}
		s.wantResponse("view/rows?resume="+page.Next, 400, "parameter cursor")
		values.Set("cursor", page.Next)
	}
}

// moveCount is the number of records of TestViewsShowOnlyStatesOfTheirInput in each run.
const moveCount = 400

// Record n moves a token from slot n-1 to slot n, through a join and a grouping. Each state therefore has one token.
func TestViewsShowOnlyStatesOfTheirInput(t *testing.T) {
	for _, backend := range backends {
		moves := streamtest.NewSource[int](t)
		shelves := streamtest.NewSource[int](t)
		dir := t.TempDir()
		tokens, sums := table.NewView[int, int](), table.NewView[int, int64]()
		build := func(j *stream.Job) {
			steps := stream.FlatMap(moves.Stream(j, "moves"), func(n int, emit func(historyEvent)) {
				emit(historyEvent{n - 1, -1})
				emit(historyEvent{n, n})
			}, stream.Parallelism(1))
			slots := table.Latest(stream.KeyBy(steps, func(e historyEvent) int { return e.Key }), "slots", stream.DeleteWhen(func(e historyEvent) bool { return e.N < 0 }))
			joined := table.JoinOn(slots, table.Latest(byLastDigit(shelves.Stream(j, "shelves")), "by-digit"), "joined",
				func(e historyEvent) (int, bool) { return e.Key % 10, true }, func(e historyEvent, _ int) int { return e.N })
			table.Serve(joined, "tokens", tokens)
			table.Serve(table.GroupBy(joined, "sum", func(int) int { return 0 }, agg.Sum(func(n int) int { return n })), "sums", sums)
		}
		shelves.Push(below(10)...)
		moves.Push(0)
		for run, parallelism := range []int{2, 16, 1} {
			s := serveOverHTTP(t, build, runner.WithParallelism(parallelism), runner.WithOption("execution.checkpointing.dir", dir),
				runner.WithOption("state.backend.type", string(backend)), runner.WithOption("state.backend.lsm.dir", t.TempDir()))
			expect.NoError(t, errors.Join(tokens.Sync(t.Context()), sums.Sync(t.Context())))
			ctx, stop := context.WithCancel(t.Context())
			var readers sync.WaitGroup
			readers.Go(func() { watchToken(ctx, t, tokens) })
			for n := run*moveCount + 1; n <= (run+1)*moveCount; n++ {
				moves.Push(n)
				shelves.Push(n)
				least := 0
				if n%5 == 0 {
					expect.NoError(t, tokens.Sync(ctx))
					least = n
				}
				wantOneToken(t, tokens, sums, least)
			}
			stop()
			readers.Wait()
			s.Cancel()
			<-s.Done()
		}
	}
}

// wantOneToken reads two views in turns. No read may see an earlier state than the read before it.
func wantOneToken(t *testing.T, tokens *table.View[int, int], sums *table.View[int, int64], least int) {
	t.Helper()
	before, found, err := sums.Get(t.Context(), 0)
	expect.NoError(t, err)
	rows, err := tokens.Scan(t.Context(), table.Range[int]{})
	expect.NoError(t, err)
	after, _, err := sums.Get(t.Context(), 0)
	if err != nil || !found || len(rows) != 1 || !slices.IsSorted([]int{least, int(before), rows[0].Value, int(after)}) {
		t.Fatalf("got the sum %d, the tokens %v and the sum %d, %v; want one token from %d on", before, rows, after, err, least)
	}
}

func watchToken(ctx context.Context, t *testing.T, tokens *table.View[int, int]) {
	held := map[int]int{}
	for u, err := range tokens.Watch(ctx, table.Range[int]{}) {
		if err != nil {
			expect.ErrorIs(t, err, context.Canceled)
			return
		}
		if u.Reset && len(held) > 0 {
			t.Errorf("a second reset follows the tokens %v", held)
		}
		for _, c := range u.Changes {
			delete(held, c.Key)
			if c.New != nil {
				held[c.Key] = *c.New
			}
		}
		if len(held) != 1 {
			t.Errorf("the subscriber has the tokens %v", held)
			return
		}
	}
}

func TestViewHasEverythingOfACompletedCheckpoint(t *testing.T) {
	in, view := streamtest.NewSource[good](t), table.NewView[place, good]()
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[good] {
		all := in.Stream(j, "in")
		serveGoods(all, view)
		return all
	})
	for i := range 30 {
		in.Push(good{place{"a", i}, "nut"})
		job.Checkpoint()
		if len(scanGoods(t, view, goodRange{})) != i+1 {
			t.Fatalf("the view lacks row %d", i)
		}
	}
}
