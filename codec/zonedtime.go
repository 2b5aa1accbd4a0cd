package codec

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/encoding/timetext"
)

// ZonedTime is a time that keeps its time zone when it is stored, as a state's value or as a field at
// any depth. Outside tables, a stored time.Time may keep only its offset, so its AddDate is an hour
// off across a change to daylight-saving time.
//
// In every format, a ZonedTime is text in the style of RFC 9557:
//
//	2026-03-28T12:00:00+01:00[Europe/Berlin]
//
// The rules of the zone come from time.LoadLocation in the process that reads the text; the zone
// "Local" is that process's own. If the rules have changed, the instant stays the same. A zone whose
// offset never changes, such as UTC or a time.FixedZone, is stored as its offset alone.
type ZonedTime struct{ Time time.Time }

// MarshalText implements encoding.TextMarshaler. It fails for a year outside 0 to 9999, for a fixed
// offset that is not whole minutes, and for a zone whose name time.LoadLocation does not know.
func (z ZonedTime) MarshalText() ([]byte, error) {
	t, name := z.Time, z.Time.Location().String()
	start, end := t.ZoneBounds()
	fixed := start.IsZero() && end.IsZero()
	if _, offset := t.Zone(); offset%60 != 0 { // RFC 3339 would drop the seconds and move the instant.
		if fixed {
			return nil, fmt.Errorf("the offset of the time %v is not a whole number of minutes; convert the time to UTC", t)
		}
		t = t.UTC()
	}
	text, err := t.AppendText(make([]byte, 0, len(time.RFC3339Nano)+len(name)+2))
	if err != nil || fixed {
		return text, err
	}
	if _, err := loadZone(name); err != nil {
		return nil, err
	}
	return append(append(append(text, '['), name...), ']'), nil
}

// UnmarshalText implements encoding.TextUnmarshaler. It also reads RFC 3339 without a zone's name, as
// a time with a fixed offset. Empty text is the zero time. An unknown zone is an error.
func (z *ZonedTime) UnmarshalText(text []byte) error {
	if len(text) == 0 { // A restore fills an added field with empty text.
		*z = ZonedTime{}
		return nil
	}
	stamp, suffix, named := bytes.Cut(text, []byte("["))
	name, closed := bytes.CutSuffix(suffix, []byte("]"))
	t, err := time.ParseInLocation(time.RFC3339, string(stamp), time.UTC)
	if err != nil || named != closed {
		return badValue(text, "a time such as 2026-03-28T12:00:00+01:00[Europe/Berlin]")
	}
	if named {
		zone, err := loadZone(string(name))
		if err != nil {
			return err
		}
		t = t.In(zone)
	}
	z.Time = t
	return nil
}

func loadZone(name string) (*time.Location, error) {
	if name == time.Local.String() { // The variable TZ can make this name a path.
		return time.Local, nil
	}
	if name == "" || strings.Contains(name, ".") || strings.Contains(name, "//") {
		return nil, badValue([]byte(name), "the name of a time zone, such as Europe/Berlin")
	}
	zone := timetext.LoadZone(name)
	if zone == nil {
		return nil, badValue([]byte(name), `a known time zone, such as Europe/Berlin; if the machine has no zone database, import _ "time/tzdata"`)
	}
	return zone, nil
}
