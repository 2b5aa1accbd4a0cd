//go:build long

package join_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/stream"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// goldenJob fills every state of the joins before the gate.
func goldenJob(out *collect.Sink[string], gate *jobtest.Gate) func(*stream.Job) {
	return func(j *stream.Job) {
		item := func(v rec) jobtest.Item[rec] { return jobtest.R(v, v.At) }
		in := jobtest.Script(j, "in", item(r("v", 11)), item(r("del", 13)), item(r("a", 12)), item(r("a", 20)), item(r("b", 20)),
			item(rec{2, "v1", 1}), jobtest.Hold[rec](gate), item(r("v", 20)), item(rec{2, "a2", 2}))
		first, second := stream.Filter(in, func(v rec) bool { return v.Name < "c" }), stream.Filter(in, func(v rec) bool { return v.Name > "c" })
		values := stream.Filter(second, func(v rec) bool { return v.At != 11 })
		c, deletions := connect(first, second), stream.DeleteWhen(rec.deleted)
		stream.To(stream.Union(
			stream.LeftIntervalJoin(c, "interval", -ms, 0, left),
			stream.TemporalJoin(c, "temporal", time.Hour, inner, deletions),
			stream.LatestJoin(connect(first, values), "latest", stream.KeepForever, inner, deletions)), "out", out)
	}
}

func stopAtTheGate(t *testing.T) string {
	gate := jobtest.NewGate()
	return jobtest.StopAtGate(t, local.Options{Parallelism: 1, MaxParallelism: 2}, gate, goldenJob(collect.New[string](), gate))
}

func TestGoldenSnapshot(t *testing.T) {
	fresh := stopAtTheGate(t)
	copied := golden.Copy(t, "testdata/golden/joins1", func() string { return fresh })
	expectEntries(t, fresh)
	expectEntries(t, copied)

	out, gate := collect.New[string](), jobtest.NewGate()
	gate.Open()
	jobtest.Run(t, local.Options{Parallelism: 2, RestorePath: copied}, goldenJob(out, gate))
	want := []string{
		"a20+v20", "b20+v20", "a2+v1", // interval
		"a12+v11", "a20+v20", "b20+v20", "a2+v1", // temporal
		"a12+v20", "a20+v20", "b20+v20", "a2+v1", // latest
	}
	slices.Sort(want)
	if got := slices.Sorted(slices.Values(out.Values())); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// expectEntries checks what weir inspect shows.
func expectEntries(t *testing.T, path string) {
	report, err := savepoint.Verify(t.Context(), path, nil)
	check(t, err)
	if len(report.Damage) > 0 {
		t.Errorf("the snapshot is corrupt: %q", report.Damage)
	}
	s, err := savepoint.Open(t.Context(), path)
	check(t, err)
	for _, c := range []struct{ operator, state, key, last string }{
		{"interval", "first", "1", "[{Time 20} {Seq 1} {Matched false}] [{Key 1} {Name b20} {At 20}]"},
		{"interval", "second", "1", "[{Time 13} {Seq 0}] [{Key 1} {Name del13} {At 13}]"},
		{"temporal", "records", "1", "[{Time 20} {Seq 1}] [{Key 1} {Name b20} {At 20}]"},
		{"temporal", "versions", "1", "[{Time 13} {Seq 0} {Deleted true}] [{Key 1} {Name del13} {At 13}]"},
		{"latest", "waiting", "1", "{EventTime 20}] [{Key 1} {Name b20} {At 20}]"},
		{"latest", "latest", "2", "[{Key 2} {Name v1} {At 1}]"},
	} {
		last := ""
		for e, err := range s.EntriesOf(t.Context(), c.operator, c.state, c.key) {
			check(t, err)
			last = fmt.Sprint(e.MapKey, e.Value)
		}
		if !strings.HasSuffix(last, c.last) {
			t.Errorf("the last entry of %s/%s is %s, want %s", c.operator, c.state, last, c.last)
		}
	}
}
