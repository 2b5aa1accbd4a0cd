package main

import "fmt"

// verdict is the result of comparing the output with the reference. Expected, Got, Lost, Duplicated
// and Wrong count both window results and late records.
type verdict struct {
	// Expected is the number of records in the reference, and Got the number in the output.
	Expected int `json:"expected"`
	Got      int `json:"got"`
	// Lost counts the missing records, and Duplicated the extra copies.
	Lost       int `json:"lost"`
	Duplicated int `json:"duplicated"`
	// Wrong counts the records that have incorrect content or are not expected.
	Wrong int `json:"wrong"`
	// Late counts the expected late records that are in the late topic.
	Late int `json:"late"`

	examples []string
}

// exact reports whether the output matches the reference.
func (v *verdict) exact() bool {
	return v.Lost == 0 && v.Duplicated == 0 && v.Wrong == 0 && v.Got == v.Expected
}

// newVerdict compares all records of both output topics with the reference.
func newVerdict(want *reference, results []result, late []click) *verdict {
	v := &verdict{Expected: want.size(), Got: len(results) + len(late)}
	v.checkResults(want, results)
	v.checkLate(want, late)
	return v
}

func (v *verdict) checkResults(want *reference, results []result) {
	seen := make(map[pageWindow]bool, len(results))
	for _, r := range results {
		key := pageWindow{r.Page, r.Start}
		a, known := want.windows[key]
		switch {
		case !known:
			v.wrong("unexpected page and window: %+v", r)
		case seen[key]:
			v.duplicated("result %+v", r)
		default:
			v.checkResult(r, a)
		}
		seen[key] = true
	}
	for key, a := range want.windows {
		if !seen[key] {
			v.lost("result for %s in the window starting at %d, with %d requests", key.page, key.start, a.count)
		}
	}
}

func (v *verdict) checkResult(r result, a answer) {
	switch {
	case r.End-r.Start != windowSize.Milliseconds():
		v.wrong("window is not %v long: %+v", windowSize, r)
	case r.Count != a.count:
		v.wrong("want a count of %d, got %+v", a.count, r)
	case !a.p75.contains(r.P75):
		v.wrong("want p75 between %g and %g, got %+v", a.p75.low, a.p75.high, r)
	case !a.p99.contains(r.P99):
		v.wrong("want p99 between %g and %g, got %+v", a.p99.low, a.p99.high, r)
	}
}

func (v *verdict) checkLate(want *reference, late []click) {
	seen := make(map[string]bool, len(late))
	for _, c := range late {
		wanted, known := want.late[c.ID]
		switch {
		case !known:
			v.wrong("unexpected record in the late topic: %+v", c)
		case seen[c.ID]:
			v.duplicated("late record %+v", c)
		default:
			v.Late++
			if c != wanted {
				v.wrong("want late record %+v, got %+v", wanted, c)
			}
		}
		seen[c.ID] = true
	}
	for id := range want.late {
		if !seen[id] {
			v.lost("late record %s", id)
		}
	}
}

func (v *verdict) lost(format string, args ...any) {
	v.Lost++
	v.example("lost: "+format, args)
}

func (v *verdict) duplicated(format string, args ...any) {
	v.Duplicated++
	v.example("duplicated: "+format, args)
}

func (v *verdict) wrong(format string, args ...any) {
	v.Wrong++
	v.example("wrong: "+format, args)
}

// example keeps the first few mismatches for the report.
func (v *verdict) example(format string, args []any) {
	const enough = 10
	if len(v.examples) < enough {
		v.examples = append(v.examples, fmt.Sprintf(format, args...))
	}
}
