package observe

import (
	"errors"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/stall"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/snapshot"
)

func (f *fixture) checkpoint(id int64, err error) {
	f.SnapshotEnded(coord.Notice{ID: id, Kind: snapshot.Checkpoint, Triggered: f.clock.UnixMilli(), Err: err})
}

func TestHealthyJob(t *testing.T) {
	f := newFixture(t)
	f.wantHealth("starting", "Starting: the job has just begun to run")
	f.run(6, steady)
	f.wantHealth("healthy", "Healthy: 84,000 records/s, 2 s behind, no checkpoint yet")
	f.checkpoint(1, nil)
	f.run(4, steady)
	f.wantHealth("healthy", "Healthy: 84,000 records/s, 2 s behind, last checkpoint 4 s ago")
	f.run(10, second{})
	f.wantHealth("healthy", "Healthy: no input, last checkpoint 14 s ago")
}

func TestThroughput(t *testing.T) {
	const limit = "the stage of `p99`, `rows` is busy 98 % on subtask 3"
	even, skewed := [subtasks]int64{100, 100, 100, 100}, [subtasks]int64{10, 10, 10, 270}
	busy := [subtasks]float64{0.1, 0.1, 0.1, 0.98}
	for _, tc := range []struct {
		before, then  second
		rule, summary string
	}{
		{then: second{records: even, busy: busy, pending: 500}, rule: "bottleneck", summary: "Falling behind: " + limit},
		{then: second{records: even, busy: busy}, rule: "bottleneck", summary: "At its limit: " + limit},
		{then: second{records: skewed, busy: busy, pending: 500}, rule: "hot-key", summary: "Falling behind: " + limit + ", which gets 90 % of the records"},
		{then: second{records: even, pending: 500}, rule: "falling-behind", summary: "Falling behind: 10,000 records are pending, although no operator is busy"},
		{
			before: second{pending: 50_000}, then: second{records: even, busy: busy, pending: -400},
			rule: "catching-up", summary: "Catching up: 42,000 records to read at 400 records/s, about 1 min 45 s left",
		},
		{then: second{records: even, pending: 20}, rule: "healthy", summary: "Healthy: 400 records/s, 0 s behind, no checkpoint yet"},
	} {
		f := newFixture(t)
		f.run(1, tc.before)
		f.run(20, tc.then)
		f.wantHealth(tc.rule, tc.summary)
		if r := f.Report(); r.Stages[0].Bottleneck || r.Stages[1].Bottleneck != (tc.then.busy == busy) {
			t.Errorf("%s: wrong bottleneck: %+v", tc.rule, r.Stages)
		}
	}
}

func TestGrowingLagOfEventTimeIsFallingBehind(t *testing.T) {
	f := newFixture(t)
	for i := range 10 {
		f.run(1, second{records: [subtasks]int64{5, 5, 5, 5}, busy: [subtasks]float64{1}, lag: time.Duration(i) * time.Second / 2})
	}
	f.wantHealth("bottleneck", "Falling behind: the stage of `p99`, `rows` is busy 100 % on subtask 0")
}

// The records of a bulk load have similar timestamps, so the watermark lag grows while the job reads them.
func TestShrinkingBacklogIsCatchingUpWhateverItsTimestamps(t *testing.T) {
	f := newFixture(t)
	f.run(1, second{pending: 50_000})
	for i := range 20 {
		f.run(1, second{records: [subtasks]int64{5, 5, 5, 5}, busy: [subtasks]float64{1}, pending: -20, lag: time.Duration(i) * time.Second / 2})
	}
	f.wantHealth("catching-up", "Catching up: 49,600 records to read at 20 records/s, about 41 min 20 s left")
}

func TestBacklogOfAJobThatHasJustStartedIsNoWarning(t *testing.T) {
	f := newFixture(t)
	f.run(5, second{pending: 1000})
	f.wantHealth("starting", "Starting: 5,000 records are pending")
}

func TestCausesPrecedeTheirEffects(t *testing.T) {
	f := newFixture(t)
	f.job.CheckpointInterval = 10 * time.Second
	late := steady
	late.late = 2000
	f.run(6, late)
	f.wantHealth("late-records", "Dropping records: 2,000 records/s arrive too late in `p99`")
	f.job.Pending = []coord.Notice{{ID: 7, Kind: snapshot.Checkpoint, Triggered: f.clock.UnixMilli(), Stages: map[string]coord.StageProgress{"clicks": {Acked: subtasks}}}}
	f.run(31, late)
	f.wantHealth("slow-snapshot", "Slow snapshot: checkpoint 7 has run for 31 s and is waiting for `p99`")
	f.job.Stalls = []stall.Stall{{Operator: "p99", Source: "clicks", Split: "a.log"}}
	f.wantHealth("event-time-held", "No output: event time is held by split `a.log` of `clicks`")
	f.job.Stalls[0].Split = "clicks-2"
	f.wantHealth("event-time-held", "No output: event time is held by partition 2 of `clicks`")
	f.job.Stalls[0].Split, f.job.Stalls[0].Folder = "", "/data/in"
	f.wantHealth("event-time-held", "No output: event time is held by folder `/data/in` of `clicks`")
	f.checkpoint(7, errors.New("timeout"))
	f.checkpoint(8, errors.New("timeout"))
	f.wantHealth("checkpoints-failing", "Checkpoints are failing: the last 2 have failed")
	f.job.Retries = []health.Problem{{Operator: "clicks", Operation: "reading from Kafka", Address: "b:9092", Since: f.clock.Add(-12 * time.Second)}}
	f.wantHealth("retrying", "Blocked: reading from Kafka at b:9092 in `clicks` has been failing for 12 s")
	if others := f.Report().Findings; len(others) != 4 {
		t.Errorf("the other findings are %+v, want four", others)
	}
}

func TestFailures(t *testing.T) {
	f := newFixture(t)
	fail := func() {
		f.checkpoint(f.job.Attempt, errors.New("aborted"))
		f.AttemptEnded(f.job.Attempt, errors.New("bad `x`\nstack"))
		f.job.Phase = Restarting
		f.job.Failure = "bad `x`\nstack"
		f.job.Metrics = nil
		f.wantHealth("restarting", "Restarting after a failure: bad 'x'")
		f.clock = f.clock.Add(time.Second)
		f.beginAttempt()
		f.run(6, steady)
	}
	f.run(6, steady)
	fail()
	f.wantHealth("healthy", "Healthy: 84,000 records/s, 2 s behind, no checkpoint yet")
	if others := f.Report().Findings; len(others) != 1 || others[0].Rule != "restarted" {
		t.Errorf("the other findings are %+v, want the restart", others)
	}
	fail()
	fail()
	f.wantHealth("unstable", "Unstable: 3 failures in the last 5 minutes")
	f.run(60, steady)
	f.wantHealth("healthy", "Healthy: 84,000 records/s, 2 s behind, no checkpoint yet")
	if a := f.Attempts().Attempts; len(a) != 4 || a[0].State != "running" || a[1].State != "failed" || a[1].Failures[0].Message != "bad `x`\nstack" {
		t.Errorf("attempts: %+v", a)
	}
}

func TestStuckJobsAreNotHealthy(t *testing.T) {
	f := newFixture(t)
	opening := f.job.Utilization[stage.TaskID{Stage: "p99"}]
	opening.Idle, opening.Operator = 0, 1
	f.run(10, second{})
	f.wantHealth("opening", "Starting: `rows` has been opening for 10 s")
	f.job.Restore = &health.Restore{Step: health.LoadingState, Done: 1.2e9, Total: 4.8e9, Left: 9 * time.Second}
	f.wantHealth("opening", "Starting: loading the state, 1.2 GB of 4.8 GB, about 9 s left")
	f.job.Restore.Idle = 20 * time.Second
	f.wantHealth("opening", "Starting: loading the state, 1.2 GB of 4.8 GB, no progress for 20 s")
	f.job.Restore = nil
	f.run(10, steady)
	f.RegionFailed(errors.New("disk full"))
	f.wantHealth("region-restarting", "Restarting a part of the job after a failure: disk full")
	f.RegionRestarted()
	f.checkpoint(1, nil)
	f.run(179, steady)
	f.wantHealth("healthy", "Healthy: 84,000 records/s, 2 s behind, last checkpoint 2 min 59 s ago")
	f.run(1, steady)
	f.wantHealth("checkpoint-overdue", "No checkpoint has begun for 3 min 0 s")
}

func TestBoundedJobAtFullSpeedIsNoWarningAndHidesNone(t *testing.T) {
	f := newFixture(t)
	f.job.Bounded = true
	flatOut := second{records: [subtasks]int64{100, 100, 100, 100}, busy: [subtasks]float64{1}}
	f.run(10, flatOut)
	f.wantHealth("bottleneck", "At full speed, 400 records/s: the stage of `p99`, `rows` is busy 100 % on subtask 0")
	flatOut.late = 200
	f.run(10, flatOut)
	f.wantHealth("late-records", "Dropping records: 200 records/s arrive too late in `p99`")
}

func TestCommitLag(t *testing.T) {
	f := newFixture(t)
	f.job.CommitLags = map[string]time.Duration{"rows": 59 * time.Second}
	f.run(6, steady)
	f.wantHealth("healthy", "Healthy: 84,000 records/s, 2 s behind, no checkpoint yet, commits 59 s behind")
	f.job.CommitLags["rows"] = time.Minute
	f.run(1, steady)
	f.wantHealth("commit-lag", "Output is delayed: the commits of `rows` are 1 min 0 s behind")
}

func TestLoadShowsItsProgress(t *testing.T) {
	f := newFixture(t)
	source := f.state().Plan.Stages[0].ID
	m := f.state().Metrics[source][0]
	m.RecordsOut.Store(1200)
	m.SetGauge(stage.GaugeID{Name: stage.LoadingGauge}, 1)
	m.SetGauge(stage.GaugeID{Name: stage.LoadPendingGauge}, 800)
	f.run(1, second{})
	f.wantHealth("loading", "Loading: `"+source+"` has read 1,200 records, and about 800 remain")
}

func TestRetainedWALIsAWarning(t *testing.T) {
	f := newFixture(t)
	source := f.state().Plan.Stages[0].ID
	m := f.state().Metrics[source][0]
	m.SetGauge(stage.GaugeID{Name: health.RetainedWALGauge}, 5<<30)
	f.run(1, second{})
	f.wantHealth("retained-wal", "Retaining WAL: the database keeps 5.0 GiB for `"+source+"`")
	m.SetGauge(stage.GaugeID{Name: health.RetainedWALGauge}, 1<<30)
	m.SetGauge(stage.GaugeID{Name: health.WALLimitGauge}, 2<<30)
	f.run(1, second{})
	f.wantHealth("retained-wal", "Retaining WAL: the database keeps 1.0 GiB for `"+source+"`, and invalidates the slot at 2.0 GiB")
}
