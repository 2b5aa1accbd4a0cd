package observe

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/stall"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/window"
)

// joinGraph is a job in which "paid" joins "orders", after the stage "parse", with "payments". The stage "rows" follows.
type joinGraph struct {
	orders, parse, payments, paid *graph.Node
	// added are further nodes before paid.
	added []*graph.Node
}

func timedSource(id string) *graph.Node {
	return &graph.Node{ID: id, Role: graph.Source, EventTime: graph.MakesWatermarks}
}

func after(from *graph.Node, id string) *graph.Node {
	return &graph.Node{ID: id, Role: graph.Operator, Inputs: []graph.Edge{{From: from, Partition: graph.Rebalance}}}
}

// assignSecond makes the second input an AssignEventTime "timed" after from.
func (g *joinGraph) assignSecond(from *graph.Node) {
	timed := after(from, "timed")
	timed.EventTime = graph.MakesWatermarks
	g.paid.Inputs[1].From = timed
	g.added = append(g.added, timed)
}

func (g *joinGraph) align(drift time.Duration, sources ...*graph.Node) {
	for _, s := range sources {
		s.AlignGroup = "shop"
		s.AlignDrift = drift
	}
}

// joinFixture runs a joinGraph.
type joinFixture struct {
	*fixture
	join *graph.Node
}

func newJoinFixture(t *testing.T, change func(*joinGraph)) joinFixture {
	t.Helper()
	g := joinGraph{orders: timedSource("orders"), payments: timedSource("payments")}
	g.parse = after(g.orders, "parse")
	g.paid = &graph.Node{
		ID: "paid", Role: graph.Operator, EventTime: graph.UsesEventTime, JoinsInEventTime: true,
		Inputs: []graph.Edge{{From: g.parse, Partition: graph.Hash}, {From: g.payments, Partition: graph.Hash, Second: true}},
	}
	if change != nil {
		change(&g)
	}
	nodes := slices.Concat([]*graph.Node{g.orders, g.parse, g.payments}, g.added, []*graph.Node{g.paid, after(g.paid, "rows")})
	return joinFixture{newFixtureOf(t, nodes...), g.paid}
}

// flow describes one second of a joinFixture.
type flow struct {
	// pace is the event time by which each time origin advances. All its subtasks are active.
	pace map[string]time.Duration
	// records is the number of records on each edge into the join.
	records int64
	// busy and backPressured each name a stage, or are empty.
	busy, backPressured string
}

func paces(orders, payments time.Duration) map[string]time.Duration {
	return map[string]time.Duration{"orders": orders, "payments": payments}
}

func (f joinFixture) flow(seconds int, s flow) {
	for range seconds {
		f.clock = f.clock.Add(time.Second)
		for id, pace := range s.pace {
			for _, m := range f.job.Metrics[id] {
				m.Slowest.Store(&stage.SlowestSplit{Watermark: m.Watermark.Add(pace.Milliseconds())})
			}
		}
		for port, e := range f.join.Inputs {
			f.job.Metrics[e.From.ID][0].Tap(stage.TapID{Consumer: f.join.ID, Port: port}).Records.Add(s.records)
		}
		if s.busy != "" {
			f.job.Utilization[stage.TaskID{Stage: s.busy}].Busy += time.Second
		}
		if s.backPressured != "" {
			f.job.Utilization[stage.TaskID{Stage: s.backPressured}].BackPressured += time.Second
		}
		f.Tick()
	}
}

// quiet makes all subtasks of a source idle, and ends them if ended is true.
func (f joinFixture) quiet(source string, ended bool) {
	for _, m := range f.job.Metrics[source] {
		m.Slowest.Store(nil)
		if ended {
			m.Watermark.Store(math.MaxInt64)
		}
	}
}

// findings returns the rules that apply, the sentence first, and the finding of input-ahead.
func (f joinFixture) findings() (rules string, ahead rest.Finding) {
	r := f.Report()
	var all []string
	for _, x := range append([]rest.Finding{r.Health}, r.Findings...) {
		all = append(all, x.Rule)
		if x.Rule == "input-ahead" {
			ahead = x
		}
	}
	return strings.Join(all, " "), ahead
}

// racing gives the payments a lead of 9 minutes and 90,000 records in each second.
var racing = flow{pace: paces(time.Minute, 10*time.Minute), records: 100_000}

func TestInputAheadNamesTheInputAndARemedy(t *testing.T) {
	const second = "Buffering: the second input of `paid` (from `payments`) is 1 h 30 min ahead of the first (from `orders`), so the join holds about 909,000 more records"
	const add = "Add .Align(\"paid\", time.Minute) to the watermark strategies of `orders` and `payments`,"
	assigned := map[string]time.Duration{"orders": time.Minute, "timed": 10 * time.Minute}
	for _, tc := range []struct {
		name            string
		change          func(*joinGraph)
		pace            map[string]time.Duration
		summary, advice string
	}{
		{name: "second input", pace: racing.pace, summary: second, advice: add},
		{
			name: "first input", pace: paces(10*time.Minute, time.Minute), advice: add,
			summary: "the first input of `paid` (from `orders`) is 1 h 30 min ahead of the second (from `payments`)",
		},
		{
			name: "union",
			change: func(g *joinGraph) {
				g.added = []*graph.Node{timedSource("returns"), {ID: "rules", Role: graph.Source, EventTime: graph.NoEventTime}}
				g.paid.Inputs = append(g.paid.Inputs, graph.Edge{From: g.added[0], Partition: graph.Hash}, graph.Edge{From: g.added[1], Partition: graph.Hash, Second: true})
			},
			pace:    map[string]time.Duration{"orders": 2 * time.Minute, "returns": time.Minute, "payments": 10 * time.Minute},
			summary: "(from `payments`) is 1 h 30 min ahead of the first (from `returns`)", advice: "of `orders`, `payments` and `returns`,",
		},
		{
			name: "one source is aligned", change: func(g *joinGraph) { g.align(time.Minute, g.orders) },
			pace: racing.pace, summary: second, advice: `Add .Align("shop", time.Minute)`,
		},
		{
			name: "large drift", change: func(g *joinGraph) { g.align(24*time.Hour, g.orders, g.payments) },
			pace: racing.pace, summary: second, advice: "aligned, but with a drift of 1 d 0 h. Lower the drift",
		},
		{
			name: "assigned event time", change: func(g *joinGraph) { g.assignSecond(g.payments) },
			pace: assigned, summary: second, advice: "Move the watermark strategy of `timed` to stream.From",
		},
		{
			name: "one source feeds both inputs", change: func(g *joinGraph) { g.assignSecond(g.orders) },
			pace: assigned, summary: "the second input of `paid` (from `orders`) is 1 h 30 min ahead", advice: "Both inputs come from `orders`, so Align cannot",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newJoinFixture(t, tc.change)
			f.flow(10, flow{pace: tc.pace, records: racing.records})
			if _, x := f.findings(); x.Operator != "paid" || !strings.Contains(x.Summary, tc.summary) || !strings.Contains(x.Advice, tc.advice) {
				t.Errorf("got %+v\nwant %q and %q", x, tc.summary, tc.advice)
			}
		})
	}
}

func TestInputAheadLeavesOtherJobsHealthy(t *testing.T) {
	windows := func(w window.Assigner) func(*joinGraph) {
		return func(g *joinGraph) { g.paid.Windows = &graph.Windows{Assigner: windowkind.Assigner(w)} }
	}
	for _, tc := range []struct {
		name   string
		change func(*joinGraph)
		flow   flow
	}{
		{name: "level inputs", flow: flow{pace: paces(time.Hour, time.Hour), records: 1e6}},
		{name: "small lead", flow: flow{pace: paces(time.Second, 6*time.Second), records: 1e6}},
		{name: "few records", flow: flow{pace: racing.pace, records: 1000}},
		{"no join", func(g *joinGraph) { g.paid.JoinsInEventTime = false }, racing},
		{"long interval", func(g *joinGraph) { g.paid.Options = map[string]string{"interval": "[-2h0m0s, 0s]"} }, racing},
		{"long window", windows(window.Tumbling(2 * time.Hour)), racing},
		{"long sessions", windows(window.Session(2 * time.Hour)), racing},
		{"out-of-orderness", func(g *joinGraph) { g.orders.OutOfOrderness = 2 * time.Hour }, racing},
		{"aligned", func(g *joinGraph) { g.align(time.Minute, g.orders, g.payments) }, racing},
		{"one watermark for both inputs", func(g *joinGraph) { g.paid.Inputs[1].From = g.orders }, racing},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newJoinFixture(t, tc.change)
			f.flow(10, tc.flow)
			if rules, x := f.findings(); rules != "healthy" {
				t.Errorf("the rules are %q: %s", rules, x.Summary)
			}
		})
	}
}

func TestInputAheadOverTime(t *testing.T) {
	onlyOrders := flow{pace: map[string]time.Duration{"orders": time.Minute}}
	level := flow{pace: paces(time.Second, time.Second), records: 1000}
	with := func(s flow, busy, backPressured string) flow {
		s.busy = busy
		s.backPressured = backPressured
		return s
	}
	nearBudget := func(largest string) memory.Usage {
		return memory.Usage{Budget: 100, Spent: 90, ByOperator: map[string]int64{largest: 80}}
	}
	// Each case begins with a lead of 90 minutes.
	for _, tc := range []struct {
		name           string
		then           func(joinFixture)
		rules, summary string
	}{
		{"growing", func(joinFixture) {}, "input-ahead", "is 1 h 30 min ahead"},
		{"steady", func(f joinFixture) { f.flow(70, level) }, "healthy input-ahead", "is 1 h 30 min ahead"},
		{"caught up", func(f joinFixture) { f.flow(1, flow{pace: paces(90*time.Minute, 0)}) }, "healthy", ""},
		{"new attempt", func(f joinFixture) { f.beginAttempt(); f.flow(5, level) }, "healthy", ""},

		{"the input ahead has ended", func(f joinFixture) { f.quiet("payments", true); f.flow(70, onlyOrders) }, "healthy input-ahead", "is at least 20 min 0 s ahead"},
		{"the input ahead is idle", func(f joinFixture) { f.quiet("payments", false); f.flow(70, onlyOrders) }, "healthy input-ahead", "about 202,000 more records"},
		{"the input behind has ended", func(f joinFixture) { f.quiet("orders", true) }, "healthy", ""},
		{"the input behind is idle", func(f joinFixture) { f.quiet("orders", false) }, "healthy", ""},
		{"the join has passed the input behind", func(f joinFixture) {
			for _, m := range f.job.Metrics["paid"] {
				m.Watermark.Store((100 * time.Minute).Milliseconds())
			}
		}, "healthy", ""},
		{"an idle subtask", func(f joinFixture) {
			f.job.Metrics["payments"][2].Watermark.Store(1)
			f.job.Metrics["payments"][2].Slowest.Store(nil)
		}, "input-ahead", "is 1 h 30 min ahead"},
		{"a slower subtask", func(f joinFixture) { f.job.Metrics["orders"][2].Watermark.Store(0) }, "input-ahead", "is 1 h 40 min ahead"},
		{"a subtask without a watermark", func(f joinFixture) { f.job.Metrics["orders"][2].Watermark.Store(noWatermark) }, "healthy", ""},

		{"slow join", func(f joinFixture) { f.flow(70, with(level, "paid", "")) }, "input-ahead bottleneck", ""},
		{"back-pressured join, growing lead", func(f joinFixture) { f.flow(10, with(racing, "rows", "paid")) }, "input-ahead bottleneck", ""},
		{"back-pressured join, steady lead", func(f joinFixture) { f.flow(70, with(level, "rows", "paid")) }, "bottleneck input-ahead", ""},
		{"the source ahead is busy", func(f joinFixture) { f.flow(10, with(racing, "payments", "")) }, "input-ahead bottleneck", ""},
		{"a bottleneck slows the input behind", func(f joinFixture) { f.flow(10, with(racing, "parse", "")) }, "bottleneck input-ahead", ""},
		{"the same with bounded input", func(f joinFixture) {
			f.job.Bounded = true
			f.flow(10, with(racing, "parse", ""))
		}, "input-ahead bottleneck", ""},
		{"the join fills the memory", func(f joinFixture) {
			f.job.Memory = nearBudget("paid")
			f.flow(70, level)
		}, "input-ahead state-near-budget", ""},
		{"another operator fills the memory", func(f joinFixture) { f.job.Memory = nearBudget("rows") }, "state-near-budget input-ahead", ""},
		{"the input behind stands still", func(f joinFixture) { f.job.Stalls = []stall.Stall{{Operator: "paid", Source: "orders"}} }, "event-time-held", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newJoinFixture(t, nil)
			f.flow(10, racing)
			tc.then(f)
			if rules, x := f.findings(); rules != tc.rules || !strings.Contains(x.Summary, tc.summary) {
				t.Errorf("got %q and %q, want %q and %q", rules, x.Summary, tc.rules, tc.summary)
			}
		})
	}
}

func TestLeadThatGrowsWithinItsDriftIsNoWarning(t *testing.T) {
	f := newJoinFixture(t, func(g *joinGraph) { g.align(24*time.Hour, g.orders, g.payments) })
	f.flow(10, racing)
	if rules, _ := f.findings(); rules != "healthy input-ahead" {
		t.Errorf("the rules are %q", rules)
	}
}
