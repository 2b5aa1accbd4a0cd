package command

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/control/rest"
)

func TestStatusListsTheBalance(t *testing.T) {
	join := &rest.Balance{
		RecordsIn: 1500, SecondIn: 300, Pairs: new(int64(0)), Watermark: new(int64(60_000)),
		Reasons: []rest.ReasonCount{{Records: 4, Text: "dropped as late"}}, Explanation: "Records wait.",
	}
	report := rest.Report{Operators: []rest.OperatorReport{
		{ID: "orders", Name: "orders", Role: "source", Outcomes: &rest.Balance{RecordsOut: 1200, AwaitsWatermark: true}},
		{ID: "paid", Name: "paid\x1b", Role: "operator", Outcomes: join},
		{ID: "large", Name: "large", Role: "operator", Outcomes: &rest.Balance{
			RecordsIn: 5, RecordsOut: 2, Reasons: []rest.ReasonCount{{Records: 3, Text: "filtered out"}}, Explanation: "Unneeded.",
		}},
	}}
	got := statusText([]jobStatus{{job: runningJob{client: &rest.Client{}}, report: report}}, 0, false)
	const want = "Records since the start:\n" +
		"  orders    1,200 out, no watermark\n" +
		"  paid\\x1b  1,200 + 300 in, 0 out, 0 pairs, 4 dropped as late, watermark 1970-01-01T00:01:00Z\n" +
		"            Records wait.\n" +
		"  large     5 in, 2 out, 3 filtered out\n"
	if !strings.HasSuffix(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
