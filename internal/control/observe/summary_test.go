package observe

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/health"
)

func TestSummaryFitsIntoAGauge(t *testing.T) {
	f := newFixture(t)
	f.run(10, steady)
	s := f.Summary()
	decoded := func() rest.Report {
		t.Helper()
		text := s.Encode()
		got, err := DecodeSummary(text)
		if err != nil || len(text) > maxSummaryText || got.Report.Health != s.Report.Health {
			t.Fatalf("%d bytes, health %+v, error %v", len(text), got.Report.Health, err)
		}
		return got.Report
	}
	if got := decoded(); !reflect.DeepEqual(got, s.Report) {
		t.Errorf("got %+v, want %+v", got, s.Report)
	}
	for i := range 2000 {
		s.Report.Splits = append(s.Report.Splits, rest.SplitReport{ID: fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, i)))})
	}
	if got := decoded(); got.SplitsOmitted == 0 || len(got.Splits)+got.SplitsOmitted != len(s.Report.Splits) || len(got.Operators) != 3 {
		t.Errorf("%d splits, %d omitted, %d operators", len(got.Splits), got.SplitsOmitted, len(got.Operators))
	}
	s.Report.Operators[1].Metrics = &rest.FunctionMetrics{}
	for _, split := range s.Report.Splits {
		s.Report.Operators[1].Metrics.Gauges = append(s.Report.Operators[1].Metrics.Gauges, rest.GaugeReport{Name: split.ID})
	}
	if got := decoded(); len(got.Operators) != 3 || got.Operators[1].Metrics != nil || got.Findings[0].Rule != "details-omitted" {
		t.Errorf("operators %+v, findings %+v", got.Operators, got.Findings)
	}
	for _, split := range s.Report.Splits {
		s.Report.Calls = append(s.Report.Calls, rest.CallReport{Operators: []string{split.ID}})
	}
	if got := decoded(); got.Calls != nil || len(got.Operators) != 3 {
		t.Errorf("%d calls, %d operators", len(got.Calls), len(got.Operators))
	}
	for _, split := range s.Report.Splits {
		s.Report.Operators = append(s.Report.Operators, rest.OperatorReport{ID: split.ID})
	}
	if got := decoded(); got.Findings[0].Rule != "details-omitted" {
		t.Errorf("findings %+v", got.Findings)
	}
}

// Failures that are added to a summary give the diagnosis of a recorder that has seen them.
func TestEarlierAttemptsGiveTheSameDiagnosis(t *testing.T) {
	for failures := range 5 {
		for _, change := range []func(*fixture){
			func(*fixture) {},
			func(f *fixture) { f.job.Phase = Starting },
			func(f *fixture) { f.job.Phase = Restarting },
			func(f *fixture) { f.job.Retries = []health.Problem{{Operation: "writing", Since: f.clock}} },
			func(f *fixture) { f.checkpoint(1, errors.New("disk full")) },
		} {
			whole, last := newFixture(t), newFixture(t)
			for i := range failures {
				whole.AttemptEnded(1, fmt.Errorf(`operator "p99": failure %d`, i))
				whole.beginAttempt()
			}
			for _, f := range []*fixture{whole, last} {
				f.run(10, steady)
				change(f)
			}
			got, want := last.Summary(), whole.Summary()
			got.AddEarlier(want.Attempts[1:])
			if got, want := got.Report, want.Report; got.Health != want.Health || !reflect.DeepEqual(got.Findings, want.Findings) {
				t.Errorf("%d failures: got %v %v, want %v %v", failures, got.Health, got.Findings, want.Health, want.Findings)
			}
		}
	}
}

func FuzzDecodeSummary(f *testing.F) {
	f.Add(NewRecorder(time.Now).Summary().Encode())
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := DecodeSummary(text); err == nil {
			if _, err := DecodeSummary(s.Encode()); err != nil {
				t.Error(err)
			}
		}
	})
}
