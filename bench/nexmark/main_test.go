package main

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

// The numbers of rows are Flink's. The CI step flink-parity compares the rows themselves.
func TestResultsDoNotDependOnTheParallelism(t *testing.T) {
	rows := map[string]int64{
		"q0": 276000, "q3": 1837, "q4": 5, "q5": 20, "q7": 3, "q8": 2610, "q9": 16824, "q11": 5928, "q15": 1, "q18": 87185, "q20": 53263,
	}
	for _, q := range queries() {
		t.Run(q.name, func(t *testing.T) {
			var digests [2]digest
			for i, parallelism := range []int{1, 3} {
				var err error
				if digests[i], err = (workload{q, 300_000, parallelism}).digest(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if digests[0] != digests[1] || digests[0].rows != rows[q.name] {
				t.Errorf("the digests are %v and %v, want the same of %d rows", digests[0], digests[1], rows[q.name])
			}
		})
	}
}

func TestTheLastLineIsJSON(t *testing.T) {
	selected, err := selectQueries("q0,q11")
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := run(t.Context(), flags{queries: selected, events: 1001, parallelism: 2, json: true}, &out); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	var r report
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &r); err != nil {
		t.Fatal(err)
	}
	if q := r.Queries["q11"]; len(r.Queries) != 2 || q.Weir <= 0 || q.Events != 1000 || q.Equal != nil {
		t.Errorf("the report is %+v", r)
	}
}

func TestTheCostIsOneLine(t *testing.T) {
	var out strings.Builder
	if err := run(t.Context(), flags{queries: queries()[:1], events: 1000, parallelism: 2, cost: true}, &out); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`^q0 finished sum=[1-9]\d* cpu=\d+ns rss=\d+MB written=\d+MB\n$`).MatchString(out.String()) {
		t.Errorf("the output is %q", out.String())
	}
}

func TestAnUnknownQueryIsRefused(t *testing.T) {
	if _, err := selectQueries("q0,q1"); err == nil || !strings.Contains(err.Error(), `"q1"; use one of [q0 q3`) {
		t.Errorf("the error is %v", err)
	}
}
