package config

import "time"

// The keys for reprocessing, dry runs and scheduled runs.
const (
	StartAt           = "execution.start-at"
	PublishFrom       = "execution.publish-from"
	DryRunDir         = "execution.dry-run.dir"
	DryRunAsyncCalls  = "execution.dry-run.allow-async-calls"
	UntilCaughtUp     = "execution.until-caught-up"
	FailIfInterrupted = "execution.fail-if-interrupted"
	OvertakeQuiet     = "execution.overtake-quiet-inputs"
)

// instant is the kind of a point in time. The value is its text in UTC.
func instant() Kind {
	return Kind{
		Name:    "time",
		Allowed: "a time with a zone and at most milliseconds, such as 2026-03-01T09:00:00Z or 2026-03-01T10:00+01:00, or a date in UTC such as 2026-03-01",
		parse: func(text string) (any, error) {
			for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", time.DateOnly} {
				if t, err := time.Parse(layout, text); err == nil && t.Nanosecond()%1e6 == 0 {
					utc, err := t.UTC().MarshalText() // It fails if the year does not have four digits.
					return string(utc), err
				}
			}
			return nil, errValue
		},
	}
}

// Millis returns the value of a time option in milliseconds since the epoch, or nil if it is not set.
func (s *Set) Millis(key string) *int64 {
	if t, err := time.Parse(time.RFC3339, Get[string](s, key)); err == nil {
		return new(t.UnixMilli())
	}
	return nil
}
