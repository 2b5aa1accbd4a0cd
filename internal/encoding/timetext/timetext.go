// Package timetext writes and reads a time of any year as text. The text is RFC 3339 with nanoseconds,
// except that the year may have a minus sign and more than four digits. The year 0 is 1 BC.
package timetext

import (
	"bytes"
	"strconv"
	"time"
)

// Append appends the text of t. If RFC 3339 cannot express the offset, the time is written in UTC.
func Append(dst []byte, t time.Time) []byte {
	if _, offset := t.Zone(); offset%60 != 0 || offset <= -secondsPerDay || offset >= secondsPerDay {
		t = t.UTC()
	}
	return t.AppendFormat(dst, time.RFC3339Nano)
}

// AppendStandard appends the text of time.Time.MarshalText, which drops the seconds of an offset. For the
// times that MarshalText refuses, it equals Append.
func AppendStandard(dst []byte, t time.Time) []byte {
	if out, err := AppendRFC3339(dst, t); err == nil {
		return out
	}
	return Append(dst, t)
}

// Parse is the inverse of Append. For a year from 0 to 9999 it equals time.Time.UnmarshalText.
func Parse(text []byte) (t time.Time, err error) {
	if t, err = ParseRFC3339(text); err == nil || len(text) == 0 {
		return t, err
	}
	end := 1 + bytes.IndexByte(text[1:], '-')
	year, yearErr := strconv.Atoi(string(text[:end]))
	if yearErr != nil || 0 <= year && year <= 9999 {
		return time.Time{}, err
	}
	// The calendar repeats every 400 years.
	similar := 2000 + year%400
	near, nearErr := time.ParseInLocation(time.RFC3339, strconv.Itoa(similar)+string(text[end:]), time.UTC)
	if t = near.AddDate(year-similar, 0, 0); nearErr != nil || t.Year() != year {
		return time.Time{}, err
	}
	return t, nil
}
