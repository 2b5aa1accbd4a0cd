//go:build long

package file

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
)

type wrappedTimestamp struct{ codec.Timestamp }

// ownTimestamp reads a year.
type ownTimestamp struct{ codec.Timestamp }

func (o *ownTimestamp) UnmarshalText(text []byte) (err error) {
	o.Time, err = time.Parse("2006", string(text))
	return err
}

func TestTimeZoneAppliesToEveryTime(t *testing.T) {
	type sale struct {
		Plain   time.Time
		Value   codec.Timestamp
		Pointer *codec.Timestamp
		Wrapped wrappedTimestamp
		Own     ownTimestamp
	}
	format := CSV[sale](TimeZone(time.FixedZone("JST", 9*3600)), DayFirst())
	for text, utc := range map[string]string{
		"2026-03-01 12:00:00": "03-01 03:00", "2026-03-01T12:00": "03-01 03:00", "01/03/2026 12:00": "03-01 03:00",
		"2026-03-01": "02-28 15:00", "2026-03-01 12:00:00 +02": "03-01 10:00", "2026-03-01 12:00Z": "03-01 12:00",
	} {
		s := read(t, source(format, "plain,value,pointer,wrapped,own\n"+strings.Repeat(text+",", 4)+"1999\n"))[0]
		for i, got := range []time.Time{s.Plain, s.Value.Time, s.Pointer.Time, s.Wrapped.Time} {
			if got.UTC().Format("01-02 15:04") != utc {
				t.Errorf("field %d reads %s as %v, want %s UTC", i, text, got, utc)
			}
		}
		if s.Own.Year() != 1999 {
			t.Errorf("a type with its own method reads %v", s.Own)
		}
	}
}

func TestTimestampConfirmsUTC(t *testing.T) {
	type sale struct{ At codec.Timestamp }
	const content = "at\n2026-03-01 12:00:00\n1 Mar 2026 12:00\n"
	noon := sale{codec.Timestamp{Time: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}}
	want(t, read(t, source(CSV[sale](), content)), noon, noon)
	if log := warningsOf(t, source(CSV[sale](), content)); strings.Contains(log, "WARN") {
		t.Errorf("logged %s", log)
	}
}
