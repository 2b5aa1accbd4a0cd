//go:build long

package funcsource_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// logOfSends returns the log of a job that receives the records 0 to n-1, each with a checkpoint of its own.
func logOfSends(t *testing.T, n int, build func(stream.Stream[int])) string {
	var log strings.Builder
	source := funcsource.New[int]()
	h, err := runner.Start(t.Context(), "sends", func(j *stream.Job) {
		j.Checkpoints(checkpoint.Options{Dir: t.TempDir(), Interval: never})
		build(stream.From(j, "in", source))
	}, runner.WithParallelism(1), runner.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	want(t, "the error of Start", err, nil)
	for i := range n {
		want(t, "the error of Send", sendWhenReady(h, source, i), nil)
	}
	want(t, "the error of Stop", h.Stop(t.Context()), nil)
	return log.String()
}

func TestWarningOfTinyFiles(t *testing.T) {
	for age, warnings := range map[time.Duration]int{0: 1, time.Hour: 0} {
		log := logOfSends(t, 120, func(in stream.Stream[int]) {
			stream.To(in, "out", filesink.New(filesink.Local(t.TempDir()), filesink.JSONLines[int](), filesink.RollAge(age)))
		})
		want(t, "the number of warnings with RollAge "+age.String(), strings.Count(log, "many tiny files"), warnings)
	}
}
