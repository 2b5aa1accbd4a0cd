package command

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/control/rest"
)

func TestStatusShowsTheFailedRecord(t *testing.T) {
	got := statusText([]jobStatus{{job: runningJob{client: &rest.Client{}}, report: rest.Report{FailedRecord: "{User:\"a  b\"}\x1b"}}}, 0, false)
	if !strings.Contains(got, `The last failure was on this record: {User:"a  b"}`) || strings.Contains(got, "\x1b") {
		t.Errorf("got %q", got)
	}
}
