package operator

import (
	"fmt"
	"math"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/state/entry"
)

// The default limit on endless timers is baseTimerLimit plus timerLimitPerKey for
// each key in memory.
const (
	baseTimerLimit   = 1_000_000
	timerLimitPerKey = 100
)

// timerGuard replaces a store's timers in the cursor while timers fire, and counts the
// timers that stream.TimerLimit bounds.
type timerGuard struct {
	entry.Timers
	// limit is the value of stream.TimerLimit, or 0 for the default, which depends on keys.
	limit int64
	keys  func() int
	// latest is the highest event time of a record or of a watermark before the final one.
	latest int64

	// The timer that fires has this domain and time. Timers after horizon count.
	domain          entry.Domain
	firing, horizon int64
	// endless counts, by domain, since the last time that no timer was due.
	endless [2]int64
	// allowed is the default limit for the current count, 0 until it is needed.
	allowed int64
}

// begin installs the guard for firing the timers of a domain up to a time.
func (g *timerGuard) begin(cur *entry.Cursor, domain entry.Domain, to int64) {
	g.Timers, cur.Timers = cur.Timers, g
	g.domain, g.horizon = domain, math.MaxInt64
	switch {
	case domain != entry.EventTime:
	case to == math.MaxInt64:
		g.horizon = g.latest
	default:
		g.latest = max(g.latest, to)
	}
}

// end removes the guard. more is true if timers are still due.
func (g *timerGuard) end(cur *entry.Cursor, more bool) {
	cur.Timers = g.Timers
	if !more {
		g.endless[g.domain], g.allowed = 0, 0
	}
}

// Set implements entry.Timers.
func (g *timerGuard) Set(domain entry.Domain, millis int64) {
	if domain == g.domain && (millis <= g.firing || millis > g.horizon) {
		g.endless[domain]++
	}
	g.Timers.Set(domain, millis)
}

// check returns an error if the limit is exceeded.
func (g *timerGuard) check() error {
	n, limit := g.endless[g.domain], g.limit
	if limit == 0 && n > baseTimerLimit && g.allowed == 0 {
		g.allowed = baseTimerLimit + timerLimitPerKey*int64(g.keys())
	}
	if limit == 0 {
		limit = max(g.allowed, baseTimerLimit)
	}
	if n <= limit {
		return nil
	}
	const raise = "or raise stream.TimerLimit if the timers do come to an end"
	at := humanize.EventTime(g.firing)
	if g.horizon < math.MaxInt64 {
		return connector.Fatal(fmt.Errorf("a timer keeps setting itself again after the end of the input: OnTimer has set more than %d further timers and has reached %s; "+
			"set no further timer when ctx.Watermark() is watermark.End, %s", limit, at, raise))
	}
	return connector.Fatal(fmt.Errorf("a timer keeps setting itself again: at %s, OnTimer has set more than %d timers that are not later than the timer that fired; "+
		"set the next timer to a later time, %s", at, limit, raise))
}
