package avroread

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/internal/unixtime"
	"github.com/weirstream/weir/internal/base/printable"
)

// unit describes an integer that stands for a time.
type unit struct {
	// kind is the type on which the Avro library knows the logical type, or "".
	kind string
	step time.Duration
	// instant is true if the integer counts from 1970, and false if it is a length of time.
	instant bool
}

const day = 24 * time.Hour

var units = map[string]unit{
	"date":                   {"int", day, true},
	"timestamp-millis":       {"long", time.Millisecond, true},
	"timestamp-micros":       {"long", time.Microsecond, true},
	"timestamp-nanos":        {"long", time.Nanosecond, true},
	"local-timestamp-millis": {"long", time.Millisecond, true},
	"local-timestamp-micros": {"long", time.Microsecond, true},
	"local-timestamp-nanos":  {"long", time.Nanosecond, true},
	"time-millis":            {"int", time.Millisecond, false},
	"time-micros":            {"long", time.Microsecond, false},
	"time-nanos":             {"", time.Nanosecond, false},
}

const microDuration = "io.debezium.time.MicroDuration"

// connectUnits gives the logical types of the times of Kafka Connect and Debezium.
var connectUnits = map[string]string{
	"org.apache.kafka.connect.data.Date":      "date",
	"org.apache.kafka.connect.data.Time":      "time-millis",
	"org.apache.kafka.connect.data.Timestamp": "timestamp-millis",
	"io.debezium.time.Date":                   "date",
	"io.debezium.time.Time":                   "time-millis",
	"io.debezium.time.MicroTime":              "time-micros",
	"io.debezium.time.NanoTime":               "time-nanos",
	"io.debezium.time.Timestamp":              "timestamp-millis",
	"io.debezium.time.MicroTimestamp":         "timestamp-micros",
	"io.debezium.time.NanoTimestamp":          "timestamp-nanos",
	"io.debezium.time.NanoDuration":           "time-nanos",
	microDuration:                             "time-micros",
}

// connectLayouts gives the layouts of Debezium's times in text that are not RFC 3339.
var connectLayouts = map[string]string{
	"io.debezium.time.IsoDate":   "2006-01-02Z07:00",
	"io.debezium.time.IsoTime":   "15:04:05Z07:00",
	"io.debezium.time.ZonedTime": "15:04:05Z07:00",
}

// ConnectUnit returns the unit of a time of Kafka Connect that is a number, or 0 for any other name.
// instant is true if the number counts from 1970, and false if it is a length of time.
func ConnectUnit(name string) (step time.Duration, instant bool) {
	u := units[connectUnits[name]]
	return u.step, u.instant
}

// ConnectLayout returns the layout of a time of Debezium that is text, or "" for any other name.
func ConnectLayout(name string) string {
	if name == "io.debezium.time.ZonedTimestamp" || name == "io.debezium.time.IsoTimestamp" {
		return time.RFC3339
	}
	return connectLayouts[name]
}

// timeType returns the logical type of the time that an integer stands for, or "".
func (n *node) timeType() string {
	if units[n.logical].step != 0 {
		return n.logical
	}
	return connectUnits[n.connect]
}

// bindUnixTime reads an int or a long into one of the epoch types of package codec. An
// integer without a unit counts in the unit of t.
func (b *binder) bindUnixTime(schema object, n *node, t reflect.Type) any {
	step, u := unixtime.Unit(t), units[n.timeType()]
	if u.step == 0 {
		u = unit{step: step, instant: true}
	}
	if !u.instant {
		return b.refuse(fmt.Errorf("a %s does not fit %s; use time.Duration", n.timeType(), t))
	}
	return b.convert(schema, func(raw any) (any, error) {
		at, err := u.toTime(reflect.ValueOf(raw).Int(), timeType)
		if err != nil {
			return nil, err
		}
		if step == time.Second {
			return unixtime.Seconds(at.(time.Time))
		}
		count, err := unixtime.Count(at.(time.Time), step)
		if step == time.Millisecond {
			return codec.UnixMillis(count), err
		}
		return codec.UnixMicros(count), err
	})
}

// bindInteger reads an int or a long. Its unit is the logical type, else the type in Kafka
// Connect, else the one in the tag.
func (b *binder) bindInteger(schema object, n *node, t reflect.Type, tag string) any {
	logical := n.timeType()
	isTime := t == timeType || t == durationType
	if isTime && units[tag].step != 0 {
		logical = cmp.Or(logical, tag)
	}
	u, tagged := units[logical], units[tag]
	switch {
	case u.step == 0 && t == timeType:
		return b.refuse(errors.New(`the schema gives no unit for this time; give it with the tag avro:",timestamp-millis", ` +
			`or timestamp-micros, timestamp-nanos or date`))
	case u.step == 0, t.Kind() == reflect.Interface && logical != n.logical:
	case t == durationType && u.instant && tag != logical:
		return b.refuse(fmt.Errorf("a %s does not fit time.Duration; use time.Time", logical))
	case !isTime && (isInteger(t) || isFloat(t)) && tagged.step != 0 && tagged.step != u.step:
		return b.refuse(fmt.Errorf("it is a %s, but the tag of the field says %s; correct the tag, or use time.Time or time.Duration", logical, tag))
	case u.kind == n.kind:
		schema["logicalType"] = logical
	case t == timeType, t == durationType && !u.instant:
		return b.convert(schema, func(raw any) (any, error) { return u.toTime(reflect.ValueOf(raw).Int(), t) })
	}
	return schema
}

// toTime returns a number of units as a time.Time or a time.Duration.
func (u unit) toTime(n int64, t reflect.Type) (any, error) {
	switch {
	case u.step == day && n == int64(int32(n)):
		return time.Unix(n*int64(day/time.Second), 0).UTC(), nil
	case u.step != day && t == timeType:
		perSecond := int64(time.Second / u.step)
		return time.Unix(n/perSecond, n%perSecond*int64(u.step)).UTC(), nil
	case u.step != day && n <= math.MaxInt64/int64(u.step) && n >= math.MinInt64/int64(u.step):
		return time.Duration(n) * u.step, nil
	}
	return nil, fmt.Errorf("%s times %v overflows %s", printable.Quoted(n), u.step, t)
}

func fractionalMicros(raw any) (any, error) {
	nanos := math.Round(raw.(float64) * float64(time.Microsecond))
	if math.IsNaN(nanos) || math.Abs(nanos) >= math.MaxInt64 {
		return nil, fmt.Errorf("%s microseconds overflow time.Duration", printable.Quoted(raw))
	}
	return time.Duration(nanos), nil
}

// parseTime returns the conversion of text to time.Time. Like the Avro library, it puts a
// time of day on 1 January 1970.
func parseTime(layout string) func(any) (any, error) {
	return func(raw any) (any, error) {
		t, err := time.Parse(layout, raw.(string))
		if err != nil {
			return nil, fmt.Errorf("%s is not a time like %s; read it as a string", printable.Excerpt(raw.(string)), layout)
		}
		if layout[0] != '2' {
			t = t.AddDate(1970, 0, 0)
		}
		return t.UTC(), nil
	}
}
