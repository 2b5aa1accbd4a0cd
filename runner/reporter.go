package runner

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/runner/embedded"
)

const (
	liveEvery  = 500 * time.Millisecond
	plainEvery = 5 * time.Second
	jsonEvery  = time.Second
)

// reporter reports the progress of a job, as text or JSON.
type reporter struct {
	name   string
	x      *execution
	screen *console
	// json, if not nil, receives one JSON object per line, in place of the text on screen.
	json  io.Writer
	quiet bool

	began, last sample
	// printed is the last progress line that was printed when there is no status line, without the
	// parts that change by the passing of time alone.
	printed string
}

// sample is the record counts, the lag and the problems of the job at one time.
type sample struct {
	at            time.Time
	in, out       int64
	late, skipped int64
	problems      []embedded.Problem
	// pending, watermark and watermarkLag are as in rest.Totals, and nil if they are unknown.
	pending, watermark, watermarkLag *int64
	// health is nil unless the job's health is a warning or an error.
	health *rest.Finding
}

func newReporter(name string, x *execution, screen *console) *reporter {
	r := &reporter{name: name, x: x, screen: screen}
	r.began.at = time.Now()
	r.last = r.began
	return r
}

// run reports at intervals until stop is closed.
func (r *reporter) run(stop <-chan struct{}) {
	every := plainEvery
	switch {
	case r.json != nil:
		every = jsonEvery
	case r.screen.width != nil:
		every = liveEvery
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			r.screen.setStatus("")
			r.writeEvents()
			return
		case <-r.x.tracker.more:
			r.writeEvents()
		case <-tick.C:
			r.progress()
		}
	}
}

// note prints a message, unless the reporter is quiet.
func (r *reporter) note(text string) {
	if !r.quiet {
		r.screen.say(r.name, slog.LevelInfo, text)
	}
}

func (r *reporter) sample() sample {
	status, report := r.x.engine.Status(), r.x.recorder.Report()
	s := sample{
		at: time.Now(), in: status.RecordsIn, out: status.RecordsOut, late: status.RecordsLate, skipped: status.RecordsSkipped, problems: status.Problems,
		pending: report.Totals.Pending, watermark: report.Totals.Watermark, watermarkLag: report.Totals.WatermarkLag,
	}
	if h := report.Health; h.Level == rest.LevelWarning || h.Level == rest.LevelError {
		h.Summary, h.Advice = redact.Text(h.Summary), redact.Text(h.Advice)
		s.health = &h
	}
	return s
}

// timeless returns s without the figures that keep changing while the job is idle or blocked: the
// lag, and the ages and shares in the health sentence.
func (s sample) timeless() sample {
	s.pending = nil
	s.watermark = nil
	s.watermarkLag = nil
	if h := s.health; h != nil {
		s.health = &rest.Finding{Rule: h.Rule, Operator: h.Operator, Summary: h.Rule + " " + h.Operator}
	}
	return s
}

// lag describes the pending records and the watermark. It is empty if both are unknown.
func (s sample) lag() string {
	var parts []string
	if s.pending != nil {
		parts = append(parts, humanize.Thousands(*s.pending)+" pending")
	}
	if s.watermark != nil && s.watermarkLag != nil {
		at, layout := time.UnixMilli(*s.watermark).UTC(), "15:04:05Z"
		if s.at.Sub(at).Abs() >= 24*time.Hour {
			layout = "2006-01-02 15:04:05Z"
		}
		parts = append(parts, fmt.Sprintf("watermark %s (%s behind)", at.Format(layout), humanize.Age(*s.watermarkLag)))
	}
	return strings.Join(parts, ", ")
}

// explains reports whether the health sentence already describes p.
func (s sample) explains(p embedded.Problem) bool {
	switch {
	case s.health == nil:
		return false
	case p.Kind == embedded.Retrying:
		return s.health.Rule == "retrying" && s.health.Operator == p.Operator
	}
	return p.Kind == embedded.EventTimeStalled && s.health.Rule == "event-time-held"
}

// dropped describes the dropped records. It is empty if there are none.
func (s sample) dropped() string {
	var parts []string
	if s.late > 0 {
		parts = append(parts, humanize.Thousands(s.late)+" dropped as late")
	}
	if s.skipped > 0 {
		parts = append(parts, humanize.Thousands(s.skipped)+" skipped")
	}
	return strings.Join(parts, ", ")
}

// rates returns the records per second between two samples.
func rates(from, to sample) (in, out float64) {
	s := to.at.Sub(from.at).Seconds()
	if s <= 0 {
		return 0, 0
	}
	return float64(to.in-from.in) / s, float64(to.out-from.out) / s
}

func (r *reporter) progress() {
	now := r.sample()
	in, out := rates(r.last, now)
	r.last = now
	switch {
	case r.json != nil:
		r.write(r.line("progress", now, in, out))
	case r.quiet:
	case r.screen.width != nil:
		r.screen.setStatus(status(r.x.tracker.snapshot(), now, in, out))
	default:
		c := r.x.tracker.snapshot()
		if text := status(c, now.timeless(), in, out); text != r.printed {
			r.note(status(c, now, in, out))
			r.printed = text
		}
	}
}

// status returns the progress line. The more important parts come first, because a terminal shows
// only the beginning.
func status(c counts, s sample, in, out float64) string {
	parts := []string{
		fmt.Sprintf("%s, in %s at %s, out %s at %s", c.state(), humanize.Thousands(s.in), humanize.Rate(in), humanize.Thousands(s.out), humanize.Rate(out)),
	}
	if s.health != nil {
		parts = append(parts, s.health.Summary)
	}
	for _, p := range s.problems {
		if !s.explains(p) {
			parts = append(parts, strings.TrimPrefix(p.Operator+": ", ": ")+string(p.Kind))
		}
	}
	if dropped := s.dropped(); dropped != "" {
		parts = append(parts, dropped)
	}
	if lag := s.lag(); lag != "" {
		parts = append(parts, lag)
	}
	if c.Checkpoints > 0 {
		text := fmt.Sprintf("%s, last %d took %s", humanize.Count(c.Checkpoints, "checkpoint"), c.LastID, humanize.Duration(c.LastDuration))
		if c.LastBytes != unknownSize {
			text += ", " + humanize.Size(c.LastBytes)
		}
		parts = append(parts, text)
	}
	if c.Failed > 0 {
		parts = append(parts, humanize.Count(c.Failed, "failed checkpoint"))
	}
	if c.Restarts > 0 {
		parts = append(parts, humanize.Count(c.Restarts, "restart"))
	}
	return strings.Join(parts, " | ")
}

// end prints the final summary: how the job ended, and its totals.
func (r *reporter) end(finishedBefore bool, err error) {
	c, now := r.x.tracker.snapshot(), r.sample()
	in, out := rates(r.began, now)
	switch {
	case r.json != nil:
		l := r.line("end", now, in, out)
		l.FinishedBefore, l.Published = finishedBefore, r.x.recorder.Published()
		l.Outcomes = r.outcomes()
		if err != nil {
			l.Error = err.Error()
		}
		r.write(l)
	case r.quiet:
	case finishedBefore:
		r.note("already finished in an earlier run, nothing to do; use --fresh to start from scratch")
	case c.is(observe.Suspended) && c.Attempt == 0:
		r.note("stopped before the job started; run the same command to start it")
	default:
		text := fmt.Sprintf("%s after %s: %s in at %s, %s out", c.state(), humanize.Duration(now.at.Sub(r.began.at)),
			humanize.Count(now.in, "record"), humanize.Rate(in), humanize.Thousands(now.out))
		if dropped := now.dropped(); dropped != "" {
			text += ", " + dropped
		}
		text += fmt.Sprintf(", %s, %s", humanize.Count(c.Checkpoints, "checkpoint"), humanize.Count(c.Restarts, "restart"))
		switch {
		case r.x.dryRunDir != "":
			text += "; this was a dry run into " + r.x.dryRunDir
		case c.is(observe.Suspended) && r.x.resumes && r.x.tracker.unrecovered() != nil:
			text += "; a failure prevented the final snapshot, so a restart resumes from the last checkpoint, if any"
		case c.is(observe.Suspended) && r.x.resumes:
			text += "; a restart resumes from here"
		case c.is(observe.Suspended):
			text += "; without a checkpoint directory, a restart resumes only from a savepoint that -s names"
		}
		if p := r.x.recorder.Published(); p != nil {
			r.note(p.Message)
		}
		r.noteBalance() // Scripts may read the totals from the last line.
		r.note(text)
	}
}

// outcomes returns the balance of each call, by its id.
func (r *reporter) outcomes() map[string]*rest.Balance {
	report, all := r.x.recorder.Report(), map[string]*rest.Balance{}
	for _, call := range observe.ByCall(&report) {
		if call.Outcomes != nil {
			all[call.ID] = call.Outcomes
		}
	}
	return all
}

// noteBalance prints the balance of each call, if it explains something that the totals do not.
func (r *reporter) noteBalance() {
	report := r.x.recorder.Report()
	calls := observe.ByCall(&report)
	if !slices.ContainsFunc(calls, needsExplanation) {
		return
	}
	for _, line := range observe.BalanceLines(calls) {
		r.note("  " + line)
	}
}

// needsExplanation reports whether an operator has a notable reason, or is a sink that has received nothing, or a
// join without a pair.
func needsExplanation(o rest.OperatorReport) bool {
	b := o.Outcomes
	if b == nil {
		return false
	}
	emptySink := o.Role == string(graph.Sink) && b.RecordsIn == 0
	withoutPairs := b.Pairs != nil && *b.Pairs == 0
	return slices.ContainsFunc(b.Reasons, isNotable) || emptySink || withoutPairs
}

// isNotable is false for the reasons that are the whole purpose of their operator, and that most jobs therefore have.
func isNotable(r rest.ReasonCount) bool {
	return r.Reason != health.Filtered.Describe().Name && r.Reason != health.OtherTable.Describe().Name
}

// progressLine is one object of the JSON progress output. Fields may be added, but never changed or
// removed.
type progressLine struct {
	Time time.Time `json:"time"`
	Job  string    `json:"job"`
	// Event is standing by, taking over, started, checkpoint, checkpoint
	// failed, failed, restarting, region failed, region restarted, progress
	// (every second) or end (the last line). On Flink, the first line is
	// submitted, and the last is detached if the command ends before the job.
	Event    string `json:"event"`
	State    string `json:"state"`
	Attempt  int64  `json:"attempt"`
	Restarts int64  `json:"restarts"`
	// The counts are totals. The rates cover the time since the previous progress line or, in the
	// end event, since the start.
	RecordsIn           int64   `json:"records_in"`
	RecordsOut          int64   `json:"records_out"`
	RecordsInPerSecond  float64 `json:"records_in_per_second"`
	RecordsOutPerSecond float64 `json:"records_out_per_second"`
	RecordsLate         int64   `json:"records_late"`
	RecordsSkipped      int64   `json:"records_skipped"`
	Checkpoints         int64   `json:"checkpoints"`
	CheckpointsFailed   int64   `json:"checkpoints_failed"`
	// These fields describe the event's checkpoint. In progress and end events, they describe the
	// last completed checkpoint.
	Checkpoint   int64              `json:"checkpoint"`
	CheckpointMS float64            `json:"checkpoint_ms"`
	Bytes        int64              `json:"checkpoint_bytes"`
	Problems     []embedded.Problem `json:"problems,omitempty"`
	// The pending records and the watermark are absent if they are unknown, as on Flink. Watermark
	// is in RFC 3339 format. It is not a time.Time, which cannot be encoded after the year 9999.
	RecordsPending *int64 `json:"records_pending,omitempty"`
	Watermark      string `json:"watermark,omitempty"`
	WatermarkLagMS *int64 `json:"watermark_lag_ms,omitempty"`
	// Health is present only if it is a warning or an error.
	Health *rest.Finding `json:"health,omitempty"`
	// Published is set in the end event of a job that has stopped with a snapshot, except on Flink.
	Published *rest.Published `json:"published,omitempty"`
	// Outcomes is set in the end event, except on Flink.
	Outcomes map[string]*rest.Balance `json:"outcomes,omitempty"`
	// FinishedBefore is true if an earlier run had already finished the job.
	FinishedBefore bool   `json:"finished_before,omitempty"`
	Error          string `json:"error,omitempty"`
	// These fields are set only on Flink: Dashboard in the submitted event, and Savepoint in the end
	// event of a job that was stopped.
	JobID     string `json:"job_id,omitempty"`
	Dashboard string `json:"dashboard,omitempty"`
	Savepoint string `json:"savepoint,omitempty"`
}

func (r *reporter) line(event string, s sample, in, out float64) progressLine {
	return newProgressLine(r.name, event, r.x.tracker.snapshot(), s, in, out)
}

func newProgressLine(job, event string, c counts, s sample, in, out float64) progressLine {
	l := progressLine{
		Time: s.at.UTC(), Job: job, Event: event, State: c.state(), Attempt: c.Attempt, Restarts: c.Restarts,
		RecordsIn: s.in, RecordsOut: s.out, RecordsInPerSecond: in, RecordsOutPerSecond: out,
		RecordsLate: s.late, RecordsSkipped: s.skipped, Problems: s.problems,
		Checkpoints: c.Checkpoints, CheckpointsFailed: c.Failed,
		Checkpoint: c.LastID, CheckpointMS: float64(c.LastDuration) / 1e6, Bytes: max(0, c.LastBytes),
		RecordsPending: s.pending, WatermarkLagMS: s.watermarkLag, Health: s.health,
	}
	if s.watermark != nil {
		l.Watermark = time.UnixMilli(*s.watermark).UTC().Format(time.RFC3339Nano)
	}
	return l
}

// writeEvents writes the events since the last call. It skips the final event, which end reports.
func (r *reporter) writeEvents() {
	for _, e := range r.x.tracker.take() {
		if e.Kind == local.Finished || e.Kind == local.Suspended || r.json == nil {
			continue
		}
		now := r.sample()
		in, out := rates(r.last, now)
		l := r.line(eventName(e.Kind), now, in, out)
		l.Time = e.Time.UTC()
		l.Checkpoint = e.Checkpoint
		l.CheckpointMS = float64(e.Duration) / 1e6
		l.Bytes = e.Bytes
		if e.Err != nil {
			l.Error = e.Err.Error()
		}
		r.write(l)
	}
}

func eventName(k local.EventKind) string {
	if k == local.CheckpointCompleted {
		return "checkpoint"
	}
	return string(k)
}

func (r *reporter) write(l progressLine) {
	data, err := json.Marshal(l)
	if err == nil {
		_, err = r.json.Write(append(data, '\n'))
	}
	if err != nil {
		r.x.log.Warn("writing progress", "error", err)
	}
}
