package general

import (
	"math"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/window"
)

// Expiry remembers across restores which event-time windows of a subtask have expired. The watermark
// alone does not tell, because a restore can raise the lateness or drop the watermark.
type Expiry struct {
	// The bound Closed keeps its restored value. The watermark closes the later windows.
	snapshot.Expiry
	windows  windowkind.Assigner
	lateness int64
}

// NewExpiry returns the Expiry of windows with a lateness in milliseconds.
func NewExpiry(w windowkind.Assigner, lateness int64) Expiry {
	return Expiry{snapshot.NoExpiry(), w, lateness}
}

// Fired notes an event timer, which removes the expired windows of its key.
func (x *Expiry) Fired(at int64) { x.Removed = max(x.Removed, x.lessLateness(at)) }

// ClosedAt returns the last millisecond of the latest window that takes no records at a watermark.
func (x *Expiry) ClosedAt(watermark int64) int64 { return max(x.Closed, x.lessLateness(watermark)) }

func (x *Expiry) lessLateness(at int64) int64 { return max(at, math.MinInt64+x.lateness) - x.lateness }

// Stored returns the bounds for a snapshot, or nil if the windows are not in event time.
func (x *Expiry) Stored(watermark int64) *snapshot.Expiry {
	if !x.windows.Spec().EventTime() {
		return nil
	}
	return &snapshot.Expiry{Closed: x.ClosedAt(watermark), Removed: x.Removed}
}

// Reopening counts the event times that are in a window which takes records although its earlier
// records may have been removed. first is the index of the first such time. custom has the window
// for each time if the windows are custom, and is otherwise nil.
func (x *Expiry) Reopening(times []int64, custom []windowkind.Span, watermark int64) (first, n int) {
	closed := x.ClosedAt(watermark)
	if x.Removed <= closed || !x.windows.Spec().EventTime() {
		return 0, 0
	}
	for i := len(times) - 1; i >= 0; i-- {
		var reopens bool
		if custom == nil {
			reopens = x.reopens(times[i], closed)
		} else if w := window.Span(custom[i]); w.Contains(times[i]) {
			reopens = closed < w.MaxTimestamp() && w.MaxTimestamp() <= x.Removed
		}
		if reopens {
			first, n = i, n+1
		}
	}
	return first, n
}

func (x *Expiry) reopens(ts, closed int64) bool {
	if ts-1 > x.Removed || x.windows.Check(ts) != nil {
		return false
	}
	if spec := x.windows.Spec(); spec.Kind == windowkind.Session {
		return spec.GapOf != nil || ts+spec.Gap-1 > closed
	}
	for w := range x.windows.Windows(ts) {
		if window.Span(w).MaxTimestamp() > closed {
			return window.Span(w).MaxTimestamp() <= x.Removed
		}
	}
	return false
}
