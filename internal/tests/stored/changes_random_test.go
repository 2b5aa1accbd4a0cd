//go:build long

package stored

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

func randomSpan(r *rand.Rand) time.Duration { return time.Duration(1+r.IntN(60)) * ms }

func randomFields(r *rand.Rand) agg.Aggregator[event, []byte, stats] {
	all := []agg.Field[event, stats]{countField, sumField, bestField(1 + r.IntN(4))}
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return agg.Fields(all[:1+r.IntN(len(all))]...)
}

func randomJoin(join func(lower, upper time.Duration, opts ...stream.Option) jobVersion, opts ...stream.Option) func(*rand.Rand) jobVersion {
	return func(r *rand.Rand) jobVersion {
		lower := randomSpan(r) - 40*ms
		return join(lower, lower+randomSpan(r), opts...)
	}
}

// Each family returns random versions of a job, which can all restore each other's snapshots.
var families = map[string]func(*rand.Rand) jobVersion{
	"tumbling":   func(r *rand.Rand) jobVersion { return windowed(tumbling, randomFields(r)) },
	"sliding":    func(r *rand.Rand) jobVersion { return windowed(window.Sliding(60*ms, 20*ms), randomFields(r)) },
	"cumulative": func(r *rand.Rand) jobVersion { return windowed(window.Cumulative(60*ms, 20*ms), randomFields(r)) },
	"trigger": func(r *rand.Rand) jobVersion {
		return windowed(tumbling, randomFields(r), stream.Trigger(window.EarlyProcessingTime(randomSpan(r))))
	},
	"ranked records": func(r *rand.Rand) jobVersion {
		return []jobVersion{ranked[sale], ranked[withTip], ranked[withHours]}[r.IntN(3)]
	},
	"inner join":    randomJoin(innerJoin),
	"full join":     randomJoin(fullJoin),
	"first time":    randomJoin(fullJoin, stream.KeepFirstTime()),
	"temporal join": func(r *rand.Rand) jobVersion { return temporalJoin(randomSpan(r)) },
	"pattern":       func(r *rand.Rand) jobVersion { return matching(aThenB.Within(randomSpan(r))) },
	"absence": func(r *rand.Rand) jobVersion {
		return matching(aThenB.NotFollowedBy("c", isA).Within(randomSpan(r) + 10*ms))
	},
}

var seeds = flag.Uint64("seeds", 1, "the factor for the number of seeds of TestRandomChanges")

func TestRandomChanges(t *testing.T) {
	for name, version := range families {
		for backend, n := range map[stream.StateBackend]uint64{stream.Heap: 8 * *seeds, stream.LSM: *seeds} {
			for seed := range n {
				t.Run(fmt.Sprint(name, "/", backend, "/", seed), func(t *testing.T) {
					t.Parallel()
					changeRandomly(t, rand.New(rand.NewPCG(seed, uint64(len(name)))), version, backend)
				})
			}
		}
	}
}

// feed pushes the rounds from first to last-1. A round has records up to 40 ms after its watermark.
func (r *versionRun) feed(rounds [][]event, first, last int) {
	for i := first; i < last; i++ {
		r.Push(rounds[i]...)
		r.Watermark(time.UnixMilli(int64(10 * i)))
	}
}

// changeRandomly replaces a job several times. From the reported event time on, each version must emit
// what it would have emitted if it had run from the beginning.
func changeRandomly(t *testing.T, r *rand.Rand, version func(*rand.Rand) jobVersion, backend stream.StateBackend) {
	rounds := make([][]event, 100)
	for i := range rounds {
		for range 1 + r.IntN(4) {
			rounds[i] = append(rounds[i], event{r.IntN(3), "ab"[r.IntN(2)], int64(10*i + 1 + r.IntN(40))})
		}
	}
	var restore []streamtest.Option
	complete, compared := int64(math.MinInt64), 0
	for first := 0; first < len(rounds); {
		j, last := version(r), min(first+1+r.IntN(40), len(rounds))
		changed := startVersion(t, j, append(restore, streamtest.Backend(backend), streamtest.Parallelism(1+r.IntN(2)))...)
		middle := first + r.IntN(last-first)
		changed.feed(rounds, first, middle)
		changed.Rescale(1 + r.IntN(2))
		changed.feed(rounds, middle, last)
		complete = max(complete, reportedTime(t, changed.log.String()))

		fresh := startVersion(t, j)
		fresh.feed(rounds, 0, first)
		fresh.Take()
		fresh.feed(rounds, first, last)
		got, want := changed.takeFrom(complete), fresh.takeFrom(complete)
		if !slices.Equal(got, want) {
			t.Fatalf("rounds %d to %d, from the event time %d:\ngot  %v\nwant %v\n%s", first, last, complete, got, want, &changed.log)
		}
		if first > 0 {
			compared += len(want)
		}
		restore, first = []streamtest.Option{streamtest.From(changed.Snapshot())}, last
		changed.Close()
	}
	if compared == 0 {
		t.Error("no result follows a reported time")
	}
}

var completeFrom = regexp.MustCompile(`level=WARN .*operator \\"op\\".*results are complete from the event time (\S+Z)"`)

// reportedTime returns the time in the first warning about incomplete results, or math.MinInt64.
func reportedTime(t *testing.T, log string) int64 {
	m := completeFrom.FindStringSubmatch(log)
	if m == nil {
		return math.MinInt64
	}
	at, err := time.Parse(time.RFC3339Nano, m[1])
	if err != nil {
		t.Fatal(err)
	}
	return at.UnixMilli()
}
