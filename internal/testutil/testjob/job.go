//go:build long

package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// markup is in every click and in the error of a failing job. The dashboard must show it as text.
const markup = "<b>sale</b>"

type click struct {
	User, Page, Query string
	Status            int
	Time              int64
}

type views struct {
	Page  string
	End   int64
	Count int64
}

type job struct {
	scenario string
	servers  []string
}

func (j job) build(s *stream.Job) {
	servers := kafka.Brokers(j.servers...)
	clicks := stream.From(s, "clicks", kafka.Source("clicks", codec.JSON[click](), servers),
		watermark.Bounded(time.Second, func(c click) time.Time { return time.UnixMilli(c.Time) }))
	if j.scenario == "chain" {
		chain(clicks, "step", 10)
		return
	}
	enriched := stream.Process(stream.KeyBy(clicks, func(c click) string { return c.User }), "enrich",
		func(r *state.Registry) *enrich {
			return &enrich{scenario: j.scenario, lastPage: state.ValueIn[string](r, "last-page")}
		})
	counts := stream.Aggregate(stream.KeyBy(enriched, func(c click) string { return c.Page }), "count",
		window.Tumbling(2*time.Second), agg.Count[click](),
		func(page string, w window.Span, n int64) views { return views{page, w.End, n} })
	stream.To(counts, "views", kafka.Sink("views", codec.JSON[views](), servers, kafka.AtLeastOnce()))
	failed := stream.Filter(clicks, func(c click) bool { return c.Status >= 500 }, stream.ID("failed"))
	stream.To(failed, "errors", kafka.Sink("errors", codec.JSON[click](), servers, kafka.AtLeastOnce()))
	if j.scenario == "slow-sink" {
		archive(enriched)
	}
	if j.scenario == "tables" {
		reports(clicks)
	}
	if j.scenario == "keys" {
		servedTables(clicks)
	}
	if j.scenario == "many-stages" {
		manyStages(enriched)
	}
	if j.scenario == "hundred" {
		for i := range 6 {
			chain(enriched, fmt.Sprint("report-", i), 12+i)
		}
		stream.To(enriched, "copy", connector.Discard[click]())
	}
}

// chain adds n filters and a sink. Every third filter begins a stage.
func chain(clicks stream.Stream[click], name string, n int) {
	for i := range n {
		if i%3 == 2 {
			clicks = stream.Rebalance(clicks)
		}
		clicks = stream.Filter(clicks, func(click) bool { return true }, stream.ID(fmt.Sprint(name, "-", i)))
	}
	stream.To(clicks, name+"-end", connector.Discard[click]())
}

// manyStages adds 29 stages: a chain of 20, and a branch with a sink after every second of the first 18.
func manyStages(clicks stream.Stream[click]) {
	pass := func(in stream.Stream[click], id string) stream.Stream[click] {
		return stream.Filter(stream.Rebalance(in), func(click) bool { return true }, stream.ID(id))
	}
	for i := range 20 {
		clicks = pass(clicks, fmt.Sprint("step-", i))
		if i < 18 && i%2 == 0 {
			stream.To(pass(clicks, fmt.Sprint("branch-", i)), fmt.Sprint("copy-", i), connector.Discard[click]())
		}
	}
	stream.To(clicks, "end", connector.Discard[click]())
}

// reports adds a table of 31 pages, a join of each user's last click with it, and nine served tables.
func reports(clicks stream.Stream[click]) {
	users := table.Latest(stream.KeyBy(clicks, func(c click) string { return c.User }), "users")
	paths := stream.Map(clicks, func(c click) string { return c.Page }, stream.ID("paths"))
	pages := table.Latest(stream.KeyBy(paths, func(path string) string { return path }), "pages")
	visits := table.JoinOn(users, pages, "visits", func(c click) (string, bool) {
		if strings.HasSuffix(c.User, "7") {
			panic("no page for " + c.User)
		}
		return c.Page, true
	}, func(c click, _ string) click { return c })
	table.Serve(users, "last-clicks", nil)
	for i := range 8 {
		counts := table.GroupBy(visits, fmt.Sprint("by-status-", i), func(c click) int { return c.Status }, agg.Count[click]())
		table.Serve(counts, fmt.Sprint("report-", i), nil)
	}
}

// servedTables adds three served tables, whose keys are numbers, structs and long strings.
func servedTables(clicks stream.Stream[click]) {
	type visit struct {
		Page   string
		Status int
	}
	serve(clicks, "statuses", func(c click) int { return c.Status })
	serve(clicks, "visits", func(c click) visit { return visit{c.Page, c.Status} })
	serve(clicks, "addresses", func(c click) string { return strings.Repeat(c.Page, 20) })
}

func serve[K comparable](clicks stream.Stream[click], id string, key func(click) K) {
	table.Serve(table.Latest(stream.KeyBy(clicks, key), "latest-"+id), id, nil)
}

// archive adds nine operators. Their sink takes 50 records per second in each subtask.
func archive(clicks stream.Stream[click]) {
	for range 8 {
		clicks = stream.Filter(clicks, func(click) bool { return true })
	}
	stream.To(clicks, "archive", funcsink.New(func(_ context.Context, batch []click) error {
		<-time.After(time.Duration(len(batch)) * 20 * time.Millisecond)
		return nil
	}), stream.Parallelism(2))
}

type enrich struct {
	scenario string
	lastPage state.Value[string]
	// observeLength measures the path of a page.
	observeLength func(float64)
}

// Open sets a gauge to 0.5 in the first subtask and 1.5 in the second. The first also asks for a gauge
// without a name in the scenario many-stages, which is refused.
func (e *enrich) Open(r *stream.Runtime) error {
	r.Gauge("weight")(float64(r.Subtask()) + 0.5)
	e.observeLength = r.Histogram("path length", 5, 7)
	if e.scenario == "many-stages" && r.Subtask() == 0 {
		r.Gauge("")
	}
	return nil
}

// Process waits instead of computing where it is slow, so that a scenario does not depend on the
// speed of the machine.
func (e *enrich) Process(ctx *stream.Ctx[string, click], c click) error {
	switch e.scenario {
	case "slow-operator":
		<-time.After(50 * time.Millisecond)
	case "hot-key":
		if c.User == "crawler" {
			<-time.After(8 * time.Millisecond)
		}
	case "failing":
		return errors.New("no campaign for " + markup)
	case "busy":
		c.Query = fingerprint(c.User)
	}
	e.observeLength(float64(len(c.Page)))
	ctx.Emit(c)
	return e.lastPage.Set(c.Page)
}

// fingerprint is the function that the flame graph must show.
//
//go:noinline
func fingerprint(user string) string {
	sum := sha256.Sum256([]byte(user))
	for range 1500 {
		sum = sha256.Sum256(sum[:])
	}
	return string('a' + rune(sum[0]%26))
}
