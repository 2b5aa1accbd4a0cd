package observe

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/stage"
)

func TestWaitingRecordsAreAWarningWithTheErrorOfTheOldest(t *testing.T) {
	const records = "1,007 records of 3 keys in `p99`, the oldest for 1 min 30 s"
	for _, c := range []struct {
		other         stage.WaitingRecords
		busy          float64
		rule, summary string
	}{
		{stage.WaitingRecords{}, 0, "waiting-records", "Waiting for retries: " + records},
		{stage.WaitingRecords{Full: true}, 1, "waiting-limit", "Back-pressure at the limit of waiting records: " + records},
		{stage.WaitingRecords{DelaysEnd: true}, 1, "waiting-records", "The input has ended, and the job waits for retries: " + records},
	} {
		f := newFixture(t)
		f.run(20, second{busy: [subtasks]float64{c.busy}})
		now := f.Report().Time
		c.other.Keys, c.other.Records, c.other.Since, c.other.Cause = 2, 1000, now-5000, "newer"
		f.job.Metrics["p99"][0].Waiting.Store(&c.other)
		f.job.Metrics["p99"][1].Waiting.Store(&stage.WaitingRecords{Keys: 1, Records: 7, Since: now - 90_000, Cause: "status 503"})
		f.wantHealth(c.rule, c.summary)
		r := f.Report()
		if r.Health.Level != rest.LevelWarning || !strings.HasSuffix(r.Health.Advice, "status 503") || len(r.Findings) > 0 {
			t.Errorf("the health is %+v, with the findings %+v", r.Health, r.Findings)
		}
	}
}
