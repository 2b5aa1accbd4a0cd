package main

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/streamtest"
)

func TestLinesAreCountedByLevelAndMinute(t *testing.T) {
	o := options{input: "testdata/logs"}
	var got []string
	for _, c := range streamtest.Run(t, o.counts) {
		got = append(got, c.String())
	}
	slices.Sort(got)
	want := []string{
		"12:00 ERROR 1", "12:00 INFO  4", "12:01 INFO  2", "12:01 WARN  1", "12:59 INFO  1", "13:00 ERROR 2", "13:00 INFO  1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
