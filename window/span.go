package window

import (
	"fmt"
	"math"
	"time"
)

// Span is the time interval of a window, from Start inclusive to End exclusive. Both are in
// milliseconds since the epoch.
type Span struct{ Start, End int64 }

// Forever returns the span of the global window and of count windows, which contains all times.
func Forever() Span { return Span{math.MinInt64, math.MaxInt64} }

// StartTime returns the first instant of the window, in UTC.
func (s Span) StartTime() time.Time { return time.UnixMilli(s.Start).UTC() }

// EndTime returns the first instant after the window, in UTC.
func (s Span) EndTime() time.Time { return time.UnixMilli(s.End).UTC() }

// MaxTimestamp returns the last millisecond of the window. The window is complete when the
// watermark reaches this time, and the window's results carry it as their timestamp.
func (s Span) MaxTimestamp() int64 { return s.End - 1 }

// Contains reports whether a record at ts falls into the span.
func (s Span) Contains(ts int64) bool { return s.Start <= ts && ts < s.End }

// String formats the span in UTC.
func (s Span) String() string {
	if s == Forever() {
		return "[forever)"
	}
	const layout = "2006-01-02T15:04:05.999Z"
	return fmt.Sprintf("[%s,%s)", s.StartTime().Format(layout), s.EndTime().Format(layout))
}
