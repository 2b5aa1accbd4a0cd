// Package unixtime converts between the times of typed columns and codec.UnixSeconds,
// codec.UnixMillis and codec.UnixMicros.
package unixtime

import (
	"fmt"
	"math"
	"reflect"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/printable"
)

// Unit returns the unit in which t counts, or 0 if t is none of the three types.
func Unit(t reflect.Type) time.Duration {
	switch t {
	case reflect.TypeFor[codec.UnixSeconds]():
		return time.Second
	case reflect.TypeFor[codec.UnixMillis]():
		return time.Millisecond
	case reflect.TypeFor[codec.UnixMicros]():
		return time.Microsecond
	}
	return 0
}

// Seconds returns t as the nearest codec.UnixSeconds. A time outside the years 0 to 9999
// is an error.
func Seconds(t time.Time) (codec.UnixSeconds, error) {
	return codec.UnixSeconds(float64(t.Unix()) + float64(t.Nanosecond())/1e9), checkRange(t)
}

// Count returns t in whole units since 1970. The unit is less than a second. A remainder
// and a time outside the years 0 to 9999 are errors.
func Count(t time.Time, unit time.Duration) (int64, error) {
	if err := checkRange(t); err != nil {
		return 0, err
	}
	nanos := time.Duration(t.Nanosecond())
	if nanos%unit != 0 {
		return 0, fmt.Errorf("%s is more precise than the field's unit of %v; use time.Time, or codec.UnixMicros for microseconds", t.Format(time.RFC3339Nano), unit)
	}
	return t.Unix()*int64(time.Second/unit) + int64(nanos/unit), nil
}

// Convert returns a codec.Timestamp or a value of one of the three types in whole units since 1970.
// The unit is a nanosecond or a multiple of a microsecond. Seconds are first rounded to a
// microsecond. A remainder, an overflow and a time outside the years 0 to 9999 are errors.
func Convert(epoch any, unit time.Duration) (int64, error) {
	if s, ok := epoch.(codec.UnixSeconds); ok && !(firstSecond <= s && s < endSecond) {
		return 0, fmt.Errorf("the time, %s seconds from 1970, is outside the years 0 to 9999", printable.Quoted(s))
	}
	t := instant(epoch)
	if err := checkRange(t); err != nil {
		return 0, err
	}
	micros := t.UnixMicro()
	if unit < time.Microsecond {
		if t.After(time.Unix(0, math.MaxInt64)) || t.Before(time.Unix(0, math.MinInt64)) {
			return 0, fmt.Errorf("%q overflows 64 bits in units of %v; use a larger unit in the schema", t.Format(time.RFC3339Nano), unit)
		}
		return t.UnixNano(), nil
	}
	if micros%unit.Microseconds() != 0 || t.Nanosecond()%1000 != 0 {
		return 0, fmt.Errorf("%s is more precise than the column's unit of %v; round the value, or use a smaller unit in the schema", t.Format(time.RFC3339Nano), unit)
	}
	return micros / unit.Microseconds(), nil
}

// instant returns the time of an argument of Convert.
func instant(epoch any) time.Time {
	if stamp, ok := epoch.(codec.Timestamp); ok {
		return stamp.Time
	}
	if reflect.ValueOf(epoch).IsZero() { // The method Time returns the year 1, but a column must read back as 0.
		return time.Unix(0, 0).UTC()
	}
	return epoch.(interface{ Time() time.Time }).Time()
}

// The years 0 to 9999, in seconds since 1970.
const (
	firstSecond = -62167219200
	endSecond   = 253402300800
)

func checkRange(t time.Time) error {
	if s := t.Unix(); s < firstSecond || s >= endSecond {
		return fmt.Errorf("the time, %s seconds from 1970, is outside the years 0 to 9999; use a type with the unit of the column, or int64", printable.Quoted(s))
	}
	return nil
}
