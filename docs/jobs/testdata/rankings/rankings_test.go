package rankings

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
)

func TestRecentPages(t *testing.T) {
	minute := func(n int64) time.Time { return time.Unix(60*n, 0) }
	clicks := []Click{{"old", minute(0)}, {"home", minute(4)}, {"home", minute(4)}, {"cart", minute(5)}}
	got := streamtest.Run(t, func(j *stream.Job) stream.Stream[[]PageCount] {
		inOrder := watermark.Monotonous(func(c Click) time.Time { return c.At })
		return recentPages(stream.FromSlice(j, "clicks", clicks, inOrder))
	})
	want := slices.Concat(
		slices.Repeat([][]PageCount{{{"old", 1}}}, 4),
		[][]PageCount{{{"home", 2}, {"old", 1}}},
		slices.Repeat([][]PageCount{{{"home", 2}, {"cart", 1}}}, 4),
		[][]PageCount{{{"cart", 1}}})
	if !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLeaderboards(t *testing.T) {
	scores := []Score{
		{"north", "ann", 10}, {"north", "ann", 10}, {"north", "ann", 10},
		{"north", "bob", 15}, {"north", "cyd", 5}, {"north", "dan", 1}, {"south", "eve", 2},
	}
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[table.Change[string, []Score]] {
		return table.Changes(leaderboards(stream.FromSlice(j, "scores", scores)), "changes")
	})
	boards := map[string][]Score{}
	for _, c := range job.Wait() {
		boards[c.Key] = *c.New
	}
	const want = "map[north:[{north ann 30} {north bob 15} {north cyd 5}] south:[{south eve 2}]]"
	if got := fmt.Sprint(boards); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
