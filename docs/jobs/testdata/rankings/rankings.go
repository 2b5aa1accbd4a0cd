// Package rankings has the rankings of the page Aggregates.
package rankings

import (
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

type Click struct {
	Page string
	At   time.Time
}

func (c Click) PageName() string { return c.Page }

type PageCount struct {
	Page   string
	Clicks int64
}

// recentPages emits, every minute, the ten pages with the most clicks in the last five minutes.
func recentPages(clicks stream.Stream[Click]) stream.Stream[[]PageCount] {
	recent, slide := window.Sliding(5*time.Minute, time.Minute), window.Tumbling(time.Minute)
	counts := stream.Aggregate(stream.KeyBy(clicks, Click.PageName), "count", recent, agg.Count[Click](),
		func(page string, _ window.Span, n int64) PageCount { return PageCount{page, n} })
	top := stream.AggregateAll(counts, "top", slide, agg.Top(10, func(c PageCount) int64 { return c.Clicks }),
		func(_ window.Span, top []PageCount) []PageCount { return top })
	return top
}

type Score struct {
	League, Player string
	Points         int64
}

func (s Score) PlayerName() string { return s.Player }
func (s Score) LeagueName() string { return s.League }

// leaderboards returns the three players of each league who have the most points so far.
func leaderboards(scores stream.Stream[Score]) table.Table[string, []Score] {
	totals := stream.Reduce(stream.KeyBy(scores, Score.PlayerName), "totals",
		func(total, s Score) Score { return Score{s.League, s.Player, total.Points + s.Points} })
	latest := table.Latest(stream.KeyBy(totals, Score.PlayerName), "latest")
	top := table.GroupBy(latest, "top", Score.LeagueName, agg.Top(3, func(s Score) int64 { return s.Points }))
	return top
}
