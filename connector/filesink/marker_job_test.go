//go:build long

package filesink

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

func inHour(hour int64) jobtest.Item[string] { return jobtest.R("a", hour*hourMillis) }

// pausingJob writes the hours 00 and 01, and waits at the gate when the first is complete. One record for the hour 00
// and one for the hour 02 follow. The second split has no records.
func pausingJob(out output, gate *jobtest.Gate, opts ...Option) func(*stream.Job) {
	hold := jobtest.Hold[string](gate)
	items := []jobtest.Item[string]{inHour(0), inHour(1), jobtest.WM[string](hourMillis), hold, inHour(0), inHour(2)}
	return func(j *stream.Job) {
		in := jobtest.Splits(j, "in", 100*time.Millisecond, items, []jobtest.Item[string]{hold})
		stream.To(in, "files", New(out.to, Lines(), append(opts, FolderByTime(hourly), RollAge(time.Hour))...))
	}
}

func markingOptions(log *bytes.Buffer) local.Options {
	return local.Options{
		Parallelism: 2, Logger: slog.New(slog.NewTextHandler(log, nil)),
		Checkpoint: checkpoint.Options{Interval: time.Second, Dir: checkpoint.Memory},
	}
}

// stopAfterAMinute returns the path of a savepoint. It needs virtual time.
func stopAfterAMinute(t *testing.T, o local.Options, build func(*stream.Job)) string {
	job, done := jobtest.Job(t, o, build), make(chan error, 1)
	go func() { done <- job.Run(t.Context()) }()
	<-time.After(time.Minute)
	savepoint := must(job.StopWithSavepoint(t.Context(), t.TempDir()))
	check(t, <-done)
	return savepoint
}

func TestJobMarksFoldersAcrossASavepoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		out, gate, o := localOutput(t), jobtest.NewGate(), markingOptions(&log)
		o.RestorePath = stopAfterAMinute(t, o, pausingJob(out, gate, SuccessMarkers()))
		out.wantMarked("00")
		gate.Open()
		o.Parallelism = 3
		jobtest.Run(t, o, pausingJob(out, gate, SuccessMarkers()))
		out.wantMarked("00", "01", "02")
		out.wantNothingStaged()
		if !strings.Contains(log.String(), `already marked with _SUCCESS" `) || !strings.Contains(log.String(), "total=1") {
			t.Errorf("the late record is not in the log:\n%s", &log)
		}
		out.put("1970-01-01/00/"+markerName, "The file source must not read this.\n")
		for _, name := range []string{out.to.name, filepath.Join(out.to.name, "*", "*", "*")} {
			if got := read(t, file.Source(name, file.Lines())); len(got) != 4 {
				t.Errorf("the file source reads %q from %s", got, name)
			}
		}
	})
}

func TestJobGainsMarkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, gate, o := blobOutput(t), jobtest.NewGate(), markingOptions(new(bytes.Buffer))
		o.RestorePath = stopAfterAMinute(t, o, pausingJob(out, gate))
		gate.Open()
		jobtest.Run(t, o, pausingJob(out, gate, SuccessMarkers()))
		out.wantMarked("00", "02")
		out.wantFinal("", "a\n", "a\n", "a\n", "", "a\n")
	})
}

// Such a source sends the final watermark while it runs.
func TestSourceWithoutEventTimeCompletesNoFolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		out := blobOutput(t)
		stopAfterAMinute(t, markingOptions(&log), func(j *stream.Job) {
			lines := datagen.Source(-1, func(int64) string { return "a" }, datagen.Rate(4))
			untimed := watermark.NoEventTime[string]().WithTimestamps(func(string, int64) int64 { return 0 })
			stream.To(stream.From(j, "in", lines, untimed), "files", New(out.to, Lines(), FolderByTime(hourly), SuccessMarkers()))
		})
		out.wantMarked()
		if !strings.Contains(log.String(), "marks no folder") {
			t.Errorf("the log has no warning:\n%s", &log)
		}
	})
}

func TestDrainOnAClusterMarksAllFolders(t *testing.T) {
	t.Parallel()
	out, built := localOutput(t), stream.NewJob("job")
	pausingJob(out, jobtest.NewGate(), SuccessMarkers())(built)
	job := remote.Job{
		Graph: must(built.Build()), Parallelism: 2, MaxParallelism: 4, Logger: slog.New(slog.DiscardHandler),
		Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: 50 * time.Millisecond}, WatermarkInterval: 20 * time.Millisecond,
	}
	launch := testhost.Goroutines(func(int) remote.Job { return job })
	host := testhost.New(testhost.Config{Plan: must(testhost.PlanOf(job)), Launch: launch, JobID: "job"})
	done := make(chan error, 1)
	go func() { done <- host.Run(t.Context()) }()
	for len(must(filepath.Glob(filepath.Join(out.to.name, "*", "*", markerName)))) == 0 {
		select {
		case err := <-done:
			t.Fatalf("the job has ended: %v", err)
		case <-time.After(20 * time.Millisecond):
			_ = host.Request(frame.Checkpoint, "") // It fails until the job runs.
		}
	}
	out.wantMarked("00")
	check(t, host.Request(frame.Drain, filepath.Join(t.TempDir(), "savepoint-weir")))
	check(t, <-done)
	out.wantMarked("00", "01")
}
