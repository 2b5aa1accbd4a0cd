package observe

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/stall"
	"github.com/weirstream/weir/internal/state/memory"
)

// Each subtask takes 100 records per second, but in one burst every few seconds.
func TestBurstsDoNotChangeTheDiagnosis(t *testing.T) {
	for input, want := range map[int64]string{800: "bottleneck: Falling behind", 200: "catching-up: Catching up"} {
		for seed := range uint64(10) {
			f, random := newFixture(t), rand.New(rand.NewPCG(seed, 0))
			f.job.CheckpointInterval = 0
			f.run(1, second{pending: 100_000})
			var wait [subtasks]int64
			right := 0
			for i := range 130 {
				s := second{busy: [subtasks]float64{1, 1, 1, 1}, pending: input}
				for k := range wait {
					wait[k]--
					if wait[k] <= 0 {
						wait[k] = 5 + random.Int64N(15)
						s.records[k] = 100 * wait[k]
						s.pending -= s.records[k]
					}
				}
				f.run(1, s)
				if h := f.Report().Health; i >= 30 && strings.HasPrefix(h.Rule+": "+h.Summary, want) && !strings.Contains(h.Summary, " 0 records/s") {
					right++
				}
			}
			if right < 95 {
				t.Errorf("seed %d: %d of 100 samples are %q", seed, right, want)
			}
		}
	}
}

func TestHighShareOfFailedRecords(t *testing.T) {
	const failing = "Failing records: 25 % of the recent records of `p99` have failed"
	for counter, want := range map[string][2]string{
		stage.FailedCounter:           {"failed-records", failing},
		connector.DeadLetteredCounter: {"failed-records", failing},
		"asyncFailures":               {"failed-records", failing},
		"recordsUnmatched":            {"unmatched-records", "Unmatched records: 100 % of the recent records of `p99` have found no partner"},
	} {
		f, s := newFixture(t), second{records: [subtasks]int64{100, 100, 100, 100}}
		for range 10 {
			f.job.Metrics["p99"][0].Counter(counter).Add(100)
			f.run(1, s)
		}
		f.wantHealth(want[0], want[1])
		f.run(61, s)
		f.wantHealth("healthy", "Healthy: 400 records/s, 0 s behind, no checkpoint yet")
	}
}

func TestWrongTimeUnitIsAWarningUntilItIsRare(t *testing.T) {
	f, s := newFixture(t), second{records: [subtasks]int64{100, 100, 100, 100}}
	f.job.Metrics["p99"][0].Counter("recordsWithWrongTimeUnit").Add(100)
	f.run(10, s)
	f.wantHealth("time-unit", "Wrong event time: the timestamps of `p99` seem not to be milliseconds")
	f.job.Metrics["p99"][0].RecordsOut.Add(10_001)
	f.run(61, s)
	f.wantHealth("healthy", "Healthy: 400 records/s, 0 s behind, no checkpoint yet")
}

func TestLateRecordsBelongToTheOperatorThatDropsThem(t *testing.T) {
	f, late := newFixture(t), steady
	f.job.Metrics["rows"][0].Late.Add(1e9)
	late.late = 2000
	f.run(6, late)
	f.wantHealth("late-records", "Dropping records: 2,000 records/s arrive too late in `p99`")
}

func TestStateNearItsBudget(t *testing.T) {
	f := newFixture(t)
	f.job.Memory = memory.Usage{Budget: 1000, Spent: 700, ByOperator: map[string]int64{"p99": 600, "rows": 100}}
	for range 50 {
		if h := f.Report().Health; h.Rule == "state-near-budget" {
			t.Fatal(h.Summary)
		}
		f.job.Memory.Spent += 2
		f.run(1, steady)
	}
	const sentence = "Running out of memory: state has reached 80 % of its budget, the largest part in `p99`, "
	f.wantHealth("state-near-budget", sentence+"about 1 min 40 s left")
	f.run(61, steady)
	f.wantHealth("state-near-budget", sentence+"and has not grown for 1 min 0 s")
}

func TestBottleneckIsWhyAnUnreadSplitHoldsEventTime(t *testing.T) {
	f := newFixture(t)
	f.job.Stalls = []stall.Stall{{Operator: "p99", Source: "clicks", Split: "clicks-2"}}
	f.run(20, second{records: [subtasks]int64{5, 5, 5, 5}, busy: [subtasks]float64{1}, pending: 500})
	f.wantHealth("bottleneck", "Falling behind: the stage of `p99`, `rows` is busy 100 % on subtask 0")
}
