package timetext

import (
	"encoding/binary"
	"time"
)

// The functions of this file handle the common times in UTC themselves, and leave all others to package time.

const (
	secondsPerDay = 24 * 60 * 60
	// year10000 is the first Unix time that RFC 3339 cannot express.
	year10000 = 253402300800
	// wholeSeconds is the length of a text before its fraction and its zone.
	wholeSeconds = len("2006-01-02T15:04:05")
)

// AppendRFC3339 equals time.Time.AppendText, but is faster.
func AppendRFC3339(dst []byte, t time.Time) ([]byte, error) {
	if !isCommon(t) {
		return t.AppendText(dst)
	}
	year, month, day := t.Date()
	clock := uint32(uint64(t.Unix()) % secondsPerDay)
	dst = append(dst, "0000-00-00T00:00"...)
	dst = append(dst, ":00"...)
	text := (*[wholeSeconds]byte)(dst[len(dst)-wholeSeconds:])
	putPair(text[0:], uint32(year)/100)
	putPair(text[2:], uint32(year)%100)
	putPair(text[5:], uint32(month))
	putPair(text[8:], uint32(day))
	putPair(text[11:], clock/3600)
	putPair(text[14:], clock/60%60)
	putPair(text[17:], clock%60)
	if nanos := uint32(t.Nanosecond()); nanos > 0 {
		dst = append(dst, '.')
		for ; nanos > 0; nanos = nanos % 1e8 * 10 {
			dst = append(dst, '0'+byte(nanos/1e8))
		}
	}
	return append(dst, 'Z'), nil
}

// isCommon reports whether t has no offset and a year from 1970 to 9999.
func isCommon(t time.Time) bool {
	if t.Location() != time.UTC {
		if _, offset := t.Zone(); offset != 0 {
			return false
		}
	}
	return uint64(t.Unix()) < year10000
}

// putPair writes n < 100 as two digits.
func putPair(text []byte, n uint32) {
	tens := n * 103 >> 10
	binary.LittleEndian.PutUint16(text, uint16('0'+tens|('0'+n-10*tens)<<8))
}

// ParseRFC3339 equals time.Time.UnmarshalText, but is faster.
func ParseRFC3339(text []byte) (t time.Time, err error) {
	if seconds, nanos, ok := parseCommon(text); ok {
		return time.Unix(seconds, nanos).UTC(), nil
	}
	err = t.UnmarshalText(text)
	return t, err
}

// daysBefore holds the days before each month of a year that is not a leap year.
var daysBefore = [...]uint32{0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365}

// parseCommon returns the Unix time of a text in UTC from 1970 to 2099, when every fourth year is a leap year.
// It declines 29 February.
func parseCommon(text []byte) (seconds, nanos int64, ok bool) {
	if len(text) <= wholeSeconds || text[len(text)-1] != 'Z' ||
		text[4] != '-' || text[7] != '-' || text[10] != 'T' || text[13] != ':' || text[16] != ':' {
		return 0, 0, false
	}
	year, month, day := 100*pair(text[0:])+pair(text[2:]), pair(text[5:]), pair(text[8:])
	hour, minute, second := pair(text[11:]), pair(text[14:]), pair(text[17:])
	if year < 1970 || year > 2099 || month < 1 || month > 12 || day < 1 || day > daysBefore[month]-daysBefore[month-1] ||
		hour > 23 || minute > 59 || second > 59 {
		return 0, 0, false
	}
	days := 365*(year-1970) + (year-1969)/4 + daysBefore[month-1] + day - 1
	if year%4 == 0 && month > 2 {
		days++
	}
	nanos, ok = parseFraction(text[wholeSeconds : len(text)-1])
	return int64(days)*secondsPerDay + int64(3600*hour+60*minute+second), nanos, ok
}

// pair returns the value of two digits. For other characters, the result is too large for any part of a time.
func pair(text []byte) uint32 {
	tens, ones := text[0]-'0', text[1]-'0'
	if tens > 9 || ones > 9 {
		return 10000
	}
	return 10*uint32(tens) + uint32(ones)
}

// parseFraction reads an empty text, or a point and up to nine digits.
func parseFraction(text []byte) (nanos int64, ok bool) {
	if len(text) < 2 || len(text) > 10 || text[0] != '.' {
		return 0, len(text) == 0
	}
	unit := uint32(1e9)
	for _, c := range text[1:] {
		if c-'0' > 9 {
			return 0, false
		}
		unit /= 10
		nanos += int64(uint32(c-'0') * unit)
	}
	return nanos, true
}
