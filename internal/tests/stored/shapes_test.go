//go:build long && !race

// With the race detector, Pebble checks its invariants at each read, which makes this job slow.

package stored

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/tests/upgrade/shapes"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// At the gate, each state holds three records of each type: one with nil, one with empty and one with filled slices
// and maps. They must come out as they do when d5441e0d restores them, so a value that it has lost stays lost.
func TestGoldenShapes(t *testing.T) {
	goldenjob.ResumeLikeWriter(t, "testdata/shapes-d5441e0d", storedShapes)
}

// These savepoints have the exact forms, although no member records that.
func TestGoldenExactShapes(t *testing.T) {
	goldenjob.ResumeLikeWriter(t, "testdata/shapes-a4740e91", storedShapes)
}

func TestGoldenShapesWithARecordedForm(t *testing.T) {
	goldenjob.ResumeLikeWriter(t, "testdata/shapes-cb3a4c40", storedShapes)
}

func TestGoldenShapesWithTheInputTime(t *testing.T) {
	goldenjob.ResumeLikeWriter(t, "testdata/shapes-07f85547", storedShapes)
}

func TestGoldenShapesOfTheEighthRelease(t *testing.T) {
	goldenjob.ResumeLikeWriter(t, "testdata/shapes-19700012", storedShapes)
}

func TestGoldenShapesOfTheNinthRelease(t *testing.T) {
	goldenjob.ResumeLikeWriter(t, "testdata/shapes-0e1bc81a", storedShapes)
}

func TestGoldenShapesOfTheTenthRelease(t *testing.T) {
	goldenjob.ResumeLikeWriter(t, "testdata/shapes-a94e94c4", storedShapes)
}

func storedShapes(j *stream.Job, gate *jobtest.Gate) stream.Stream[string] {
	const keys = 3
	var script []jobtest.Item[int64]
	for n := range int64(2 * keys) {
		if n == keys {
			script = append(script, jobtest.WM[int64](1), jobtest.Hold[int64](gate))
		}
		script = append(script, jobtest.R(n, n))
	}
	in := shapes.Input{
		Numbers: jobtest.Script(j, "in", script...),
		Keys:    keys,
		Pending: func(int64) bool { return !gate.IsOpen() },
		Describe: func(r shapes.Record) string {
			if r.Number() >= keys {
				return "new"
			}
			return r.Kept() + " " + r.Fragile()
		},
	}
	windows := window.Tumbling(time.Second)
	distinct := stream.AggregateAll(in.Numbers, "distinct", windows, agg.DistinctExact(func(n int64) string { return fmt.Sprint(n / 2) }),
		func(_ window.Span, count int64) string { return fmt.Sprint("distinct ", count) })
	return stream.Union(shapes.All(in), distinct,
		collected(in, "plain", windows, shapes.NewPlain), collected(in, "nested", windows, shapes.NewNested),
		collected(in, "hidden", windows, shapes.NewHidden), collected(in, "dynamic", windows, shapes.NewDynamic))
}

// collected keeps records in agg.Collect, which the releases before d5441e0d lack.
func collected[T shapes.Record](in shapes.Input, name string, windows window.Assigner, newRecord func(int64) T) stream.Stream[string] {
	records := shapes.Keyed(in, stream.Map(in.Numbers, newRecord, stream.Parallelism(1)))
	return stream.Aggregate(records, name+"-collect", windows, agg.Collect(func(r T) T { return r }),
		func(_ int64, _ window.Span, all []T) string { return shapes.Line(in, name+" collect", all...) })
}

func TestRestoreNamesEachStateThatLeavesJSON(t *testing.T) {
	for _, backend := range []string{"heap", "lsm"} {
		gate := jobtest.NewGate()
		gate.Open()
		var log strings.Builder
		opts := []runner.Option{runner.WithRestore(golden.Copy(t, "testdata/shapes-d5441e0d/"+backend, nil)), warningsTo(&log)}
		build := func(j *stream.Job) { stream.To(storedShapes(j, gate), "out", collect.New[string]()) }
		expect.NoError(t, runner.Run(t.Context(), "test", build, inDirectory(t.TempDir(), opts)...))
		wantParts(t, log.String(), "an aggregator such as agg.Collect takes no codec")
		for _, id := range []string{"keyed", "unkeyed", "window", "join", "pattern", "async", "top", "top-n", "collect", "table"} {
			note := regexp.MustCompile(`hidden-` + id + `\\": state .*stored as JSON, which .*drops the hidden field Hidden.Tenant`)
			if named := note.MatchString(log.String()); named != (id != "table") {
				t.Errorf("%s: the log names the operator %s: %t\n%s", backend, id, named, &log)
			}
		}
	}
}
