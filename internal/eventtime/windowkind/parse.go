package windowkind

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// The arguments that stand for options and for the functions of SessionBy and By.
const (
	offsetPrefix   = "offset="
	processingText = "processing-time"
	partialText    = "partial-at-end"
	perRecord      = "per-record"
)

// String implements that method of window.Assigner. Snapshots store the text.
func (a Assigner) String() string {
	if a.Err() != nil {
		return "invalid"
	}
	name, args := a.arguments()
	if a.offset != 0 {
		args += "," + offsetPrefix + duration(a.offset).String()
	}
	if a.spec.Processing {
		args += "," + processingText
	}
	if a.spec.Partial {
		args += "," + partialText
	}
	return name + "(" + args + ")"
}

// arguments returns the name of the kind, and the arguments without the options.
func (a *shape) arguments() (name, args string) {
	s := a.spec
	switch s.Kind {
	case Cumulative:
		return "cumulative", fmt.Sprintf("%v,%v", duration(a.size), duration(a.slide))
	case Days:
		return "days", a.zone.String()
	case Weeks:
		return "weeks", a.zone.String() + "," + a.firstDay.String()
	case Months:
		return "months", a.zone.String()
	case Session:
		if s.GapOf != nil {
			return "session", perRecord
		}
		return "session", duration(s.Gap).String()
	case Count:
		if s.Length == s.Step {
			return "count", fmt.Sprint(s.Length)
		}
		return "count", fmt.Sprintf("%d,%d", s.Length, s.Step)
	case Custom:
		return "custom", perRecord
	case Global:
		return "global", ""
	}
	if a.size == a.slide {
		return "tumbling", duration(a.size).String()
	}
	return "sliding", fmt.Sprintf("%v,%v", duration(a.size), duration(a.slide))
}

// Parse is the inverse of Assigner.String. It fails for SessionBy and By, and for a time zone that
// time.LoadLocation does not find.
func Parse(text string) (Assigner, error) {
	name, rest, _ := strings.Cut(text, "(")
	args, closed := strings.CutSuffix(rest, ")")
	parts, opts := cutOptions(strings.Split(args, ","))
	if a := parseKind(name, parts, opts); closed && a.shape != nil {
		return a, a.Err()
	}
	return Assigner{}, fmt.Errorf("invalid window assigner %q: want a result of Assigner.String, such as tumbling(SIZE) or sliding(SIZE,SLIDE)", text)
}

// cutOptions removes the valid options from the end of a list of arguments.
func cutOptions(parts []string) (rest []string, opts []Option) {
	last := func(suffix string) bool { return len(parts) > 1 && parts[len(parts)-1] == suffix }
	partial := last(partialText)
	if partial {
		parts = parts[:len(parts)-1]
	}
	if last(processingText) { // A snapshot can have partialText for these windows too, where it makes no difference.
		parts, opts = parts[:len(parts)-1], append(opts, ProcessingTime())
	} else if partial {
		opts = append(opts, EmitPartialAtEnd())
	}
	if text, ok := strings.CutPrefix(parts[len(parts)-1], offsetPrefix); ok {
		if d, err := time.ParseDuration(text); err == nil {
			parts, opts = parts[:len(parts)-1], append(opts, Offset(d))
		}
	}
	return parts, opts
}

// parseKind returns the zero Assigner if the name or the arguments are malformed.
func parseKind(name string, parts []string, opts []Option) Assigner {
	d, n := parseAll(parts, time.ParseDuration), parseAll(parts, strconv.Atoi)
	switch {
	case name == "tumbling" && len(d) == 1:
		return NewSliding(d[0], d[0], opts)
	case name == "sliding" && len(d) == 2:
		return NewSliding(d[0], d[1], opts)
	case name == "cumulative" && len(d) == 2:
		return NewCumulative(d[0], d[1], opts)
	case name == "session" && len(d) == 1:
		return NewSession(d[0], opts)
	case name == "count" && (len(n) == 1 || len(n) == 2):
		return NewCount(n[0], n[len(n)-1], opts)
	case name == "global" && len(parts) == 1 && parts[0] == "" && opts == nil:
		return NewGlobal()
	case name == "weeks" && len(parts) == 2:
		zone, err := time.LoadLocation(parts[0])
		for day := time.Sunday; err == nil && day <= time.Saturday; day++ {
			if day.String() == parts[1] {
				return NewWeeks(zone, day, opts)
			}
		}
	case name == "days" || name == "months":
		zones := parseAll(parts, time.LoadLocation)
		if len(zones) == 1 && name == "days" {
			return NewDays(zones[0], opts)
		}
		if len(zones) == 1 {
			return NewMonths(zones[0], opts)
		}
	}
	return Assigner{}
}

// parseAll returns nil unless all parts can be parsed.
func parseAll[T any](parts []string, parse func(string) (T, error)) (values []T) {
	for _, p := range parts {
		v, err := parse(p)
		if err != nil {
			return nil
		}
		values = append(values, v)
	}
	return values
}
