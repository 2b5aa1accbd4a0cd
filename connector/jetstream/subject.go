package jetstream

import "strings"

// maxSubjectBytes keeps a protocol line within the servers' default max_control_line.
const maxSubjectBytes = 3 << 10

// validSubject reports whether s is a subject. If wildcards is true, it may be a filter.
func validSubject(s string, wildcards bool) bool {
	if len(s) > maxSubjectBytes || strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
		return false
	}
	for more := true; more; {
		var token string
		token, s, more = strings.Cut(s, ".")
		if token == "" || !wildcards && (token == "*" || token == ">") || token == ">" && more {
			return false
		}
	}
	return true
}

// overlap reports whether some subject matches both a and b, which are valid subjects or filters.
func overlap(a, b string) bool {
	for {
		x, restA, moreA := strings.Cut(a, ".")
		y, restB, moreB := strings.Cut(b, ".")
		switch {
		case x == ">" || y == ">":
			return true
		case x != y && x != "*" && y != "*":
			return false
		case !moreA || !moreB:
			return moreA == moreB
		}
		a, b = restA, restB
	}
}

func overlapsAny(subject string, filters []string) bool {
	for _, f := range filters {
		if overlap(subject, f) {
			return true
		}
	}
	return false
}
