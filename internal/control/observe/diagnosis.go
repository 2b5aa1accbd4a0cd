package observe

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/coord"
)

// The thresholds of the rules. docs/reference/metrics.md states them too.
const (
	// A job is unstable after unstableFailures failures within unstableWindow, until it has run for
	// stableAfter.
	unstableFailures = 3
	unstableWindow   = 5 * time.Minute
	stableAfter      = time.Minute
	// A snapshot is slow after slowSnapshot, or after three checkpoint intervals if that is longer.
	slowSnapshot = 30 * time.Second
	// The sentence of a healthy job states a commit lag from notableCommitLag on. The lag is a warning
	// from slowCommit on, or from one checkpoint interval if that is longer.
	notableCommitLag = 5 * time.Second
	slowCommit       = 30 * time.Second
	// Opening the operators is a warning after slowOpen.
	slowOpen = time.Minute
	// A database's retained log is a warning from largeWAL bytes on, or from half of its limit if it has one.
	largeWAL = 4 << 30
)

// facts is the input of the diagnosis.
type facts struct {
	*rest.Report
	state State
	// snapshots and attempts are ordered from the oldest.
	snapshots []coord.Notice
	attempts  []rest.Attempt
	// runningSince, regionsDown and opening are as in Recorder and reading.
	runningSince int64
	regionsDown  int
	opening      string
	// busiest has the operator that takes most of a stage's time, by stage, where that is known.
	busiest map[string]string
	trend   trend
	// recent covers rateWindow.
	recent interval
}

// diagnose sets Health and Findings, and marks the bottleneck. The rules are ordered by importance:
// a cause precedes its effects.
func (f *facts) diagnose() {
	var all []rest.Finding
	switch f.state.Phase {
	case Running:
		if f.state.Restore != nil { // Back-pressure, stalls and a waiting checkpoint would only be its effects.
			all = slices.Concat(f.retries(), f.instability(), f.regions(), []rest.Finding{f.restoring("opening")},
				f.failingCheckpoints(), f.records(failedRule, unmatchedRule), f.slowCommits(), f.retainedWAL(),
				f.records(lateRule, skippedRule))
			break
		}
		aheadAsCause, aheadOtherwise := f.inputsAhead()
		waitingAsCause, waitingOtherwise := f.waitingRecords()
		all = slices.Concat(f.retries(), f.instability(), f.regions(), f.open(), f.loads(), f.failingCheckpoints(),
			waitingAsCause, f.records(timeUnitRule), f.stalls(), aheadAsCause, f.stateBudget(),
			f.records(failedRule, unmatchedRule),
			f.slowCommits(), f.throughput(), aheadOtherwise, f.queuedWork(), f.slowSnapshots(), f.overdueCheckpoint(),
			f.retainedWAL(), waitingOtherwise, f.records(lateRule, skippedRule), f.timesAhead(), f.partnerlessJoins(),
			f.missingResults())
	case Starting:
		all = slices.Concat(f.retries(), f.instability(), []rest.Finding{f.phase()})
	default:
		all = []rest.Finding{f.phase()}
	}
	at := slices.IndexFunc(all, func(x rest.Finding) bool { return x.Level != rest.LevelInfo })
	if at < 0 {
		at = slices.IndexFunc(all, func(x rest.Finding) bool { return !slices.Contains(remarks, x.Rule) })
	}
	if at < 0 {
		f.Health, f.Findings = f.healthy(), append([]rest.Finding{}, all...)
		return
	}
	f.Health = all[at]
	f.Findings = slices.Delete(all, at, at+1)
}

// remarks are the rules whose findings at the level info leave a job healthy.
var remarks = []string{
	"restarted", "input-ahead", "late-records", "skipped-records", "time-ahead", "no-partner", "no-results",
}

func (f *facts) regions() []rest.Finding {
	if f.regionsDown == 0 {
		return nil
	}
	last := f.attempts[len(f.attempts)-1].Failures[0]
	return []rest.Finding{{
		Level: rest.LevelError, Rule: "region-restarting", Summary: "Restarting a part of the job after a failure: " + firstLine(last.Message),
		Operator: f.failedOperator(last.Message), Advice: "No checkpoint is taken until that part runs again.",
	}}
}

// restoring describes a restore in progress. However long it takes, it is a warning only if it stands still.
func (f *facts) restoring(rule string) rest.Finding {
	r := f.state.Restore
	x := rest.Finding{Level: rest.LevelInfo, Rule: rule, Summary: "Starting: " + r.String()}
	if r.Idle >= slowOpen {
		x.Level, x.Advice = rest.LevelWarning, "Check the storage, the local disk, and the codecs and migrations of the state."
	}
	return x
}

func (f *facts) open() []rest.Finding {
	if f.opening == "" {
		return nil
	}
	x := rest.Finding{
		Level: rest.LevelInfo, Rule: "opening", Operator: f.opening,
		Summary: fmt.Sprintf("Starting: %s has been opening for %s", f.name(f.opening), f.age(f.runningSince)),
	}
	if f.Time-f.runningSince >= slowOpen.Milliseconds() {
		x.Level, x.Advice = rest.LevelWarning, "The operator may be blocked in its Open method."
	}
	return []rest.Finding{x}
}

// phase describes a job that is not running.
func (f *facts) phase() rest.Finding {
	x := rest.Finding{Level: rest.LevelInfo, Rule: strings.ReplaceAll(string(f.state.Phase), " ", "-"), Operator: f.failedOperator(f.state.Failure)}
	switch f.state.Phase {
	case StandingBy:
		x.Summary = "Standing by: another process runs the job"
	case Restarting:
		x.Level = rest.LevelError
		x.Summary = "Restarting after a failure: " + firstLine(f.state.Failure)
		x.Advice = "The log and the dashboard's view Attempts have the whole error."
	case Failed:
		x.Level = rest.LevelError
		x.Summary = "Failed: " + firstLine(f.state.Failure)
		x.Advice = "The job does not restart. The log and the dashboard's view Attempts have the whole error."
	case Finished:
		x.Summary = "Finished: the input has ended, or the job was drained"
	case Suspended:
		x.Summary = "Stopped: the same command resumes the job"
	case Canceled:
		x.Summary = "Canceled: the job ended without a snapshot"
	default:
		if f.state.Restore != nil {
			return f.restoring("starting")
		}
		x.Rule, x.Summary = "starting", "Starting: the job is recovering its state"
	}
	return x
}

func (f *facts) healthy() rest.Finding {
	parts := []string{"no input"}
	if t := f.Totals; t.RateIn > 0 {
		parts[0] = recordRate(t.RateIn)
		if t.WatermarkLag != nil {
			parts = append(parts, humanize.Age(*t.WatermarkLag)+" behind")
		}
	} else if f.trend.elapsed == 0 {
		return rest.Finding{Level: rest.LevelInfo, Rule: "starting", Summary: "Starting: the job has just begun to run"}
	}
	switch {
	case f.LastCheckpoint != nil:
		parts = append(parts, "last checkpoint "+f.age(f.LastCheckpoint.Completed)+" ago")
	case f.CheckpointInterval > 0:
		parts = append(parts, "no checkpoint yet")
	default:
		parts = append(parts, "checkpoints are off")
	}
	var lag time.Duration
	for _, sink := range f.state.CommitLags {
		lag = max(lag, sink)
	}
	if lag >= notableCommitLag {
		parts = append(parts, "commits "+humanize.Age(lag.Milliseconds())+" behind")
	}
	return rest.Finding{Level: rest.LevelOK, Rule: "healthy", Summary: "Healthy: " + strings.Join(parts, ", ")}
}

func (f *facts) retries() []rest.Finding {
	var all []rest.Finding
	for _, p := range f.state.Retries {
		what := p.Operation
		if p.Address != "" {
			what += " at " + p.Address
		}
		if p.Operator != "" {
			what += " in " + f.name(p.Operator)
		}
		all = append(all, rest.Finding{
			Level: rest.LevelError, Rule: "retrying", Operator: p.Operator,
			Summary: fmt.Sprintf("Blocked: %s has been failing for %s", what, f.age(p.Since.UnixMilli())),
			Advice:  "The job keeps retrying. The last error: " + plain(p.Cause),
		})
	}
	return all
}

func (f *facts) instability() []rest.Finding {
	var last rest.AttemptFailure
	recent := 0
	for _, a := range f.attempts {
		for _, failure := range slices.Backward(a.Failures) {
			if f.Time-failure.Time <= unstableWindow.Milliseconds() {
				last, recent = failure, recent+1
			}
		}
	}
	switch {
	case recent == 0:
		return nil
	case recent < unstableFailures || f.Time-last.Time > stableAfter.Milliseconds():
		return []rest.Finding{{Level: rest.LevelInfo, Rule: "restarted", Summary: fmt.Sprintf("Restarted after a failure %s ago: %s", f.age(last.Time), firstLine(last.Message))}}
	}
	return []rest.Finding{{
		Level: rest.LevelError, Rule: "unstable", Summary: fmt.Sprintf("Unstable: %d failures in the last 5 minutes", recent),
		Operator: f.failedOperator(last.Message), Advice: "The last error: " + firstLine(last.Message),
	}}
}

// failedOperator returns the operator that an error message names, or "".
func (f *facts) failedOperator(message string) string {
	for _, o := range f.Operators {
		if strings.Contains(firstLine(message), fmt.Sprintf("operator %q", o.ID)) {
			return o.ID
		}
	}
	return ""
}

func (f *facts) age(millis int64) string { return humanize.Age(f.Time - millis) }

func quote(name string) string { return "`" + plain(name) + "`" }

// plain removes the backquotes from text that is not ours, because they enclose names.
func plain(text string) string { return strings.ReplaceAll(text, "`", "'") }

// firstLine returns the beginning of an error message.
func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return plain(printable.Head(line, 200))
}

// recordRate returns a rate with three significant digits, as in "84,000 records/s".
func recordRate(rate float64) string {
	if rate < 10 {
		return strconv.FormatFloat(math.Ceil(rate*10)/10, 'f', -1, 64) + " records/s"
	}
	return humanize.Thousands(rounded(rate)) + " records/s"
}

// rounded returns n with three significant digits.
func rounded(n float64) int64 {
	unit := max(math.Pow10(int(math.Log10(max(n, 1)))-2), 1)
	return int64(math.Round(n/unit) * unit)
}
