package postgres

import (
	"testing"
	"time"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"
)

// The fast path for timestamps must agree with the driver on each text that the driver accepts.
func FuzzTimestamp(f *testing.F) {
	for _, text := range []string{
		"2024-02-29 23:59:59.000001+00", "0001-01-01 00:00:00+00", "0044-03-15 12:00:00+00 BC", "12026-01-02 03:04:05+00",
		"2026-01-02 03:04:05.5+05:30", "2026-01-02 03:04:05+00:30", "2026-01-02 03:04:05.25", "0044-03-15 12:00:00 BC", "2026-01-02",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, oid := range []uint32{pgtype.TimestamptzOID, pgtype.TimestampOID, pgtype.DateOID} {
			var got, want time.Time
			driver := parsers{pgtype.NewMap()}.driver(timeType, oid)
			err := timeParser(driver)(text, unsafe.Pointer(&got))
			if driver(text, unsafe.Pointer(&want)) != nil {
				continue
			}
			// The server prints no fraction of a microsecond, and the driver rounds it.
			if err != nil || got.Sub(want).Abs() >= time.Microsecond || got.Location() != time.UTC {
				t.Errorf("%q of type %d is read as %v, %v; want %v", text, oid, got, err, want)
			}
		}
	})
}
