package command

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/window"
)

func isWindowOperator(op *savepoint.Operator) bool {
	return slices.Contains([]string{"aggregate", "apply", "co-group", "window-join"}, op.Kind)
}

// explainWindows follows docs/internals/format/windows.md.
func (k *keyState) explainWindows() string {
	_, detail := cutWindows(k.declared("windows").Detail)
	windows, trigger, _ := strings.Cut(detail, " by ")
	var sentence string
	switch {
	case !k.has("windows"):
		return k.explainEmptyWindows(windows)
	case trigger != "":
		sentence = k.explainTriggered(trigger)
	case strings.HasPrefix(windows, "count("):
		sentence = k.explainCountWindow(windows)
	default:
		sentence = k.explainTimeWindows(windows)
	}
	// The records of a custom codec cannot be counted, but the sentence is useful without that number.
	countable := !k.states["first"].unsplit && !k.states["second"].unsplit
	twoInputs := k.op.Kind == "co-group" || k.op.Kind == "window-join"
	if twoInputs && countable {
		return clauses(sentence, "the key has "+k.recordsOfBothInputs())
	}
	return sentence
}

// windowClock is the time that fires windows.
type windowClock struct {
	timers string
	// A window is due this many milliseconds before its end.
	lead int64
	when func(at int64) string
}

// clockOf returns the clock of windows. A watermark includes its own millisecond, whereas records can still arrive
// during the current millisecond of the wall clock.
func (k *keyState) clockOf(windows string) windowClock {
	if strings.Contains(windows, ",processing-time") {
		return windowClock{timers: savepoint.ProcessingTimers, when: whenClock}
	}
	return windowClock{timers: savepoint.EventTimers, lead: 1, when: k.whenWatermark}
}

// whenEnding describes the time at which the window with an end is due.
func (c windowClock) whenEnding(end int64) string { return c.when(end - c.lead) }

func (k *keyState) explainEmptyWindows(windows string) string {
	if !k.has("empty windows") {
		return ""
	}
	end := k.number(k.states["empty windows"].first.Value, "Next")
	return "holds no window with records; the next empty window can fire " + k.clockOf(windows).whenEnding(end)
}

// marksTimer is the last event timer of a key whose earlier timers are marks.
const marksTimer = math.MaxInt64 - 2

// explainTimeWindows explains the windows that fire at their end. The key's timer separates those that have fired
// from the open ones. The watermark does not: a snapshot may have none, or may precede timers that are due.
func (k *keyState) explainTimeWindows(windows string) string {
	clock := k.clockOf(windows)
	timer, ok := k.timer(clock.timers)
	k.require(ok)
	if last, ok := k.states[clock.timers].last.Value.(time.Time); ok && last.UnixMilli() == marksTimer {
		return "holds windows with records from after a restore lowered the watermark; the next fires " +
			clock.when(timer)
	}
	lastFiredEnd := timer - 1 + clock.lead
	found := k.findOpenWindows(windows, lastFiredEnd)
	if found.count == 0 {
		return "holds only windows that have fired, which are kept for late records"
	}
	noun, unless, fired := "open window", "", ""
	if strings.HasPrefix(windows, "session(") {
		noun, unless = "open session", " unless a record extends it"
	}
	if found.keepsFired {
		fired = "windows that have fired are kept for late records"
	}
	open := fmt.Sprintf("holds %s%s fires %s%s",
		humanize.Count(found.count, noun), firstOf(found.count), clock.whenEnding(found.firstEnd), unless)
	return clauses(open, fired)
}

// openWindows describes the windows of a key that have yet to fire.
type openWindows struct {
	count, firstEnd int64
	// keepsFired is true if the key also has a row that is in no open window.
	keepsFired bool
}

// findOpenWindows counts the windows that end after lastFiredEnd.
func (k *keyState) findOpenWindows(windows string, lastFiredEnd int64) openWindows {
	// The rows of other windows are whole windows. They need no assigner, whose time zone may be unknown here.
	var overlapping windowkind.Assigner
	sharesRows := strings.HasPrefix(windows, "sliding(") || strings.HasPrefix(windows, "cumulative(")
	if sharesRows {
		var err error
		if overlapping, err = windowkind.Parse(windows); err != nil {
			k.require(false)
			return openWindows{}
		}
	}
	var found openWindows
	counted := lastFiredEnd // The rows ascend, and the windows that end up to this time are counted or have fired.
	k.each("windows", func(e savepoint.Entry) {
		row := k.rowOf(e)
		first, last, step := row.End, row.End, int64(1)
		if sharesRows {
			first, _ = overlapping.EndAfter(row.Start, counted)
			last, _ = overlapping.LastEnd(row.Start)
			step = overlapping.Slide()
		}
		found.keepsFired = found.keepsFired || last <= lastFiredEnd
		if last <= counted {
			return
		}
		if found.count == 0 {
			found.firstEnd = first
		}
		found.count += (last-first)/step + 1
		if sharesRows { // Otherwise the next row is another window, even if it has the same end.
			counted = last
		}
	})
	return found
}

// rowOf returns the bounds of an entry of the state "windows", which holds slices or is a map.
func (k *keyState) rowOf(e savepoint.Entry) window.Span {
	if e.MapKey != nil {
		return window.Span{Start: k.number(e.MapKey, "Start"), End: k.number(e.MapKey, "End")}
	}
	k.require(!e.End.IsZero())
	return window.Span{Start: e.Start.UnixMilli(), End: e.End.UnixMilli()}
}

func (k *keyState) explainCountWindow(windows string) string {
	assigner, err := windowkind.Parse(windows)
	if err != nil {
		k.require(false)
		return ""
	}
	spec := assigner.Spec()
	// The bounds of the rows are positions of records, and a window ends at each multiple of the step.
	sinceResult := k.rowOf(k.states["windows"].last).End % spec.Step
	sentence := fmt.Sprintf("holds a window of %s, which fires after %s",
		humanize.Count(spec.Length, "record"), humanize.Count(spec.Step-sinceResult, "more record"))
	between := max(spec.Step-spec.Length, 0) // These records are in no window.
	if spec.Partial && sinceResult > between {
		sentence += " or at the end of the input"
	}
	return sentence
}

// explainTriggered reports the timers of the trigger, but not what it does then, which only its code knows.
func (k *keyState) explainTriggered(trigger string) string {
	var unfired, windowsWithUnfired int64
	eventTimer, processingTimer := window.NoTimer, window.NoTimer
	k.each("triggers", func(e savepoint.Entry) {
		if n := k.number(e.Value, "Unfired"); n > 0 {
			unfired += n
			windowsWithUnfired++
		}
		eventTimer = min(eventTimer, k.number(e.Value, "EventTimer"))
		processingTimer = min(processingTimer, k.number(e.Value, "ProcessingTimer"))
	})
	k.require(k.has("triggers"))
	calls := []string{"with the next record"}
	if processingTimer != window.NoTimer {
		calls = append(calls, whenClock(processingTimer))
	}
	if eventTimer != window.NoTimer {
		calls = append(calls, k.whenWatermark(eventTimer))
	}
	held := "1 window with " + countOrNo(unfired, "record")
	if n := k.count("triggers"); n > 1 { // The sum would count a record once for each window that overlaps.
		held = fmt.Sprintf("%s, %s of them with records",
			humanize.Count(n, "window"), humanize.Thousands(windowsWithUnfired))
	}
	return fmt.Sprintf("holds %s not yet in a result; the trigger %s decides %s", held, trigger, enumerate(calls, "or"))
}
