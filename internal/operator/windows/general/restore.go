package general

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/window"
)

const (
	errChanged entry.Refusal = "the windows and the trigger of an operator cannot change, except for the gap of sessions, " +
		"the interval or count of a built-in trigger, and an added window.EmitPartialAtEnd; " + change.Rebuild
	errContents entry.Refusal = "the windows hold the contents of another kind of operator; " + change.Rebuild
)

// conversion implements entry.Field.Convert.
func (e *Engine) conversion(stored snapshot.State) (entry.Conversion, error) {
	kind, notes, ok := e.config.storedKind(stored.Detail)
	if !ok || !entry.SameFormat(stored.Key, e.Rows.field.Key) {
		return entry.Conversion{}, errChanged
	}
	if kind == e.config.Kind && entry.SameFormat(stored.Format, e.Rows.field.Format) {
		return entry.Conversion{Notes: notes}, nil
	}
	if e.config.Convert == nil {
		return entry.Conversion{}, errContents
	}
	size, conv, err := e.config.Convert(stored.Format, kind)
	if err != nil {
		return entry.Conversion{}, err
	}
	conv.Notes = append(notes, conv.Notes...)
	return e.Rows.converting(size, conv), nil
}

// storedKind returns the kind of the contents in a stored detail, and notes on the changed parameters.
// ok is false if the stored windows or their trigger are incompatible.
func (c *Config) storedKind(detail string) (kind string, notes []change.Note, ok bool) {
	rest, ok := strings.CutSuffix(detail, c.triggerDetail())
	if !ok {
		at := strings.LastIndex(detail, triggerPrefix)
		if at < 0 || !c.adjusts(detail[at+len(triggerPrefix):]) {
			return "", nil, false
		}
		rest, notes = detail[:at], []change.Note{change.Info.Notef("the trigger changes from %s to %s", detail[at+len(triggerPrefix):], c.Trigger.Kind())}
	}
	if before, stored := strings.CutSuffix(rest, partialSuffix); stored && c.Windows.Spec().Processing {
		rest = before + ")" // Processing-time windows fire at the end of the input with either description.
	}
	if c.addsPartial(rest) {
		rest = strings.TrimSuffix(rest, ")") + partialSuffix
		notes = append(notes, change.Info.Notef("the windows get window.EmitPartialAtEnd"))
	}
	if kind, ok = strings.CutSuffix(rest, windowsPrefix+c.Windows.String()); ok {
		return kind, notes, true
	}
	// A session stores its own end, so the gap may change.
	at := strings.LastIndex(rest, windowsPrefix+"session(")
	if at < 0 || c.Windows.Spec().Kind != windowkind.Session {
		return "", nil, false
	}
	note := change.Incomplete.Notef("the windows change from %s to %v, and stored sessions keep their ends", rest[at+len(windowsPrefix):], c.Windows)
	afterGap := func(text string) string { return text[max(strings.IndexAny(text, ",)"), 0):] }
	if gap, err := time.ParseDuration(strings.TrimSuffix(rest[at+len(windowsPrefix+"session("):], afterGap(rest[at:]))); err == nil {
		note.Delay = max(gap.Milliseconds()-c.Windows.Spec().Gap, 0)
	}
	return rest[:at], append(notes, note), afterGap(rest[at:]) == afterGap(c.Windows.String())
}

// addsPartial reports whether the windows have window.EmitPartialAtEnd, and a stored detail without its trigger lacks it.
func (c *Config) addsPartial(detail string) bool {
	return c.Windows.Spec().Partial && !strings.HasSuffix(detail, partialSuffix)
}

// partialSuffix ends the description of windows with window.EmitPartialAtEnd, which is their last argument.
const partialSuffix = ",partial-at-end)"

// NeedsEndTimers reports whether the count windows of a restored detail lack the timers that fire them at the end of
// the input. The operator must then call SetEndTimer for each key.
func (e *Engine) NeedsEndTimers(detail string) bool {
	return e.spec.Kind == windowkind.Count && e.config.addsPartial(detail)
}

// SetEndTimer makes the incomplete count window of the current key fire at the end of the input. The snapshot lacks the
// time of the key's last record, so the result has the event time at, unless the key gets another record.
func (e *Engine) SetEndTimer(at int64) error {
	if e.Rows.len() == 0 {
		return nil
	}
	e.arm(entry.EventTime, window.Forever().MaxTimestamp())
	return e.latest.Set(at)
}

// cutParameter splits the Kind of a trigger, such as "purging(count(5))", before its innermost parameter.
func cutParameter(kind string) (name, parameter string) {
	at := strings.LastIndex(kind, "(") + 1
	return kind[:at], strings.TrimRight(kind[at:], ")")
}

// adjusts reports whether the trigger is built in, and differs from the stored Kind only in its
// interval or count. The state of these triggers does not depend on that parameter.
func (c *Config) adjusts(stored string) bool {
	name, parameter := cutParameter(c.Trigger.Kind())
	storedName, _ := cutParameter(stored)
	count, _ := strconv.Atoi(parameter)
	return name == storedName && (c.firesEarly() || c.makesBatches() || isTrigger(c.Trigger, window.CountTrigger(count)))
}

func (c *Config) makesBatches() bool {
	_, parameters := cutParameter(c.Trigger.Kind())
	first, second, _ := strings.Cut(parameters, ",")
	size, _ := strconv.Atoi(first)
	wait, _ := time.ParseDuration(second)
	return isTrigger(c.Trigger, window.BatchTrigger(size, wait))
}

func (c *Config) firesEarly() bool {
	return c.FiresEarlyInEventTime() || c.hasIntervalTrigger(window.EarlyProcessingTime)
}

// hasIntervalTrigger reports whether the trigger is a result of the constructor.
func (c *Config) hasIntervalTrigger(constructor func(time.Duration) window.Trigger) bool {
	if c.Trigger == nil {
		return false
	}
	_, parameter := cutParameter(c.Trigger.Kind())
	interval, err := time.ParseDuration(parameter)
	return err == nil && isTrigger(c.Trigger, constructor(interval))
}

// NeedsReplan reports whether the interval of early results differs from that in a restored detail.
// The operator must then set Now and call Replan for each key.
func (e *Engine) NeedsReplan(detail string) bool {
	c := e.config
	return c.firesEarly() && !strings.HasSuffix(detail, c.triggerDetail()) && (*e.watermark > math.MinInt64 || !c.FiresEarlyInEventTime())
}

// Replan moves the next early results of the current key forward to the trigger's new interval.
func (e *Engine) Replan() error {
	g := e.strategy.(*triggered)
	for row := range g.Rows.len() {
		w := g.Rows.span(row)
		s, err := g.stateOf(w)
		if err != nil {
			return err
		}
		if s.State == (window.TriggerState{}) { // No early result is planned.
			continue
		}
		fresh := idleRow
		c := g.describe(w, &fresh, *g.watermark)
		if _, err := g.trigger.OnRecord(c); err != nil {
			return g.failed(w, err)
		}
		if g.trigger.Merge(s.State, c.State) == s.State { // Merge chooses the earlier plan.
			continue
		}
		g.takeChanges(w, &s, g.completedEventTime())
		if err := g.setState(w, &s); err != nil {
			return err
		}
		g.arm(entry.EventTime, s.EventTimer)
		g.arm(entry.ProcessingTime, s.ProcessingTimer)
	}
	return nil
}
