package main

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestARunPrintsEachAgeAndARestart(t *testing.T) {
	var out strings.Builder
	args := strings.Fields("-backend heap -shapes all,values,hourly -keys 500 -life 2 -over 2 -ages 2,5 -fail 4")
	if err := run(t.Context(), args, &out); err != nil {
		t.Fatal(err)
	}
	const costs = ` +snapshot=(?:[1-9]|0\.[1-9]).* put=[1-9].*\n`
	if !regexp.MustCompile(`^age=2` + costs + `age=5` + costs + `restart` + costs + `$`).MatchString(out.String()) {
		t.Errorf("got the output:\n%s", &out)
	}
}

func TestTheSlowJobPrintsOneLine(t *testing.T) {
	var out strings.Builder
	if err := run(t.Context(), strings.Fields("-slow -keys 1 -per 2 -peak 100 -ages 3 -over 2"), &out); err != nil {
		t.Fatal(err)
	}
	// Each of the 8 counters emits the numbers from 1 to 7.
	if !regexp.MustCompile(`^slow finished sum=224 cpu=\d+ns rss=\d+MB written=\d+MB .*\n$`).MatchString(out.String()) {
		t.Errorf("got the output:\n%s", &out)
	}
}

func TestBadFlagsAreRefused(t *testing.T) {
	for args, want := range map[string]string{
		"-ages 10": "-over", "-shapes joins": `"joins"`, "-standby": "-pace", "-input files -keys 5": "-input records",
	} {
		if err := run(t.Context(), strings.Fields(args), t.Output()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want one with %s", args, err, want)
		}
	}
}

func TestEachRecordHasTheTimeOfItsStep(t *testing.T) {
	s := settings{keys: 7, per: 3, life: 2, peak: 4}
	for step := range int64(10) {
		first, last := s.stepOf(s.firstOf(step)), s.stepOf(s.firstOf(step+1)-1)
		if first != step || last != step {
			t.Errorf("the records of step %d have the steps %d to %d", step, first, last)
		}
	}
}

func TestBill(t *testing.T) {
	got := usage{puts: 1, lists: 3, gets: 25, up: 4e6, down: 6e6, cpu: 0.5}.bill(10 * time.Second)
	if want := "requests=$7.78 traffic=2.59TB cores=0.050"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
