package connectjson

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/internal/avroread"
	"github.com/weirstream/weir/connector/internal/unixtime"
	"github.com/weirstream/weir/internal/encoding/jsonplan"
)

const day = 24 * time.Hour

var (
	errNotInteger = errors.New("its schema demands an integer of 64 bits; check the converter that writes the topic")
	errYear       = errors.New("the time is infinite or outside the years 0 to 9999; read the raw value with an int64, or with a string if it is text")
	errDuration   = errors.New("it does not fit time.Duration, which ends at 292 years; read the raw value with an int64")
)

// isTime reports whether t is time.Time or a time of package codec.
func isTime(t reflect.Type) bool {
	return t == reflect.TypeFor[time.Time]() || t == reflect.TypeFor[codec.Timestamp]() || unixtime.Unit(t) != 0
}

// timeConversion returns the conversion for the logical type with this name. known is false unless that is a time.
func (r *Reader) timeConversion(name string, t target, column string) (_ conversion, known bool) {
	step, instant := avroread.ConnectUnit(name)
	layout := avroread.ConnectLayout(name)
	switch {
	case layout != "":
		return r.textConversion(layout, t), true
	case step == 0:
		return nil, false
	}
	// These types accept any number, and take it for one of their own unit.
	unit := unixtime.Unit(t.Type)
	misreads := instant && unit != 0 && unit != step || !instant && t.Type == durationType && step != time.Nanosecond
	switch {
	case misreads && r.isKey:
		cause := "a field of the key gets Debezium's number in another unit than that of " + t.String()
		return r.differingKey(column, cause, "use int64 for both, or time.Time for a date or a timestamp"), true
	case !misreads && accepts(t.Type, "1", "19783", strconv.FormatInt(int64(54*365*day/step), 10)):
		return nil, true
	case instant:
		return instantConversion(t.Type, step == day, func(raw []byte) (time.Time, error) { return parseCount(raw, step) }), true
	case t.Type == durationType:
		return func(dst, raw []byte) ([]byte, error) {
			d, err := parseDuration(raw, step)
			return strconv.AppendInt(dst, int64(d), 10), err
		}, true
	}
	return choose(t.Type, "a time of day or an interval", "time.Duration", form{`"01:00:00.5"`, inQuotes(func(dst, raw []byte) ([]byte, error) {
		d, err := parseDuration(raw, step)
		return appendClock(dst, d), err
	})}), true
}

// textConversion returns the conversion for a time that the connector writes as text.
func (r *Reader) textConversion(layout string, t target) conversion {
	hasDate, hasClock := layout[0] == '2', layout != "2006-01-02Z07:00"
	parse := func(raw []byte) (time.Time, error) {
		if raw[0] != '"' {
			return time.Time{}, errors.New("its schema demands text; check the converter that writes the topic")
		}
		at, err := time.Parse(layout, string(jsonplan.Unquote(raw)))
		if err != nil {
			return at, fmt.Errorf("it is not a time like %s; use a string", layout)
		}
		if !hasDate {
			at = at.AddDate(1970, 0, 0) // As in Avro.
		}
		return at.UTC(), nil
	}
	switch {
	case accepts(t.Type, strconv.Quote(time.Date(2024, 3, 1, 1, 0, 0, 0, time.UTC).Format(layout))):
		return nil
	case !hasDate && t.Type == durationType:
		return func(dst, raw []byte) ([]byte, error) {
			at, err := parse(raw)
			return strconv.AppendInt(dst, int64(at.Sub(at.Truncate(day))), 10), err
		}
	}
	return instantConversion(t.Type, !hasClock, parse)
}

func instantConversion(t reflect.Type, isDate bool, parse func(raw []byte) (time.Time, error)) conversion {
	if unit := unixtime.Unit(t); unit != 0 {
		return func(dst, raw []byte) ([]byte, error) {
			at, err := parse(raw)
			if err != nil {
				return nil, err
			}
			if unit == time.Second {
				seconds, err := unixtime.Seconds(at)
				return strconv.AppendFloat(dst, float64(seconds), 'f', -1, 64), err
			}
			n, err := unixtime.Count(at, unit)
			return strconv.AppendInt(dst, n, 10), err
		}
	}
	format := func(layout string) conversion {
		return inQuotes(func(dst, raw []byte) ([]byte, error) {
			at, err := parse(raw)
			return at.AppendFormat(dst, layout), err
		})
	}
	forms := []form{{`"2024-03-01T00:00:00Z"`, format(time.RFC3339Nano)}}
	if isDate {
		forms = []form{{`"2024-03-01"`, format(time.DateOnly)}, forms[0]}
	}
	return choose(t, "a date or a timestamp", "time.Time or string", forms...)
}

// parseCount parses a number of steps since 1970.
func parseCount(raw []byte, step time.Duration) (time.Time, error) {
	n, err := strconv.ParseInt(string(raw), 10, 64)
	if err != nil {
		return time.Time{}, errNotInteger
	}
	var seconds, nanos int64
	if step == day {
		seconds = max(min(n, math.MaxInt32), math.MinInt32) * int64(day/time.Second)
	} else {
		perSecond := int64(time.Second / step)
		seconds, nanos = n/perSecond, n%perSecond*int64(step)
	}
	at := time.Unix(seconds, nanos).UTC()
	if year := at.Year(); year < 0 || year > 9999 {
		return at, errYear
	}
	return at, nil
}

// parseDuration parses a number of steps. Old versions of Debezium write an interval as a float.
func parseDuration(raw []byte, step time.Duration) (time.Duration, error) {
	if n, err := strconv.ParseInt(string(raw), 10, 64); err == nil && n <= math.MaxInt64/int64(step) && n >= -math.MaxInt64/int64(step) {
		return time.Duration(n) * step, nil
	}
	if !isNumber(raw) {
		return 0, errNotInteger
	}
	steps, _ := strconv.ParseFloat(string(raw), 64) // The result is infinite if it is out of range.
	if nanos := math.Round(steps * float64(step)); math.Abs(nanos) < math.MaxInt64 {
		return time.Duration(nanos), nil
	}
	return 0, errDuration
}

// appendClock appends a duration as hours, minutes and seconds. There may be more than 24 hours.
func appendClock(dst []byte, d time.Duration) []byte {
	if d < 0 {
		dst, d = append(dst, '-'), -d
	}
	if d < 10*time.Hour {
		dst = append(dst, '0')
	}
	return time.Time{}.Add(d%time.Hour).AppendFormat(strconv.AppendInt(dst, int64(d/time.Hour), 10), ":04:05.999999999")
}
