package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// slowFlags are the defaults of -slow. A step stands for 2 s at 440 records per second. The backlog ends with step 3,
// and its records expire in step 5.
const slowFlags = "-shapes slow -p 3 -memory 16mb -keys 3000 -per 880 -size 16 -peak 2 -life 2 -ages 106 -over 100"

// The shape slow has this many operators that count the records of each key, and that keep each record for -life steps.
const counters, keepers = 8, 4

// slow adds the operators of the shape slow side by side.
func (m *machine) slow(in records, id string) records {
	distinct := stream.Map(in, withOwnKey, stream.Parallelism(1))
	for n := range keepers {
		discard(m.keepUntilTimer(distinct, fmt.Sprint(id, "-keep", n)), fmt.Sprint(id, "-keep", n))
	}
	for n := range counters {
		counts := stream.Process(byKey(in), fmt.Sprint(id, "-count", n), newCounter)
		discard(stream.Map(counts, m.sum.Add), fmt.Sprint(id, "-count", n))
	}
	return in
}

func withOwnKey(r Record) Record {
	r.Key = strconv.FormatInt(r.Index, 10)
	return r
}

// counter emits the number of records that a key has had.
type counter struct{ count state.Value[int64] }

func newCounter(r *state.Registry) *counter { return &counter{count: state.ValueIn[int64](r, "count")} }

func (c *counter) Process(ctx *stream.Ctx[string, int64], _ Record) error {
	n, err := c.count.Get()
	if err != nil {
		return err
	}
	ctx.Emit(n + 1)
	return c.count.Set(n + 1)
}

// measureSlow runs the job to its last age, and prints one line about the last -over steps.
func (m *machine) measureSlow(ctx context.Context, out io.Writer) error {
	end := m.ages[len(m.ages)-1]
	begin := end - m.over
	if err := m.runSteps(ctx, 0, begin); err != nil {
		return err
	}
	from := m.used()
	if err := m.runSteps(ctx, begin, end); err != nil {
		return err
	}
	u := m.used().since(from, 1)
	perRecord := u.cpu * float64(time.Second) / float64(m.firstOf(end)-m.firstOf(begin))
	stateMB, _ := m.metric(memoryMetric)
	files, _ := stored(m.inBucket("checkpoints"))
	_, err := fmt.Fprintf(out, "slow finished sum=%d cpu=%.0fns rss=%dMB written=%.0fMB state=%.0fMB puts=%.0f files=%d\n",
		m.sum.Load(), perRecord, process.PeakMemory()>>20, u.up/1e6, stateMB, u.puts, files)
	return err
}
