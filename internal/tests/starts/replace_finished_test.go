//go:build long

package starts

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

func writeMinute(t *testing.T, dir string, minute int) string {
	path := filepath.Join(dir, fmt.Sprint(minute))
	expect.NoError(t, os.WriteFile(path, fmt.Appendln(nil, minute), 0o600))
	return path
}

func minuteFiles(path string) *file.Files[int] { return file.Source(path, file.JSONLines[int]()) }

func TestFinishedJobDoesNotIgnoreOtherInput(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kafkatest.Start(t).Addr())
	c.putAt(1, 2)
	in := t.TempDir()
	one, two := minuteFiles(writeMinute(t, in, 1)), minuteFiles(writeMinute(t, in, 2))
	first, second, end := kafka.Earliest(), kafka.Timestamp(at(2)), kafka.Latest()
	slice := datagen.FromSlice([]int{1})
	renamed := func(j *stream.Job) stream.Stream[int] { return stream.From(j, "other", slice) }
	for name, tc := range map[string]struct {
		before, after minuteInput
		cause         string
		records       int
	}{
		"path":   {timed(one), timed(two), "now names the paths", 1},
		"topic":  {timed(c.between(first, end)), timed(c.between(first, end, kafka.Topics(c.Out))), c.Out, 2},
		"start":  {timed(c.between(second, end)), timed(c.between(first, end)), "starting at earliest", 2},
		"stop":   {timed(c.between(first, second)), timed(c.between(first, end)), "until latest", 2},
		"length": {timed(slice), timed(datagen.FromSlice([]int{1, 2})), "now names 2 records", 2},
		"kind":   {timed(slice), timed(two), "now names the paths", 1},
		"id":     {timed(slice), renamed, `source "other": it is new`, 1},
		"hybrid": {timed(hybrid.Then(hybrid.New(one), slice)), timed(hybrid.Then(hybrid.New(two), slice)), ", then 1 records", 2},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for range 2 {
				_, _, err := runToEnd(t, tc.before, passOn, dir)
				expect.NoError(t, err)
			}
			_, _, err := runToEnd(t, tc.after, passOn, dir)
			expect.Error(t, err, "other input", tc.cause, "pass --fresh or")
			got, _, err := runToEnd(t, tc.after, passOn, dir, runner.WithFresh())
			if err != nil || len(got) != tc.records {
				t.Errorf("with --fresh, the job publishes %q and ends with %v; want %d records", got, err, tc.records)
			}
		})
	}
}

func TestFinishedJobDoesNotIgnoreOtherFiles(t *testing.T) {
	t.Parallel()
	expect.SkipWithoutLocks(t)
	in, dir := t.TempDir(), t.TempDir()
	night := func(opts ...runner.Option) ([]string, error) {
		got, _, err := runToEnd(t, timed(hybrid.New(minuteFiles(in))), passOn, dir, append(opts, runner.WithStandby())...)
		return got, err
	}
	monday := writeMinute(t, in, 1)
	_, err := night(runner.WithFresh())
	expect.NoError(t, err)
	expect.NoError(t, os.Remove(monday))
	_, err = night()
	expect.NoError(t, err)

	writeMinute(t, in, 2)
	_, err = night()
	expect.Error(t, err, "were added, modified or removed", "pass --fresh=2 or")
	got, err := night(runner.WithFreshAgain(2))
	expect.NoError(t, err)
	wantResults(t, got, minuteText(2))
}

func TestAnotherSpellingOfAPathIsNoOtherInput(t *testing.T) {
	t.Parallel()
	in, dir := t.TempDir(), t.TempDir()
	writeMinute(t, in, 1)
	working, err := os.Getwd()
	expect.NoError(t, err)
	relative, err := filepath.Rel(working, in)
	if err != nil {
		relative = in + "/." // The temporary directory is on another volume.
	}
	for _, spelling := range []string{in, in + "/", relative} {
		_, _, err := runToEnd(t, timed(minuteFiles(spelling)), passOn, dir)
		expect.NoError(t, err)
	}
	writeMinute(t, in, 2)
	_, _, err = runToEnd(t, timed(minuteFiles(relative)), passOn, dir)
	expect.Error(t, err, "were added, modified or removed")
}
