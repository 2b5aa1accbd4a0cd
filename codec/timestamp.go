package codec

import (
	"bytes"
	"time"
)

// Timestamp is a field type for a time as databases and Python write it. It reads
// RFC 3339 and these variants, from JSON strings and from text such as a CSV cell:
//
//	2024-03-01 12:30:00.123456    a space for the T; without a zone the time is in UTC
//	2024-03-01 12:30:00+02        also +0200, +02:00, Z and UTC, with or without a space
//	2024-03-01 12:30              no seconds
//	2024-03-01                    midnight in UTC
//
// It is written as RFC 3339, like time.Time. JSON null leaves the field unchanged.
type Timestamp struct{ time.Time }

// MarshalText implements encoding.TextMarshaler.
func (t Timestamp) MarshalText() ([]byte, error) { return t.Time.MarshalText() }

// UnmarshalJSON implements json.Unmarshaler.
func (t *Timestamp) UnmarshalJSON(src []byte) error { return unmarshalScalar(src, t) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Timestamp) UnmarshalText(text []byte) error {
	var buffer [64]byte
	var v time.Time
	if len(text) > len(buffer) || v.UnmarshalText(appendRFC3339(buffer[:0], text)) != nil {
		return badValue(text, "a time such as 2024-03-01 12:30:00+02:00; for a number use codec.UnixSeconds, codec.UnixMillis or codec.UnixMicros")
	}
	t.Time = v
	return nil
}

// appendRFC3339 rewrites the variants that Timestamp reads. It does not validate them:
// other text gives a result that is not RFC 3339.
func appendRFC3339(dst, text []byte) []byte {
	const date = len(time.DateOnly)
	if len(text) <= date {
		return append(append(dst, text...), "T00:00:00Z"...)
	}
	if text[date] != ' ' && text[date] != 'T' {
		return dst
	}
	end := date + 1
	for end < len(text) && (text[end]-'0' <= 9 || text[end] == ':' || text[end] == '.') {
		end++
	}
	dst = append(append(append(dst, text[:date]...), 'T'), text[date+1:end]...)
	if end == len("2006-01-02 15:04") {
		dst = append(dst, ":00"...)
	}
	zone := bytes.TrimPrefix(text[end:], []byte(" "))
	switch {
	case len(zone) == 0 || string(zone) == "UTC":
		return append(dst, 'Z')
	case len(zone) == len("+02"):
		return append(append(dst, zone...), ":00"...)
	case len(zone) == len("+0200"):
		return append(append(append(dst, zone[:3]...), ':'), zone[3:]...)
	}
	return append(dst, zone...)
}
