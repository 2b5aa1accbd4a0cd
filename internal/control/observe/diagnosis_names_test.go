package observe

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/internal/control/rest"
)

func TestDiagnosisNamesTheCallsOfTheUser(t *testing.T) {
	f, stage := &facts{Report: new(rest.Report)}, new(rest.StageReport)
	add := func(id, kind string, parts ...string) {
		f.Calls = append(f.Calls, rest.CallReport{OperatorReport: rest.OperatorReport{ID: id, Name: id, Kind: kind, Site: "job.go:7"}, Operators: parts})
		stage.Operators = append(stage.Operators, parts...)
	}
	add("sales", "table-join-on", "sales-results", "sales-references")
	for i := range 40 {
		id := fmt.Sprint("table-map-", 86+i)
		add(id, "table-map", id)
	}
	add("sums", "table-group-by", "sums-groups")
	const want = "the stage of `sales`, `sums`, `table-map-86` at job.go:7 and 39 other calls"
	if got := f.stageName(stage); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
