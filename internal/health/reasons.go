package health

// Reason is why records end without a result, or with a result that may be wrong. It is an index into one table, from
// which the log, the status and the test harness take their words.
type Reason uint8

// The reasons, in the order in which a balance lists them. docs/reference/metrics.md lists them too.
const (
	Late Reason = iota
	Skipped
	SetAside
	NoVersion
	NoValue
	InNoWindow
	NeverFired
	NotANumber
	Shed
	NoConsumer
	HeldBackAfterWarmUp
	LateVersion
	Ahead
	WrongTimeUnit
	Reopening
	AfterMarker
	Duplicate
	LateToSideOutput
	FailedToSideOutput
	WithoutPartner
	TimedOut
	TimerDropped
	HeldBack
	UnknownType
	Conflict
	Filtered
	OtherTable
	ForgetRequest

	// Reasons is the number of reasons, so that "range Reasons" visits all of them.
	Reasons
)

// Class is how much a reason matters.
type Class string

const (
	// Lost records have no result, and nothing in the program asks for that.
	Lost Class = "lost"
	// Doubtful records are kept, but results may be wrong.
	Doubtful Class = "doubtful"
	// Intended is what the program asks for. It causes no warning.
	Intended Class = "intended"
)

// Total is a count of the whole job, to which several reasons add.
type Total uint8

// Alerts watch these totals and fire for a single record. A new reason must therefore belong to none of them, or an
// upgrade would alarm healthy jobs.
const (
	LateTotal Total = iota + 1
	SkippedTotal
)

// Description is the entry of a reason in the table.
type Description struct {
	// Name identifies the reason in the status and in the log. It never changes.
	Name  string
	Class Class
	// Total is 0 if the reason adds to no total.
	Total Total
	// Counter is the operator's named counter that each record raises. It is empty if the reason has none, or if the
	// code that reports the reason counts something else there.
	Counter string
	// Text follows the number in a balance, as in "3 dropped as late". It must suit any number, and has no comma.
	Text string
	// Message is that of the repeated warning. It is empty if the reason has none.
	Message string
	// Advice is the remedy, or for an intended reason its origin. It names no record.
	Advice string
}

// AheadHint is for a test helper that has waited for results in vain, and cannot see the reasons of the job.
const AheadHint = "a record with a time in the future closes no window unless the watermark strategy's MaxAhead allows it"

// skippedMessage is shared by the reasons of SkippedTotal, because users search their logs for it.
const skippedMessage = "records were skipped"

var descriptions = [Reasons]Description{
	Late: {
		Name: "late", Class: Lost, Total: LateTotal, Text: "dropped as late", Message: "late records were dropped",
		Advice: "The watermark had passed these records. If they are out of order, raise the bound of the watermark " +
			"strategy. If their split was idle, raise the timeout of Idle. If a shuffle has mixed them, assign event " +
			"time at the source. The warning in the log names which cause applies. stream.LateTo keeps late records.",
	},
	Skipped: {
		Name: "skipped", Class: Lost, Total: SkippedTotal, Text: "skipped by the connector", Message: skippedMessage,
		Advice: "The log gives the cause and an example.",
	},
	SetAside: {
		Name: "set-aside", Class: Lost, Total: SkippedTotal, Counter: "recordsDeadLettered",
		Text: "set aside after an error", Message: skippedMessage,
		Advice: "The directory for bad records has each record with its error.",
	},
	NoVersion: {
		Name: "no-version", Class: Lost, Counter: UnmatchedCounter, Text: "dropped without a valid version",
		Message: "records were dropped, because a temporal join had no version for them",
		Advice: "Check that both streams use the same key, and that the retention exceeds the time between two versions. " +
			"stream.LeftTemporalJoin keeps such records.",
	},
	NoValue: {
		Name: "no-value", Class: Lost, Total: SkippedTotal, Counter: UnmatchedCounter,
		Text: "skipped without a value for the key", Message: skippedMessage,
		Advice: "Wait longer with stream.WaitForValue, or keep such records with stream.LeftLatestJoin.",
	},
	InNoWindow: {
		Name: "in-no-window", Class: Lost, Total: SkippedTotal, Counter: "recordsInNoWindow",
		Text: "skipped between two windows", Message: skippedMessage,
		Advice: "The slide is larger than the window size.",
	},
	NeverFired: {
		Name: "never-fired", Class: Lost, Total: SkippedTotal, Counter: "recordsNeverFired",
		Text: "skipped in windows that never fired", Message: skippedMessage,
		Advice: "Use window.EmitPartialAtEnd for count windows, or a trigger that also fires at the end.",
	},
	NotANumber: {
		Name: "not-a-number", Class: Lost, Total: SkippedTotal, Counter: "valuesLeftOut",
		Text: "skipped as not a number", Message: skippedMessage,
		Advice: "The aggregate leaves out NaN. Filter or replace such values before it.",
	},
	Shed: {
		Name: "shed", Class: Lost, Total: SkippedTotal, Text: "shed with too many partial matches", Message: skippedMessage,
		Advice: "End partial matches sooner with Within, or raise stream.MaxPartialMatches.",
	},
	NoConsumer: {
		Name: "no-consumer", Class: Lost, Total: SkippedTotal, Counter: "recordsWithoutConsumer",
		Text: "skipped in a side output that nothing reads", Message: skippedMessage,
		Advice: "Read the side output with stream.SideOutput.",
	},
	HeldBackAfterWarmUp: {
		Name: "held-back-after-warm-up", Class: Lost, Total: SkippedTotal, Counter: HeldBackCounter,
		Text: "held back by --publish-from after the warm-up", Message: skippedMessage,
		Advice: "To publish late and backfilled results, restart with an earlier --publish-from.",
	},
	LateVersion: {
		Name: "late-version", Class: Doubtful, Counter: "versionsAppliedLate", Text: "applied late as a version",
		Message: "versions of a temporal join arrived late, so earlier results may have used an outdated version",
		Advice:  "Raise the bound or the Idle timeout of the second stream's watermark strategy.",
	},
	Ahead: {
		Name: "ahead", Class: Doubtful, Counter: "recordsAhead", Text: "ahead of the clock by more than MaxAhead",
		Advice: "Such a record does not advance event time before the clock gets there. Check the time zone and the clock " +
			"of the producer. If the times are meant to be in the future, pass a larger MaxAhead to the watermark strategy.",
	},
	// The operator logs one warning for each unit, with its conversion.
	WrongTimeUnit: {
		Name: "time-unit", Class: Doubtful, Counter: "recordsWithWrongTimeUnit",
		Text: "with a timestamp in the wrong unit", Advice: "The warning in the log names the unit and its conversion.",
	},
	Reopening: {
		Name: "reopened-window", Class: Doubtful, Counter: "recordsInReopenedWindows", Text: "in windows that had closed",
		Message: "records reopened closed windows, whose new results can lack the earlier records",
		Advice:  "Pass stream.KeepWindowsClosed to make such records late.",
	},
	AfterMarker: {
		Name: "after-marker", Class: Doubtful, Text: "written after _SUCCESS",
		Message: "records were written to folders that are already marked with _SUCCESS",
		Advice:  "Read the folder again. To wait for late records, raise the bound of the watermark strategy.",
	},
	Duplicate: {
		Name: "duplicate", Class: Intended, Counter: "duplicatesDropped", Text: "dropped as duplicate",
		Advice: "stream.Dedupe has seen the key within its time to live.",
	},
	LateToSideOutput: {
		Name: "late-to-side-output", Class: Intended, Text: "sent to a side output as late",
		Advice: "The side output of stream.LateTo, LateFirstTo or LateSecondTo has the records.",
	},
	FailedToSideOutput: {
		Name: "failed-to-side-output", Class: Intended, Text: "sent to a side output after an error",
		Advice: "The side output of stream.FailuresTo or AsyncFailuresTo has each record with its error.",
	},
	WithoutPartner: {
		Name: "without-partner", Class: Intended, Counter: "recordsJoinedWithoutPartner", Text: "joined without a partner",
		Advice: "The function of an outer join or of table.Enrich has received nil.",
	},
	TimedOut: {
		Name: "timed-out", Class: Intended, Counter: "partialMatchesExpired", Text: "timed out as a partial match",
		Advice: "The pattern was not complete within the time of Within.",
	},
	TimerDropped: {
		Name: "timer-dropped", Class: Intended, Counter: "processingTimersDropped",
		Text:   "dropped as a timer at the end of the input",
		Advice: "Processing-time timers do not fire after the input has ended.",
	},
	HeldBack: {
		Name: "held-back", Class: Intended, Counter: HeldBackCounter, Text: "held back by --publish-from",
		Advice: "The sink publishes only the results from the time of --publish-from on.",
	},
	UnknownType: {
		Name: "unknown-type", Class: Intended, Total: SkippedTotal, Text: "skipped with an unknown type",
		Advice: "The log names each type once.",
	},
	Conflict: {
		Name: "conflict", Class: Intended, Text: "ignored in a conflict",
		Advice: "The table already has a row with the key.",
	},
	Filtered: {
		Name: "filtered", Class: Intended, Text: "filtered out",
		Advice: "The function of the filter has returned false.",
	},
	OtherTable: {
		Name: "other-table", Class: Intended, Text: "for other tables",
		Advice: "Each table receives all records of its database, and keeps its own.",
	},
	ForgetRequest: {
		Name: "forget-request", Class: Intended, Counter: "forgetRequests", Text: "taken as a request to forget a key",
		Advice: "The function of stream.ForgetWhen has returned true.",
	},
}

// The counters that two reasons share.
const (
	UnmatchedCounter = "recordsUnmatched"
	HeldBackCounter  = "recordsHeldBack"
)

// ConflictsCounter is the counter in which a sink reports the reason Conflict.
const ConflictsCounter = "conflictsIgnored"

// Describe returns the reason's entry in the table.
func (r Reason) Describe() Description { return descriptions[r] }

// Counts has the number of records for each reason.
type Counts [Reasons]int64

// Plus returns the sum of two counts.
func (c Counts) Plus(other Counts) Counts {
	for r, n := range other {
		c[r] += n
	}
	return c
}

// Sum returns the records of the reasons that add to a total.
func (c Counts) Sum(total Total) (sum int64) {
	for r, n := range c {
		if descriptions[r].Total == total {
			sum += n
		}
	}
	return sum
}

// UnexpectedSkips is SkippedTotal without the records of unknown types, which a healthy job may skip.
func (c Counts) UnexpectedSkips() int64 { return c.Sum(SkippedTotal) - c[UnknownType] }
