package coord

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/jobcontext"
)

func TestCommitPace(t *testing.T) {
	// Each call has committed some checkpoints and returned at a time. The first began at 0.
	type call struct {
		checkpoints int
		at          int64
	}
	for name, c := range map[string]struct {
		calls []call
		want  int64
	}{
		"no commit has returned":     {nil, 0},
		"slow":                       {[]call{{1, 3000}}, 3000},
		"several at once":            {[]call{{1, 3000}, {3, 12_000}}, 3000},
		"fast again":                 {[]call{{1, 10_000}, {10, 10_100}}, 10},
		"near the timeout":           {[]call{{1, 200_000}}, 0},
		"a small one between those":  {[]call{{1, 200_000}, {1, 230_000}}, 0},
		"slow, long after an outage": {[]call{{1, 200_000}, {200, 800_000}}, 3000},
	} {
		var p commitPace
		for _, call := range c.calls {
			p.committed(call.checkpoints, call.at, 600_000)
		}
		if got := p.end(1) - p.end(0); got != c.want {
			t.Errorf("%s: a commit is expected to take %d ms, want %d", name, got, c.want)
		}
	}
}

// slowCommitter takes 6 s for each call or, if it is serial, for the two committables of each checkpoint.
type slowCommitter struct {
	stage.Committer
	serial bool
}

func (s slowCommitter) Commit(ctx context.Context, committables [][]byte) error {
	took := 6 * time.Second
	if !s.serial {
		jobcontext.From(ctx).DeclareSharedCommit()
		took *= time.Duration(len(committables) / 2)
	}
	time.Sleep(took)
	return nil
}

func TestWhichCommitsSetAPace(t *testing.T) {
	for name, c := range map[string]struct {
		serial bool
		mode   string
		// want is the number of checkpoints in the 5 s after the first commit has returned.
		want int
	}{
		"shared commits": {false, PaceAuto, 5},
		"serial commits": {true, PaceAuto, 0},
		"turned off":     {true, PaceNever, 5},
	} {
		synctest.Test(t, func(t *testing.T) {
			j := prepare(t, newStore(), checkpoint.Options{Interval: time.Second})
			j.c.cfg.CommitPace = c.mode
			j.c.cfg.Committers["rows"] = slowCommitter{j.sink, c.serial}
			j.run()
			defer j.crash()
			completedIn := func(d time.Duration, begin func()) int {
				before := j.c.Status().Completed
				begin()
				time.Sleep(d)
				synctest.Wait()
				return int(j.c.Status().Completed - before)
			}
			completedIn(7*time.Second, func() {})
			if got := completedIn(5*time.Second, func() {}); got != c.want {
				t.Errorf("%s: %d checkpoints, want %d", name, got, c.want)
			}
			// Over three commits are outstanding, so a pace applies to Send too.
			if got, want := completedIn(0, j.c.WantCheckpoint), min(c.want, 1); got != want {
				t.Errorf("%s: Send has caused %d checkpoints at once, want %d", name, got, want)
			}
		})
	}
}

func TestCommitCost(t *testing.T) {
	// Each call has a number of checkpoints and a duration.
	for name, c := range map[string]struct {
		calls  [][2]int64
		addsUp bool
	}{
		"only single checkpoints":  {[][2]int64{{1, 2000}, {1, 9000}}, false},
		"nothing to compare with":  {[][2]int64{{4, 8000}}, false},
		"shared, with some jitter": {[][2]int64{{1, 2000}, {3, 3500}}, false},
		"serial":                   {[][2]int64{{1, 2000}, {3, 5500}}, true},
		"serial, then single":      {[][2]int64{{1, 2000}, {3, 6000}, {1, 2000}}, true},
		"serial, never single":     {[][2]int64{{2, 4000}, {4, 8000}}, true},
		"shared after an outage":   {[][2]int64{{1, 2000}, {3, 60_000}, {5, 2000}}, false},
	} {
		var cost commitCost
		for _, call := range c.calls {
			cost.observe(call[0], call[1])
		}
		if cost.addsUp != c.addsUp {
			t.Errorf("%s: the commits add up: %t, want %t", name, cost.addsUp, c.addsUp)
		}
	}
}
