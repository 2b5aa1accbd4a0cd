package observe

import (
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/rest"
)

const (
	// maxSummaryText is below the 65,535 bytes to which Flink limits the text of a gauge.
	maxSummaryText = 60_000
	// maxSummaryJSON limits the decompressed size.
	maxSummaryJSON = 64 << 20
	// summarySnapshots is the number of snapshots in a summary.
	summarySnapshots = 20
)

// Summary holds the documents of a job that serves no HTTP. Its lists begin with the newest entry.
type Summary struct {
	Report    rest.Report     `json:"report"`
	Snapshots []rest.Snapshot `json:"snapshots"`
	Attempts  []rest.Attempt  `json:"attempts"`
}

// Summary returns the current documents.
func (r *Recorder) Summary() Summary {
	snapshots := r.Snapshots().Snapshots
	return Summary{r.Report(), snapshots[:min(len(snapshots), summarySnapshots)], r.Attempts().Attempts}
}

// Encode returns the summary as JSON without secrets, compressed with gzip and encoded with base64. To
// stay within maxSummaryText it omits splits first, then the metrics of functions, then calls, then balances,
// and then all details.
func (s Summary) Encode() string {
	r := &s.Report
	text := s.encode()
	for len(text) > maxSummaryText && len(r.Splits) > 0 {
		keep := len(r.Splits) / 4
		r.Splits, r.SplitsOmitted = r.Splits[:keep], r.SplitsOmitted+len(r.Splits)-keep
		text = s.encode()
	}
	if len(text) > maxSummaryText && slices.ContainsFunc(r.Operators, func(o rest.OperatorReport) bool { return o.Metrics != nil }) {
		r.Operators = slices.Clone(r.Operators)
		for i := range r.Operators {
			r.Operators[i].Metrics = nil
		}
		r.Findings = append(slices.Clip(r.Findings), detailsOmitted("the gauges and histograms of its functions"))
		text = s.encode()
	}
	if len(text) > maxSummaryText && r.Calls != nil {
		r.Calls = nil
		text = s.encode()
	}
	hasBalance := func(o rest.OperatorReport) bool { return o.Outcomes != nil }
	if len(text) > maxSummaryText && slices.ContainsFunc(r.Operators, hasBalance) {
		r.Operators = slices.Clone(r.Operators)
		for i := range r.Operators {
			r.Operators[i].Outcomes = nil
		}
		r.Findings = append(slices.Clip(r.Findings), detailsOmitted("the counters of its operators"))
		text = s.encode()
	}
	if len(text) <= maxSummaryText {
		return text
	}
	r.Stages = r.Stages[:0]
	r.Operators = r.Operators[:0]
	r.Edges = r.Edges[:0]
	s.Snapshots = s.Snapshots[:0]
	r.Health.Advice = firstLine(r.Health.Advice)
	r.Findings = []rest.Finding{detailsOmitted("the figures of its operators")}
	return s.encode()
}

func detailsOmitted(what string) rest.Finding {
	return rest.Finding{
		Level: rest.LevelInfo, Rule: "details-omitted", Summary: "The details of the job are too large for a gauge of Flink",
		Advice: "The gauges of each vertex have " + what + ".",
	}
}

func (s Summary) encode() string {
	// The documents hold only finite numbers, and writing to memory does not fail.
	data, _ := json.Marshal(s)
	var text strings.Builder
	encoder := base64.NewEncoder(base64.StdEncoding, &text)
	compressor := gzip.NewWriter(encoder)
	_, _ = io.WriteString(compressor, redact.Text(string(data)))
	_ = compressor.Close()
	_ = encoder.Close()
	return text.String()
}

// DecodeSummary is the inverse of Summary.Encode. It ignores unknown members.
func DecodeSummary(text string) (s Summary, err error) {
	data, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(text)))
	if err == nil {
		err = json.NewDecoder(io.LimitReader(data, maxSummaryJSON)).Decode(&s)
	}
	if err != nil {
		return Summary{}, fmt.Errorf("decode the summary of the job: %w", err)
	}
	return s, nil
}

// AddEarlier adds attempts that preceded those of the recorder, the newest first, and applies the rules
// about failures to them. On a cluster each attempt has its own recorder.
func (s *Summary) AddEarlier(attempts []rest.Attempt) {
	s.Attempts = append(s.Attempts, attempts...)
	f := facts{Report: &s.Report, attempts: slices.Clone(attempts)}
	slices.Reverse(f.attempts)
	for _, x := range f.instability() {
		// The order is that of diagnose.
		switch {
		case slices.Contains([]string{"restarting", "failed", "finished", "suspended", "canceled"}, f.Health.Rule):
		case x.Level == rest.LevelInfo || f.Health.Rule == "retrying":
			f.Findings = slices.Insert(f.Findings, 0, x)
		case f.Health.Level == rest.LevelOK:
			f.Health = x
		default:
			f.Health, f.Findings = x, slices.Insert(f.Findings, 0, f.Health)
		}
	}
}
