package main

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/bench/internal/delay"
)

// compareWith runs a comparison in which run i has the p50 p50s[i], and returns the table and the settings of each run.
func compareWith(t *testing.T, args string, p50s ...float64) (table string, runs []settings, err error) {
	t.Helper()
	s, err := parse(strings.Fields("-compare " + args))
	if err != nil {
		return "", nil, err
	}
	measure := func(_ context.Context, s settings) (result, error) {
		p50 := p50s[len(runs)%len(p50s)]
		runs = append(runs, s)
		return result{Summary: delay.Summary{P50: p50}, cpu: float64(s.parallelism)}, nil
	}
	var out strings.Builder
	err = compare(t.Context(), s, measure, &out, io.Discard)
	return out.String(), runs, err
}

func TestVariantsAlternateAndRatiosArePaired(t *testing.T) {
	table, runs, err := compareWith(t, "-warm-broker 7s -for 5s deep", 99, 30, 10, 20, 20, 80, 40)
	if err != nil {
		t.Fatal(err)
	}
	var parallelisms []int
	for _, s := range runs[1:] {
		parallelisms = append(parallelisms, s.parallelism)
	}
	if runs[0].span != 7*time.Second || runs[1].span != 5*time.Second || runs[1].job != "deep" {
		t.Errorf("the first runs are %+v", runs[:2])
	}
	if want := []int{16, 2, 16, 2, 16, 2}; !slices.Equal(parallelisms, want) {
		t.Errorf("the runs have the parallelisms %v, want %v", parallelisms, want)
	}
	// The quotient of the medians would be 1.5.
	const want = `| deep | p16 | 30.0 (20.0 to 80.0) | – | 16.0 (16.0 to 16.0) | – | – |
| deep | p2 | 20.0 (10.0 to 40.0) | – | 2.0 (2.0 to 2.0) | – | – |
| deep | p16 ÷ p2 | 2.00 (1.00 to 3.00) | – | 8.00 (8.00 to 8.00) | – | – |
`
	if !strings.HasSuffix(table, want) {
		t.Errorf("got\n%s\nwant\n%s", table, want)
	}
}

func TestSelection(t *testing.T) {
	for args, want := range map[string]int{"": 18, "-variants weir,loop": 5, "-variants flink-tuned exact": 1} {
		_, runs, err := compareWith(t, "-pairs 1 -warm-broker 0s "+args, 1)
		if err != nil || len(runs) != want {
			t.Errorf("%q: got %d runs and %v, want %d runs", args, len(runs), err, want)
		}
	}
	for args, want := range map[string]string{
		"wide":                 `unknown row "wide"`,
		"-variants flink deep": `unknown variant "flink": the rows have p16, p2`,
		"-job join":            `unknown job "join"`,
		"-pairs 0":             "must be positive",
	} {
		_, runs, err := compareWith(t, args, 1)
		if err == nil || !strings.Contains(err.Error(), want) || len(runs) > 0 {
			t.Errorf("%q: got %d runs and %v, want %q", args, len(runs), err, want)
		}
	}
}
