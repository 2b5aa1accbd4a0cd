//go:build long

package randomjobs

import (
	"flag"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
)

var (
	seeds        = flag.Uint64("seeds", 20, "the number of random jobs in one process")
	clusterSeeds = flag.Uint64("cluster-seeds", 1, "the number of random jobs on the stand-in for Flink")
	firstSeed    = flag.Uint64("first-seed", 0, "the seed of the first job")
	showLog      = flag.Bool("log", false, "show the plan, the log and the watermarks of each job")
)

func logger(t *testing.T) *slog.Logger {
	if *showLog {
		return slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	return slog.New(slog.DiscardHandler)
}

func forPlans(t *testing.T, n uint64, test func(*testing.T, *plan)) {
	for seed := *firstSeed; seed < *firstSeed+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { test(t, newPlan(seed)) })
	}
}

func liveEmbedded(t *testing.T, p *plan) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(p, virtualTimeout)
		live(t, j, &embeddedHost{t: t, job: j, lsmDir: t.TempDir()})
	})
}

func TestRandomJobs(t *testing.T) { forPlans(t, *seeds, liveEmbedded) }

// The splits of a bounded source end at the start of a scheduled run, some time before the source does. If the source were
// idle in between, the folder would overtake the results that its end releases.
func TestBoundedSourceIsNotIdleBeforeItsEnd(t *testing.T) {
	p := newPlan(819)
	if s := p.sources[1]; !s.bounded || !s.has("Idle") || !p.steps[0].scheduled {
		t.Fatalf("the seed has another plan; choose one with this shape: %v", p)
	}
	liveEmbedded(t, p)
}

func TestRandomJobsOnACluster(t *testing.T) {
	forPlans(t, *clusterSeeds, func(t *testing.T, p *plan) {
		t.Parallel()
		j := newJob(p, realTimeout)
		live(t, j, &clusterHost{t: t, job: j, dir: t.TempDir()})
	})
}
