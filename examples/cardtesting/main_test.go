package main

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/streamtest"
)

// The third decline of card 1111 arrives after its approval, and card 5555 has four declines. Card
// 3333 takes exactly five minutes, and card 4444 has an approval between its declines.
func TestAlerts(t *testing.T) {
	o := options{input: "testdata/attempts.jsonl"}
	var got []string
	for _, a := range streamtest.Survives(t, o.alerts, streamtest.AtRecord(8).Then(2)) {
		got = append(got, a.String())
	}
	slices.Sort(got)
	want := []string{
		"card 1111: 89900 cents approved at 12:01:10, after three declines since 12:00:00",
		"card 5555: 45000 cents approved at 12:03:00, after three declines since 12:02:20",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
