package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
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

func TestIncompleteLineFailsTheJobWithItsPosition(t *testing.T) {
	for field, line := range map[string]string{"at": `{"card":"4242","cents":100}`} {
		path := filepath.Join(t.TempDir(), "bad.jsonl")
		if err := os.WriteFile(path, []byte("\n\n"+line), 0o600); err != nil {
			t.Fatal(err)
		}
		o := options{path}
		err := runner.Run(t.Context(), "cardtesting", func(job *stream.Job) { stream.Print(o.alerts(job), "alert") })
		for _, want := range []string{"has no member " + field, path, "position 2"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the error is %v, want %s", line, err, want)
			}
		}
	}
}
