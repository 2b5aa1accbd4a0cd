package window

import (
	"iter"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

var (
	// ErrNoTimestamp indicates that a record has no event time.
	ErrNoTimestamp = windowkind.ErrNoTimestamp
	// ErrOutOfRange indicates that an event time is so far from the epoch that the bounds of its
	// windows would overflow an int64.
	ErrOutOfRange = windowkind.ErrOutOfRange
)

// Assigner assigns records to windows. Create it with a function of this package; invalid
// arguments are reported when the job is built. An Assigner is immutable and safe for concurrent
// use.
type Assigner assigner

// assigner has no exported field, and Assigner does not inherit its methods, so none of it is public.
type assigner = windowkind.Assigner

// Tumbling returns an assigner of consecutive, non-overlapping windows. size must be a positive
// whole number of milliseconds.
func Tumbling(size time.Duration, opts ...Option) Assigner {
	return Sliding(size, size, opts...)
}

// Sliding returns an assigner of windows of the given size, with a new window starting every slide.
// Both must be positive whole numbers of milliseconds. A record belongs to all windows that cover
// it. If slide is greater than size, the windows have gaps between them, and a record in a gap
// belongs to no window.
func Sliding(size, slide time.Duration, opts ...Option) Assigner {
	return Assigner(windowkind.NewSliding(size, slide, convert(opts)))
}

// Cumulative returns an assigner of growing windows. Time is divided into periods of the given
// size. The windows of a period all start with the period, and one of them ends after each step.
// For example, Cumulative(24*time.Hour, time.Hour) yields the total of the day so far, every hour.
// step must be a positive whole number of milliseconds, and size a multiple of step.
func Cumulative(size, step time.Duration, opts ...Option) Assigner {
	return Assigner(windowkind.NewCumulative(size, step, convert(opts)))
}

// Days returns an assigner of the calendar days of a time zone. A day on which the clocks change is
// shorter or longer than 24 hours. A day begins at midnight, or at the local time that Offset sets.
func Days(zone *time.Location, opts ...Option) Assigner {
	return Assigner(windowkind.NewDays(zone, convert(opts)))
}

// Weeks returns an assigner of the calendar weeks of a time zone. A week begins at midnight on firstDay, unless Offset
// shifts it. The weeks of ISO 8601 begin on time.Monday.
func Weeks(zone *time.Location, firstDay time.Weekday, opts ...Option) Assigner {
	return Assigner(windowkind.NewWeeks(zone, firstDay, convert(opts)))
}

// Months returns an assigner of the calendar months of a time zone. A month begins at midnight on
// its first day, unless Offset shifts it.
func Months(zone *time.Location, opts ...Option) Assigner {
	return Assigner(windowkind.NewMonths(zone, convert(opts)))
}

// By returns an assigner that asks a function for the window of each record, such as the billing period of a customer.
// at is the record's event time, or with ProcessingTime the wall clock, in UTC. The window includes start and excludes
// end. The records of a key with equal bounds share a window. Other windows are separate, even if they overlap.
//
// T must be the type of the operator's records, or an interface that the records of each input implement, which costs
// an allocation per record. span must be safe for concurrent use, and its result must depend only on its arguments,
// because it can be called several times for a record.
//
// Bounds are rounded up to whole milliseconds, which changes for no record whether the window contains it. If the window
// does not contain at, or span panics, the record is a bad record; see stream.FailuresTo.
//
// A restore does not notice a changed function. Open windows keep their bounds and their contents, and later records go
// to the windows that the new function returns. Offset does not apply.
func By[T any](span func(record T, at time.Time) (start, end time.Time), opts ...Option) Assigner {
	return custom(windowkind.NewFunction(span), opts)
}

func custom(f *windowkind.Function, opts []Option) Assigner {
	return Assigner(windowkind.NewCustom(f, convert(opts)))
}

// Session returns an assigner of sessions. A record at time t opens the window [t, t+gap), and the
// windows of a key that overlap or touch are merged. Two records that are exactly gap apart are
// therefore in one session, and a session ends gap after its last record. gap must be a positive
// whole number of milliseconds.
//
// A record at the end of a session still joins it, so a session is complete when the watermark reaches its end. For
// that, the event time of the operator, of its trigger and of its output is a millisecond behind that of its input.
//
// A record is late only if it joins no session that is still kept and its own window has expired.
func Session(gap time.Duration, opts ...Option) Assigner {
	return Assigner(windowkind.NewSession(gap, convert(opts)))
}

// SessionBy is Session with a gap for each record. T must be the type of the operator's records.
// The function must be safe for concurrent use. Its result is truncated to milliseconds, and a gap
// of less than a millisecond fails the job.
func SessionBy[T any](gap func(T) time.Duration, opts ...Option) Assigner {
	return sessionBy(func(v any) time.Duration { return gap(*v.(*T)) }, gap != nil, reflect.TypeFor[T](), opts)
}

func sessionBy(gap func(any) time.Duration, given bool, records reflect.Type, opts []Option) Assigner {
	return Assigner(windowkind.NewSessionBy(gap, given, records, convert(opts)))
}

// Count returns an assigner of windows of n consecutive records of a key, in order of arrival. n must be positive. The
// records need no event time, and the span of each window is Forever. The records of an incomplete window stay in
// state; see EmitPartialAtEnd. Without that option, the job logs them as skipped at the end of the input, and counts
// them in recordsNeverFired.
func Count(n int, opts ...Option) Assigner {
	return SlidingCount(n, n, opts...)
}

// SlidingCount is like Count, but a window ends after every slide records of a key and holds the last size records, or
// fewer at the beginning. Both must be positive. The operator keeps up to size records for every key that it has seen.
func SlidingCount(size, slide int, opts ...Option) Assigner {
	return Assigner(windowkind.NewCount(size, slide, convert(opts)))
}

// Global returns an assigner that puts all records of a key into one window, whose span is Forever.
// The records need no event time. The operator needs the option stream.Trigger, and keeps the
// contents until the trigger purges them.
func Global() Assigner {
	return Assigner(windowkind.NewGlobal())
}

// Err returns an error if the assigner was created with invalid arguments. In that case no other
// method may be called.
func (a Assigner) Err() error { return assigner(a).Err() }

// Size returns the length of a tumbling or sliding window, or of the longest cumulative window, in
// milliseconds. It returns 0 for the other kinds.
func (a Assigner) Size() int64 { return assigner(a).Size() }

// Slide returns the distance between the ends of two consecutive tumbling, sliding or cumulative
// windows in milliseconds. It returns 0 for the other kinds.
func (a Assigner) Slide() int64 { return assigner(a).Slide() }

// Offset returns the shift of the windows in milliseconds.
func (a Assigner) Offset() int64 { return assigner(a).Offset() }

// String names the assigner and its parameters, as a snapshot stores it: "tumbling(10s)",
// "sliding(1h0m0s,1m0s)", "tumbling(24h0m0s,offset=5h0m0s)", "cumulative(1h0m0s,1m0s)",
// "days(Europe/Paris)", "weeks(UTC,Monday)", "session(10s,processing-time)", "session(per-record)", "count(4,2)",
// "count(3,partial-at-end)", "global()", "custom(per-record)" for By. It returns "invalid" if Err returns an error.
func (a Assigner) String() string { return assigner(a).String() }

// Windows iterates over the windows that cover ts, in ascending order. It yields nothing if ts
// belongs to no window, or if the windows depend on the records, as with sessions, count windows and By.
func (a Assigner) Windows(ts int64) iter.Seq[Span] {
	return func(yield func(Span) bool) {
		for span := range assigner(a).Windows(ts) {
			if !yield(span) {
				return
			}
		}
	}
}
