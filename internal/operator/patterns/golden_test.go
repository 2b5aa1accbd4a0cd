//go:build long

package patterns_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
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
		stream.To(patterntest.Matched(in, p), "out", out)
	}
}

func goldenSnapshot(t *testing.T) string {
	return golden.Copy(t, "testdata/golden/v1", func() string {
		gate := jobtest.NewGate()
		return jobtest.StopAtGate(t, local.Options{}, gate, goldenJob(gate, collect.New[string]()))
	})
}

func TestGoldenSnapshotRestores(t *testing.T) {
	for _, o := range []local.Options{{StateBackend: local.Heap}, {StateBackend: local.LSM, LSMDir: t.TempDir()}} {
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
	for _, name := range patterntest.States {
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
		items = append(items, jobtest.R(event{Key: 7, ID: id}, int64(id)))
		if id == 52 {
			items = append(items, jobtest.WM[event](52), jobtest.Hold[event](gate))
		}
	}
	items = append(items, jobtest.R(event{Key: 7, ID: 71, Kind: 1}, 71))
	return func(job *stream.Job) {
		job.MaxParallelism(4)
		stream.To(patterntest.Matched(jobtest.Script(job, "in", items...), guessed.Within(65*time.Millisecond).SkipPastLast()), "out", out)
	}
}

func TestGoldenSnapshotWithGroupsRestores(t *testing.T) {
	path := golden.Copy(t, "testdata/golden/v2", func() string {
		gate := jobtest.NewGate()
		return jobtest.StopAtGate(t, local.Options{}, gate, burstJob(gate, collect.New[string]()))
	})
	s, err := savepoint.Open(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range patterntest.LargeStates {
		entries := 0
		for _, err := range s.Entries(t.Context(), "match", name) {
			entries++
			if err != nil {
				t.Fatal(err)
			}
		}
		if entries == 0 {
			t.Errorf("the state %q is empty", name)
		}
	}
	for _, o := range []local.Options{{StateBackend: local.Heap}, {StateBackend: local.LSM, LSMDir: t.TempDir()}} {
		o.RestorePath, o.Checkpoint.Dir = path, t.TempDir()
		gate, out := jobtest.NewGate(), collect.New[string]()
		gate.Open()
		jobtest.Run(t, o, burstJob(gate, out))
		equal(t, fmt.Sprint(o.StateBackend), out.Values(), run(7, 70)+" b71")
	}
}
