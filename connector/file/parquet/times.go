package parquet

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"strings"
	"time"

	"github.com/weirstream/weir/connector/internal/unixtime"
	"github.com/weirstream/weir/internal/base/printable"
)

const (
	day           = 24 * time.Hour
	secondsPerDay = 24 * 60 * 60
	// julianEpoch is the Julian day of 1970-01-01.
	julianEpoch = 2440588
	// leastNanos is in April 1970. A smaller count is likely to be in another unit.
	leastNanos = 1e16
	timeOfDay  = "15:04:05.999999999"
)

// instantAt returns the time that is a count of units after 1970, in UTC.
func instantAt(count int64, unit time.Duration) (time.Time, error) {
	if unit < time.Second {
		perSecond := int64(time.Second / unit)
		return time.Unix(count/perSecond, count%perSecond*int64(unit)).UTC(), nil
	}
	seconds := int64(unit / time.Second)
	if most := math.MaxInt64 / 2 / seconds; count > most || count < -most {
		return time.Time{}, fmt.Errorf("%d is out of the range of time.Time; make the field an int64", count)
	}
	return time.Unix(count*seconds, 0).UTC(), nil
}

// epochUnit returns the unit of the tag option timestamp or date, or 0.
func epochUnit(tag tag) (time.Duration, error) {
	if tag.has("date") {
		return day, nil
	}
	return tag.unit("timestamp", time.Millisecond)
}

// instantOf returns how a column is read as a point in time, or nil.
func instantOf(n *node, tag tag) (getter[time.Time], error) {
	unit, err := epochUnit(tag)
	if err != nil {
		return nil, err
	}
	switch n.kind {
	case kindTimestamp:
		unit = n.unit
	case kindDate:
		unit = day
	case kindInt96:
		return func(v []byte) (time.Time, error) {
			return time.Unix((signed(v[8:])-julianEpoch)*secondsPerDay, int64(binary.LittleEndian.Uint64(v))).UTC(), nil
		}, nil
	case kindString, kindBinary:
		return parseInstant, nil
	case kindInt:
		if unit == 0 {
			return assumeNanos, nil
		}
	default:
		return nil, nil
	}
	if tag.has("date") && n.kind == kindTimestamp {
		return func(v []byte) (time.Time, error) {
			t, err := instantAt(signed(v), unit)
			return t.Truncate(day), err
		}, nil
	}
	return func(v []byte) (time.Time, error) { return instantAt(signed(v), unit) }, nil
}

func assumeNanos(v []byte) (time.Time, error) {
	count := signed(v)
	if count != 0 && count > -leastNanos && count < leastNanos {
		return time.Time{}, fmt.Errorf("the integer %d has no unit of time; give one with a tag option such as timestamp(millisecond) or date", count)
	}
	return instantAt(count, time.Nanosecond)
}

var instantLayouts = []string{time.DateOnly, time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07"}

func parseInstant(v []byte) (time.Time, error) {
	s := strings.Replace(string(v), " ", "T", 1)
	for _, layout := range instantLayouts {
		if t, err := time.Parse(layout, s); err == nil {
			return t.UTC(), nil
		}
	}
	return time.Time{}, fmt.Errorf("%s is not a date or time in ISO 8601; make the field a string", printable.Excerpt(v))
}

// ticksOf returns how a column becomes a count of the unit in an integer field's
// tag. It returns nil if the tag has no unit or the column is a plain number.
func ticksOf(n *node, field tag) (getter[integer], error) {
	unit, err := field.unit("time", time.Millisecond)
	if err != nil {
		return nil, err
	}
	if unit != 0 {
		return spanOf(n, unit), nil
	}
	if unit, err = epochUnit(field); err != nil || unit == 0 || n.kind == kindInt {
		return nil, err
	}
	get, err := instantOf(n, tag{})
	if get == nil {
		return nil, err
	}
	return func(v []byte) (integer, error) {
		if n.isText() {
			if count, err := parseInteger(string(v)); err == nil {
				return count, nil
			}
		}
		t, err := get(v)
		if err != nil {
			return integer{}, err
		}
		if unit == day {
			return integerFrom(t.Truncate(day).Unix() / secondsPerDay), nil
		}
		count := t.Unix()*int64(time.Second/unit) + int64(t.Nanosecond())/int64(unit)
		if back, err := instantAt(count, unit); err != nil || back.Unix() != t.Unix() {
			return integer{}, fmt.Errorf("%s is out of the range of the tag's unit; choose a larger unit or make the field a time.Time", t.Format(time.RFC3339))
		}
		return integerFrom(count), nil
	}, nil
}

// mayBeTime reports whether a column holds times or signed integers.
func (n *node) mayBeTime() bool {
	switch n.kind {
	case kindTimestamp, kindDate, kindInt96, kindTime, kindDuration, kindInterval, kindInt:
		return true
	}
	return false
}

// toUnixTime converts to one of the epoch types of package codec, or returns nil if the
// column is no point in time. An integer without a unit counts in the unit of t.
func toUnixTime(n *node, t reflect.Type, field tag) (converter, error) {
	unit := unixtime.Unit(t)
	tagged, err := epochUnit(field)
	if err != nil {
		return nil, err
	}
	// The sink converts to the unit in the tag, so the tag may also describe the column.
	if tagged != 0 && tagged != unit && (n.kind != kindTimestamp || tagged != n.unit) {
		return nil, fmt.Errorf("the unit in the tag contradicts that of %s; remove the tag option", t)
	}
	get, err := instantOf(n, tag{})
	if n.kind == kindInt {
		get = func(v []byte) (time.Time, error) { return instantAt(signed(v), unit) }
	}
	return via(get, func(dst reflect.Value, at time.Time) error {
		if unit == time.Second {
			seconds, err := unixtime.Seconds(at)
			dst.SetFloat(float64(seconds))
			return err
		}
		count, err := unixtime.Count(at, unit)
		dst.SetInt(count)
		return err
	}), err
}

// spanOf returns how a time of day or a duration becomes a count of unit, or nil.
func spanOf(n *node, unit time.Duration) getter[integer] {
	switch n.kind {
	case kindTime, kindDuration:
		return func(v []byte) (integer, error) { return rescale(integerFrom(signed(v)), n.unit, unit) }
	case kindTimestamp:
		perDay := int64(day / n.unit)
		return func(v []byte) (integer, error) {
			return rescale(integerFrom((signed(v)%perDay+perDay)%perDay), n.unit, unit)
		}
	case kindInterval:
		return func(v []byte) (integer, error) {
			if months := unsigned(v[:4]); months != 0 {
				return integer{}, fmt.Errorf("an interval of %d months has no fixed length; make the field an Interval of parquet-go", months)
			}
			return rescale(integer{abs: unsigned(v[4:8])*secondsPerDay*1000 + unsigned(v[8:])}, time.Millisecond, unit)
		}
	case kindString:
		return func(v []byte) (integer, error) {
			if t, err := time.Parse(timeOfDay, string(v)); err == nil {
				return integerFrom(int64(t.Sub(t.Truncate(day)) / unit)), nil
			}
			return parseInteger(string(v))
		}
	}
	return nil
}

func rescale(count integer, from, to time.Duration) (integer, error) {
	if from < to {
		count.abs /= uint64(to / from)
		return integer{count.abs, count.negative && count.abs != 0}, nil
	}
	factor := uint64(from / to)
	if count.abs > math.MaxUint64/factor {
		return integer{}, fmt.Errorf("%s times %s is out of the field's range; make the field an int64 without a unit", count, from)
	}
	return integer{count.abs * factor, count.negative}, nil
}

// toDuration takes the unit from the column, or else from the tag, or else nanoseconds.
func toDuration(n *node, field tag) (converter, error) {
	if get := spanOf(n, time.Nanosecond); get != nil {
		return via(get, setInteger), nil
	}
	unit, err := field.unit("time", time.Nanosecond)
	if err != nil {
		return nil, err
	}
	get, err := integerOf(n, tag{})
	return via(get, func(dst reflect.Value, count integer) error {
		nanos, err := rescale(count, cmp.Or(unit, time.Nanosecond), time.Nanosecond)
		if err != nil {
			return err
		}
		return setInteger(dst, nanos)
	}), err
}

// timeText writes a date, time or timestamp in ISO 8601.
func timeText(n *node) getter[string] {
	layout := time.RFC3339Nano
	get, _ := instantOf(n, tag{}) // fails only for tags
	switch n.kind {
	case kindDate:
		layout = time.DateOnly
	case kindTime:
		layout, get = timeOfDay, func(v []byte) (time.Time, error) { return instantAt(signed(v), n.unit) }
	}
	return func(v []byte) (string, error) {
		t, err := get(v)
		return t.Format(layout), err
	}
}
