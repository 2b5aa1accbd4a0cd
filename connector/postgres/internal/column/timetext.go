package column

import (
	"bytes"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// timeTextAppender makes the result of MarshalText follow the rules for a time.Time. The server
// would discard the offset for a timestamp, and also the time of day for a date. It returns inner if
// the column has another type.
func timeTextAppender(inner appendFunc, to catalog.Type) appendFunc {
	e, err := timeEncoder(to)
	isTimeOfDay := to.OID == pgtype.TimeOID || to.OID == pgtype.TimetzOID
	if err != nil && !isTimeOfDay {
		return inner
	}
	var t time.Time
	var encoded []byte
	return func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		out, null, err := inner(dst, p)
		if err != nil || null {
			return out, null, err
		}
		text := out[len(dst):]
		var hasOffset, ok bool
		t, hasOffset, ok = parseTime(string(text))
		switch {
		case isTimeOfDay && ok:
			return dst, false, fmt.Errorf("the column cannot store the date of %s", printable.Excerpt(text))
		case isTimeOfDay, to.OID == pgtype.TimestamptzOID && !hasOffset, !ok && !bytes.Contains(text, []byte(":")):
			return out, false, nil // The server discards nothing.
		case !ok:
			return dst, false, fmt.Errorf("the column might discard a part of %s; return RFC 3339 from MarshalText, or use time.Time", printable.Excerpt(text))
		}
		if encoded, _, err = e.Append(encoded[:0], erased.RefTo(&t)); err != nil {
			return dst, false, err
		}
		return e.Wire.AppendText(dst, encoded), false, nil
	}
}

// parseTime parses a date with a time of day in the usual forms of ISO 8601. A time without an
// offset is in UTC.
func parseTime(text string) (t time.Time, hasOffset, ok bool) {
	for _, layout := range [...]string{"2006-01-02T15:04:05", time.DateTime, "2006-01-02T15:04", "2006-01-02 15:04", "20060102T150405"} {
		for _, offset := range [...]string{"Z07:00", "", "Z0700", "Z07"} {
			if t, err := time.Parse(layout+offset, text); err == nil {
				return t, offset != "", true
			}
		}
	}
	return time.Time{}, false, false
}
