package file

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
)

// dateOrder selects whether the day or the month comes first in a date that ends with the year.
type dateOrder int

const (
	eitherFirst dateOrder = iota
	dayFirst
	monthFirst
)

var (
	clearDates = []string{
		"2006-1-2", "2006/1/2", "2006.1.2", "2-Jan-2006", "2 Jan 2006", "2 January 2006", "Jan 2, 2006", "January 2, 2006",
		"Jan 2 2006", "Mon, 2 Jan 2006", "Monday, January 2, 2006",
	}
	// A two-digit year could also come first, so it is read only if the order is set.
	longDates = [...][]string{
		dayFirst:   {"2/1/2006", "2.1.2006", "2-1-2006"},
		monthFirst: {"1/2/2006", "1.2.2006", "1-2-2006"},
	}
	shortDates = [...][]string{
		dayFirst:   {"2/1/06", "2.1.06", "2-1-06", "2-Jan-06"},
		monthFirst: {"1/2/06", "1.2.06", "1-2-06", "2-Jan-06"},
	}
	clocks   = []string{"15:04:05", "15:04"}
	clocks12 = []string{"3:04:05", "3:04"}
	offsets  = []string{"-07:00", "-07", "-0700", "-07:00:00"}

	errNoTime = errors.New("is not a timestamp such as 2026-03-01 12:00:05+01:00; for other forms use a type with an UnmarshalText method")
	errOrder  = errors.New("does not show the order of day and month; set file.DayFirst or file.MonthFirst")
)

// timeParser reads timestamps as databases, data frames and spreadsheets write them.
type timeParser struct {
	order dateOrder
	zone  *time.Location // nil: not set
	warn  func(string)   // nil once it has been called
}

func (p *timeParser) parse(s string) (t time.Time, err error) {
	if len(s) > 10 && s[10] == 'T' && t.UnmarshalText([]byte(s)) == nil {
		return t, nil
	}
	trimmed := strings.TrimSpace(s)
	if trimmed == "" {
		return t, errEmpty
	}
	if t, err = p.parseParts(trimmed); err != nil {
		return t, fmt.Errorf("%s %w", printable.Excerpt(s), err)
	}
	return t, nil
}

func (p *timeParser) parseParts(s string) (time.Time, error) {
	const longest = 100
	if len(s) > longest {
		return time.Time{}, errNoTime
	}
	date, clock := s, ""
	if colon := strings.IndexByte(s, ':'); colon >= 0 {
		i := strings.LastIndexAny(s[:colon], " Tt")
		if i < 0 {
			return time.Time{}, errNoTime
		}
		date, clock = strings.TrimRight(s[:i], ", "), s[i+1:]
	}
	wall, err := p.parseDate(date)
	if err != nil {
		return wall, err
	}
	sinceMidnight, zone, ok := parseClock(clock)
	if !ok {
		return wall, errNoTime
	}
	return p.inZone(wall.Add(sinceMidnight), zone)
}

func parseAny(layouts []string, s string) (time.Time, bool) {
	for _, layout := range layouts {
		if t, err := time.ParseInLocation(layout, s, time.UTC); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

func (p *timeParser) parseDate(s string) (time.Time, error) {
	for _, layouts := range [...][]string{longDates[p.order], clearDates, shortDates[p.order]} {
		if t, ok := parseAny(layouts, s); ok {
			return t, nil
		}
	}
	day, isDay := parseAny(longDates[dayFirst], s)
	month, isMonth := parseAny(longDates[monthFirst], s)
	_, isShortDay := parseAny(shortDates[dayFirst], s)
	_, isShortMonth := parseAny(shortDates[monthFirst], s)
	switch {
	case !isDay && !isMonth && !isShortDay && !isShortMonth:
		return day, errNoTime
	case p.order != eitherFirst:
		return day, errors.New("has day and month in the other order than file.DayFirst or file.MonthFirst specifies")
	case isDay && (!isMonth || day.Equal(month)):
		return day, nil
	case isMonth && !isDay:
		return month, nil
	}
	return day, errOrder
}

// parseClock reads a time of day, which may be empty, and returns what follows it.
func parseClock(s string) (sinceMidnight time.Duration, rest string, ok bool) {
	if s == "" {
		return 0, "", true
	}
	rest = strings.TrimLeft(s, "0123456789:.,")
	clock, layouts := s[:len(s)-len(rest)], clocks
	rest = strings.ToUpper(strings.TrimSpace(rest))
	am, pm := strings.HasPrefix(rest, "AM"), strings.HasPrefix(rest, "PM")
	if am || pm {
		rest, layouts = strings.TrimSpace(rest[2:]), clocks12
	}
	t, ok := parseAny(layouts, clock)
	sinceMidnight = t.Sub(time.Date(0, time.January, 1, 0, 0, 0, 0, time.UTC))
	if am || pm {
		sinceMidnight %= 12 * time.Hour
	}
	if pm {
		sinceMidnight += 12 * time.Hour
	}
	return sinceMidnight, rest, ok
}

// inZone returns the instant at which the clocks of a zone show wall, which is given in UTC.
func (p *timeParser) inZone(wall time.Time, zone string) (time.Time, error) {
	switch zone {
	case "Z", "UTC", "GMT", "+00", "+00:00", "+0000", "+0000 UTC":
		return wall, nil
	case "":
		if p.zone == nil && p.warn != nil {
			p.warn("file source reads CSV timestamps without an offset as UTC; file.TimeZone sets their zone")
			p.warn = nil
		}
	}
	if zone != "" && (zone[0] == '+' || zone[0] == '-') {
		t, ok := parseAny(offsets, zone)
		if !ok {
			return wall, errNoTime
		}
		_, offset := t.Zone()
		return wall.Add(-time.Duration(offset) * time.Second).In(t.Location()), nil
	}
	if p.zone == nil && zone == "" {
		return wall, nil
	}
	return p.local(wall, zone)
}

// local is inZone for the configured zone. abbreviation may be empty.
func (p *timeParser) local(wall time.Time, abbreviation string) (time.Time, error) {
	var found time.Time
	readings := 0
	for _, days := range [...]int{-1, 1} { // the offsets before and after a change of the clocks
		if p.zone == nil {
			break
		}
		_, offset := wall.AddDate(0, 0, days).In(p.zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(p.zone)
		name, actual := t.Zone()
		if actual == offset && (abbreviation == "" || strings.EqualFold(name, abbreviation)) && (readings == 0 || !t.Equal(found)) {
			found, readings = t, readings+1
		}
	}
	switch {
	case readings == 1:
		return found, nil
	case abbreviation != "":
		return wall, fmt.Errorf("ends with %s, which is not an offset; file.TimeZone sets the zone that an abbreviation belongs to", printable.Excerpt(abbreviation))
	}
	return wall, fmt.Errorf("is skipped or repeated by a change of the clocks in %s (file.TimeZone); write it with an offset", p.zone)
}
