package humanize

import (
	"math"
	"testing"
	"time"
)

func TestFormats(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{Thousands(0), "0"}, {Thousands(999), "999"}, {Thousands(1000), "1,000"}, {Thousands(-123456), "-123,456"}, {Thousands(-1234567), "-1,234,567"},
		{Count(0, "record"), "0 records"}, {Count(1, "record"), "1 record"}, {Count(int64(2000), "record"), "2,000 records"},
		{Rate(0.4), "0/s"}, {Rate(9999), "9999/s"}, {Rate(81_300), "81.3 k/s"}, {Rate(1_204_000), "1.20 M/s"},
		{Size(999), "999 B"}, {Size(1500), "1.5 kB"}, {Size(2_500_000), "2.5 MB"}, {Size(7_100_000_000), "7.1 GB"}, {Size(2e12), "2000.0 GB"},
		{BinarySize(1023), "1023 B"}, {BinarySize(1536), "1.5 KiB"}, {BinarySize(3 << 40), "3.0 TiB"},
		{Duration(123456 * time.Microsecond), "123ms"}, {Duration(12345 * time.Millisecond), "12.3s"}, {Duration(90*time.Second + time.Millisecond), "1m30s"},
		{Age(-5), "0 s"}, {Age(200_000), "3 min 20 s"}, {Age(3_660_000), "1 h 1 min"}, {Age(90_000_000), "1 d 1 h"},
		{EventTime(1500), "1970-01-01T00:00:01.5Z"}, {EventTime(math.MinInt64), "none"},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}
