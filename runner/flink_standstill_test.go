package runner

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
)

func TestSubmitExplainsCountsThatStandStill(t *testing.T) {
	var stderr strings.Builder
	began, requests := time.Now(), 0
	f := follower{program: &program{stderr: &stderr}, changed: sample{at: began}}
	f.summary = func(context.Context, string) (s observe.Summary, err error) {
		requests++
		s.Report.Health = rest.Finding{Level: rest.LevelWarning, Rule: "no-report", Summary: "Unknown", Advice: "Check the log."}
		return s, nil
	}
	for after := time.Duration(0); after <= 3*staleRates; after += time.Second {
		f.explainStandstill(t.Context(), began.Add(after))
	}
	if got := stderr.String(); requests != 2 || strings.Count(got, "Unknown. Check the log.") != 1 {
		t.Errorf("%d requests have printed %q, want two requests and one warning", requests, got)
	}
}
