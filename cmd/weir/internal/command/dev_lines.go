package command

import (
	"bytes"
	"fmt"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/devbroker"
)

// lineFormat describes the lines of weir dev produce: a timestamp, a key and a value. A line has no part whose
// separator is "".
type lineFormat struct{ timeSeparator, keySeparator string }

// parse returns the record of a line, which points into the line. number is for errors.
func (f lineFormat) parse(line []byte, number int) (r devbroker.Record, err error) {
	r.Value = line
	if f.timeSeparator != "" {
		text, rest, found := bytes.Cut(line, []byte(f.timeSeparator))
		if !found {
			return r, fmt.Errorf("line %d has no timestamp separator %q: %s; add a timestamp, or omit --timestamp-separator", number, f.timeSeparator, printable.Excerpt(line))
		}
		if r.Time, err = parseTimestamp(string(text)); err != nil {
			return r, fmt.Errorf("line %d: %w", number, err)
		}
		r.Value = rest
	}
	if f.keySeparator != "" {
		var found bool
		if r.Key, r.Value, found = bytes.Cut(r.Value, []byte(f.keySeparator)); !found {
			return r, fmt.Errorf("line %d has no key separator %q: %s; add a key, or omit --key-separator", number, f.keySeparator, printable.Excerpt(line))
		}
	}
	return r, nil
}

func parseTimestamp(text string) (time.Time, error) {
	if millis, err := strconv.ParseInt(text, 10, 64); err == nil {
		t := time.UnixMilli(millis).UTC()
		return t, devbroker.CheckTime(t)
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return t, fmt.Errorf("invalid timestamp %s; write it as 2026-01-01T12:00:00Z or in milliseconds since 1970, with a separator that it does not contain", printable.Excerpt(text))
	}
	return t, devbroker.CheckTime(t)
}
