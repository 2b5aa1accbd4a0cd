//go:build long

package patterns

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/ceptest"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/stream"
)

// goldenJob has all states of a Match when it reaches the gate: the match of the records 2 and 3 is
// held behind the partial match of record 1, and the records 4 and 5 wait for the watermark.
func goldenJob(gate *jobtest.Gate, out *collect.Sink[string]) func(*stream.Job) {
	p := aThenB.Where(func(e event, earlier pattern.Captures[event]) bool {
		return e.Value == earlier.First("a").Value
	}).Within(time.Minute).SkipToNext()
	record := func(id, kind, value int) jobtest.Item[event] {
		return jobtest.R(event{Key: 7, ID: id, Kind: kind, Value: value}, int64(id))
	}
	return func(job *stream.Job) {
		job.MaxParallelism(4)
		in := jobtest.Script(job, "in", record(1, 0, 10), record(2, 0, 20), record(3, 1, 20), jobtest.WM[event](3),
			record(5, 1, 10), record(4, 0, 30), jobtest.Hold[event](gate), record(6, 1, 30))
		stream.To(matched(in, p), "out", out)
	}
}

func goldenSnapshot(t *testing.T) string {
	return golden.Copy(t, "testdata/golden/v1", func() string {
		gate := jobtest.NewGate()
		return jobtest.StopAtGate(t, embedded.Options{}, gate, goldenJob(gate, collect.New[string]()))
	})
}

func TestGoldenSnapshotRestores(t *testing.T) {
	for _, o := range []embedded.Options{{StateBackend: embedded.Heap}, {StateBackend: embedded.LSM, LSMDir: t.TempDir()}} {
		o.RestorePath, o.Checkpoint.Dir = goldenSnapshot(t), t.TempDir()
		gate, out := jobtest.NewGate(), collect.New[string]()
		gate.Open()
		jobtest.Run(t, o, goldenJob(gate, out))
		equal(t, fmt.Sprint(o.StateBackend), out.Values(), "a1 b5", "a2 b3", "a4 b6")
	}
}

func TestGoldenSnapshotIsReadable(t *testing.T) {
	s, err := savepoint.Open(t.Context(), goldenSnapshot(t))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, name := range states {
		var entries []string
		for e, err := range s.Entries(t.Context(), "match", name) {
			if err != nil {
				t.Fatal(err)
			}
			entries = append(entries, fmt.Sprintf("%s: %v %v", name, e.MapKey, e.Value))
		}
		if len(entries) == 0 {
			t.Fatalf("the state %q is empty", name)
		}
		got = append(got, slices.Max(entries))
	}
	equal(t, "an entry of each state", got,
		"partial matches: <nil> [{First [{Time 1} {Index 0}]} {Last [{Time 1} {Index 0} {Number 0}]} {Waiting 2} {Count 1} {Step 0} {Adjacent false} {Ended false}]",
		"held matches: <nil> [{First [{Time 2} {Index 0}]} {Last [{Time 3} {Index 0} {Number 0}]}]",
		"captures: [{Time 3} {Index 0} {Number 0}] [{Previous [{Time 2} {Index 0} {Number 0}]} {Position 1} {Step 1} {References 1}]",
		"record uses: [{Time 3} {Index 0}] 1",
		"waiting records: [{Time 5} {Seq 0}] [{Key 7} {ID 5} {Kind 1} {Value 10}]", "matched until: <nil> 3",
		"captured records: [{Time 3} {Index 0}] [{Key 7} {ID 3} {Kind 1} {Value 20}]")
}

// burstJob has the states of version 2 when it reaches the gate, in the middle of a burst.
func burstJob(gate *jobtest.Gate, out *collect.Sink[string]) func(*stream.Job) {
	var items []jobtest.Item[event]
	for id := 1; id <= 70; id++ {
		if items = append(items, jobtest.R(event{Key: 7, ID: id}, int64(id))); id == 52 {
			items = append(items, jobtest.WM[event](52), jobtest.Hold[event](gate))
		}
	}
	items = append(items, jobtest.R(event{Key: 7, ID: 71, Kind: 1}, 71))
	return func(job *stream.Job) {
		job.MaxParallelism(4)
		stream.To(matched(jobtest.Script(job, "in", items...), guessed.Within(65*time.Millisecond).SkipPastLast()), "out", out)
	}
}

func TestGoldenSnapshotWithGroupsRestores(t *testing.T) {
	path := golden.Copy(t, "testdata/golden/v2", func() string {
		gate := jobtest.NewGate()
		return jobtest.StopAtGate(t, embedded.Options{}, gate, burstJob(gate, collect.New[string]()))
	})
	s, err := savepoint.Open(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range largeStates {
		entries := 0
		for _, err := range s.Entries(t.Context(), "match", name) {
			if entries++; err != nil {
				t.Fatal(err)
			}
		}
		if entries == 0 {
			t.Errorf("the state %q is empty", name)
		}
	}
	for _, o := range []embedded.Options{{StateBackend: embedded.Heap}, {StateBackend: embedded.LSM, LSMDir: t.TempDir()}} {
		o.RestorePath, o.Checkpoint.Dir = path, t.TempDir()
		gate, out := jobtest.NewGate(), collect.New[string]()
		gate.Open()
		jobtest.Run(t, o, burstJob(gate, out))
		equal(t, fmt.Sprint(o.StateBackend), out.Values(), run(7, 70)+" b71")
	}
}

// At the gate, the keys 0 to 2 have partial matches and waiting records of each pattern, and the key 7 has
// so many partial matches that they are stored in groups.
func TestGoldenPatternsResume(t *testing.T) {
	goldenjob.Resume(t, "testdata/golden/95935b5f", func(j *stream.Job, gate *jobtest.Gate) stream.Stream[string] {
		var items []jobtest.Item[event]
		for i := range 90 {
			id := i ^ 1 // Neighbors arrive in the wrong order.
			items = append(items, jobtest.R(event{Key: id % 3, ID: id, Kind: id * id / 11 % 3, Value: id % 2}, int64(id)),
				jobtest.R(event{Key: 7, ID: id, Kind: id / 89}, int64(id)))
			if i%10 == 5 {
				items = append(items, jobtest.WM[event](int64(i-2)))
			}
			if i == 58 {
				items = append(items, jobtest.Hold[event](gate))
			}
		}
		in := jobtest.Script(j, "in", items...)
		few := stream.Filter(in, func(e event) bool { return e.Key != 7 }, stream.Parallelism(1))
		many := stream.Filter(in, func(e event) bool { return e.Key == 7 }, stream.Parallelism(1))
		add := func(in stream.Stream[event], id string, p pattern.Pattern[event]) stream.Stream[string] {
			text := func(m match) string {
				steps := strings.Fields(ceptest.Text(m))
				if n := len(steps); n > 8 {
					steps = []string{steps[0], fmt.Sprintf("(%d more)", n-2), steps[n-1]}
				}
				return id + " " + strings.Join(steps, " ")
			}
			matches := stream.Match(stream.KeyBy(in, func(e event) int { return e.Key }), id, p,
				func(_ int, m match) string { return text(m) }, stream.TimedOutTo(timedOutTag))
			return stream.Union(matches, stream.Map(stream.SideOutput(matches, timedOutTag), func(m match) string { return text(m) + " timed out" }))
		}
		const within = 20 * time.Millisecond
		a := pattern.Begin("a", isA)
		return stream.Union(
			add(few, "next", a.Next("b", isB).Within(within)),
			add(few, "where", a.FollowedByAny("b", isB).Where(func(e event, earlier pattern.Captures[event]) bool {
				return e.Value == earlier.First("a").Value
			}).Within(within).SkipToNext()),
			add(few, "loop", a.FollowedBy("b", isB).OneOrMore().FollowedBy("c", isC).Within(within)),
			add(few, "absent", a.NotFollowedBy("c", isC).Within(within/2)),
			add(many, "burst", a.AtLeast(5).FollowedBy("b", isB).Within(85*time.Millisecond).SkipPastLast()))
	})
}
