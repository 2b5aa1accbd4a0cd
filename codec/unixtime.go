package codec

import (
	"math"
	"time"
)

// The range of epoch times, in seconds: the years 0 to 9999. A larger number is almost
// always in a smaller unit.
const (
	firstUnixSecond = -62167219200
	endUnixSecond   = 253402300800
)

// UnixSeconds is a field type for a time in seconds since 1970-01-01 UTC, which may have
// a fraction. It is read from a JSON number, from a number in quotes and from text such
// as a CSV cell, and is written as a number. A time outside the years 0 to 9999 is an
// error when it is read. JSON null leaves the field unchanged.
//
// The value 0 stands for a missing time, because a field that the input lacks has that value.
type UnixSeconds float64

// UnixMillis is like UnixSeconds for whole milliseconds. A fraction other than zero is
// an error.
type UnixMillis int64

// UnixMicros is like UnixSeconds for whole microseconds. A fraction other than zero is
// an error.
type UnixMicros int64

// Time returns the time in UTC, rounded to a microsecond. For 0 it returns the zero time.
func (u UnixSeconds) Time() time.Time {
	if u == 0 {
		return time.Time{}
	}
	seconds, fraction := math.Modf(float64(u))
	return time.Unix(int64(seconds), int64(math.Round(fraction*1e6))*1e3).UTC()
}

// Time returns the time in UTC. For 0 it returns the zero time.
func (u UnixMillis) Time() time.Time {
	if u == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(u)).UTC()
}

// Time returns the time in UTC. For 0 it returns the zero time.
func (u UnixMicros) Time() time.Time {
	if u == 0 {
		return time.Time{}
	}
	return time.UnixMicro(int64(u)).UTC()
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (u *UnixSeconds) UnmarshalText(text []byte) error {
	v, ok := parseFloat(text)
	if !ok || v < firstUnixSecond || v >= endUnixSecond {
		return badNumber(text, "a time in seconds since 1970 and before the year 10000; for other units use codec.UnixMillis or codec.UnixMicros, for text codec.Timestamp")
	}
	*u = UnixSeconds(v)
	return nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (u *UnixMillis) UnmarshalText(text []byte) error {
	v, ok := parseInteger(text)
	if !ok || v < firstUnixSecond*1e3 || v >= endUnixSecond*1e3 {
		return badNumber(text, "a time in whole milliseconds since 1970 and before the year 10000; for other units use codec.UnixSeconds or codec.UnixMicros, for text codec.Timestamp")
	}
	*u = UnixMillis(v)
	return nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (u *UnixMicros) UnmarshalText(text []byte) error {
	v, ok := parseInteger(text)
	if !ok || v < firstUnixSecond*1e6 || v >= endUnixSecond*1e6 {
		return badNumber(text, "a time in whole microseconds since 1970 and before the year 10000; for other units use codec.UnixSeconds or codec.UnixMillis, for nanoseconds int64, for text codec.Timestamp")
	}
	*u = UnixMicros(v)
	return nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (u *UnixSeconds) UnmarshalJSON(src []byte) error { return unmarshalScalar(src, u) }

// UnmarshalJSON implements json.Unmarshaler.
func (u *UnixMillis) UnmarshalJSON(src []byte) error { return unmarshalScalar(src, u) }

// UnmarshalJSON implements json.Unmarshaler.
func (u *UnixMicros) UnmarshalJSON(src []byte) error { return unmarshalScalar(src, u) }
