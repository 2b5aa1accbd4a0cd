package observe

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/reprocess"
)

func TestDocumentsOfAJobThatHasNotStartedHaveNoNullLists(t *testing.T) {
	r := NewRecorder(time.Now)
	data, err := json.Marshal([]any{r.Report(), r.History(0), r.Snapshots(), r.Attempts()})
	if err != nil || strings.Contains(string(data), "null") {
		t.Errorf("%s, %v", data, err)
	}
}

func TestRatesStartAgainWithEachAttempt(t *testing.T) {
	f := newFixture(t)
	f.run(10, steady)
	f.beginAttempt()
	f.run(2, second{records: [subtasks]int64{1, 2, 3, 4}})
	r := f.Report()
	if r.Totals.RateIn != 10 || r.Edges[0].Rate != 10 || r.Edges[1].Rate != 0 || r.Stages[1].Subtasks[2].Rate != 3 {
		t.Errorf("%+v", r)
	}
}

func TestHistoryCoversAnHour(t *testing.T) {
	f := newFixture(t)
	f.run(2*3600, steady)
	h, now := f.History(0), f.clock.UnixMilli()
	if n := len(h.Times); n < 955 || n > 965 || h.Times[n-1] != now || now-h.Times[0] < 3595_000 || now-h.Times[0] > 3600_000 || !slices.IsSorted(h.Times) {
		t.Fatalf("%d points from %d to %d at %d", n, h.Times[0], h.Times[n-1], now)
	}
	h = f.History(now - 2000)
	rate := h.Series[slices.IndexFunc(h.Series, func(s rest.Series) bool { return s.Metric == "rate-in" && s.Operator == "p99" })]
	if len(h.Times) != 2 || len(rate.Values) != 2 || *rate.Values[1] != 84_012 {
		t.Errorf("the last two seconds: %v, %+v", h.Times, rate)
	}
	f.clock = f.clock.Add(-10 * time.Minute)
	f.run(2, steady)
	if h = f.History(0); !slices.IsSorted(h.Times) || h.Times[len(h.Times)-1] != f.clock.UnixMilli() {
		t.Errorf("after the clock was set back: %v", h.Times)
	}
	if rate := f.Report().Totals.RateIn; rate != 84_012 {
		t.Errorf("after the clock was set back, the rate is %v", rate)
	}
}

func TestPartialHandoverLeavesUntilEmpty(t *testing.T) {
	f := newFixture(t)
	f.Stopped(&reprocess.Handover{Message: "m", Partial: &reprocess.Partial{Until: 1000, Repeating: []string{"dead"}}})
	const want = `{"message":"m","partial":{"until":"1970-01-01T00:00:01Z","repeating":["dead"]}}`
	if got, err := json.Marshal(f.Published()); err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
}
