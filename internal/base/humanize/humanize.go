// Package humanize formats numbers, sizes and times for logs, errors and text output.
// The results are for people; nothing parses them.
package humanize

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

// Thousands returns n with commas, as in "1,234,567".
func Thousands(n int64) string {
	s := strconv.FormatInt(n, 10)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Count returns n with a noun whose plural ends in s, as in "1 record" and "2 records".
func Count[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return Thousands(int64(n)) + " " + noun
}

// Rate returns a rate per second, as in "81.3 k/s".
func Rate(perSecond float64) string {
	switch {
	case perSecond >= 1e6:
		return fmt.Sprintf("%.2f M/s", perSecond/1e6)
	case perSecond >= 1e4:
		return fmt.Sprintf("%.1f k/s", perSecond/1e3)
	}
	return fmt.Sprintf("%.0f/s", perSecond)
}

// Size returns a size in powers of 1,000, as in "2.5 MB".
func Size(bytes int64) string { return size(bytes, 1000, "kB", "MB", "GB") }

// BinarySize returns a size in powers of 1,024, as in "2.5 MiB".
func BinarySize(bytes int64) string { return size(bytes, 1024, "KiB", "MiB", "GiB", "TiB") }

func size(bytes int64, base float64, units ...string) string {
	if float64(bytes) < base {
		return fmt.Sprintf("%d B", bytes)
	}
	f := float64(bytes) / base
	for f >= base && len(units) > 1 {
		f, units = f/base, units[1:]
	}
	return fmt.Sprintf("%.1f %s", f, units[0])
}

// Duration returns d with about three significant digits, as in "12.3s".
func Duration(d time.Duration) string {
	switch {
	case d >= time.Minute:
		return d.Round(time.Second).String()
	case d >= time.Second:
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Millisecond).String()
}

// Age returns a number of milliseconds in at most two units, as in "3 min 20 s". A
// negative number counts as zero.
func Age(millis int64) string {
	s := max(millis, 0) / 1000
	switch {
	case s < 60:
		return fmt.Sprintf("%d s", s)
	case s < 60*60:
		return fmt.Sprintf("%d min %d s", s/60, s%60)
	case s < 24*60*60:
		return fmt.Sprintf("%d h %d min", s/3600, s/60%60)
	}
	return fmt.Sprintf("%d d %d h", s/86400, s/3600%24)
}

// EventTime returns milliseconds since the epoch as an RFC 3339 time in UTC. It returns
// "none" for math.MinInt64, which stands for a missing timestamp or watermark.
func EventTime(millis int64) string {
	if millis == math.MinInt64 {
		return "none"
	}
	return time.UnixMilli(millis).UTC().Format(time.RFC3339Nano)
}
