//go:build long

package patterns

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/golden"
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
