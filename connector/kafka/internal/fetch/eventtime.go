package fetch

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
)

// eventTimeHeader is kafka.HeaderEventTime. A sink adds it to a record whose timestamp it has replaced.
const eventTimeHeader = "weir.event-time"

// EventTime returns the event time of a record in ms: that of its last header weir.event-time, or else its timestamp.
// It returns connector.NoTimestamp if the record has neither.
func EventTime(r *kgo.Record) int64 {
	var header []byte
	for i := range r.Headers {
		if r.Headers[i].Key == eventTimeHeader {
			header = r.Headers[i].Value
		}
	}
	return chooseEventTime(header, r.Timestamp.UnixMilli())
}

// eventTimeHeader returns the value of the record's last header weir.event-time, or nil.
func (r *record) eventTimeHeader(src []byte) (header []byte) {
	for i, at := int64(0), r.headersAt; i < r.headers; i++ {
		var key, value span
		key, at = parseSpan(src, at)
		value, at = parseSpan(src, at)
		if string(key.in(src)) == eventTimeHeader {
			header = value.in(src)
		}
	}
	return header
}

// chooseEventTime prefers the header if it holds a time that a timestamp could hold too. The results of a global window
// have the end of time, which would make every later record of the reading job late.
func chooseEventTime(header []byte, timestamp int64) int64 {
	if len(header) > 0 {
		millis, err := strconv.ParseInt(string(header), 10, 64)
		if err == nil && millis >= 0 && millis <= maxMillis {
			return millis
		}
	}
	if timestamp < 0 { // Kafka uses -1 for a missing timestamp.
		return connector.NoTimestamp
	}
	return timestamp
}
