//go:build long

package eventtime

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// dedupedKeys emits the keys of the records that pass.
func dedupedKeys(in events) stream.Stream[string] {
	return stream.Map(stream.Dedupe(stream.KeyBy(in, event.key), "op", downtimeTTL), event.key)
}

// withStrategies runs a story with and without watermarks.
func withStrategies(t *testing.T, story func(*downtimeJob, watermark.Strategy[event])) {
	for name, strategy := range map[string]watermark.Strategy[event]{"bounded": boundedEvents, "untimed": watermark.NoEventTime[event]()} {
		t.Run(name, func(t *testing.T) { inEachDowntimeSetting(t, func(l *downtimeJob) { story(l, strategy) }) })
	}
}

func TestDuplicateAcrossDowntime(t *testing.T) {
	withStrategies(t, func(l *downtimeJob, strategy watermark.Strategy[event]) {
		l.build = func(j *stream.Job) stream.Stream[string] {
			return dedupedKeys(throughFillers(l.in.Stream(j, "in", strategy)))
		}
		payment := eventNow("payment")
		l.in.Push(payment)
		l.start()
		l.stop()
		l.in.Push(append(backlogOf(2*downtimeTTL), payment)...)
		pass(time.Hour)
		l.start()
		l.stop()
		pass(time.Hour)
		l.start()
		pass(2 * downtimeTTL)
		l.want("payment")
		l.push(payment)
		l.want("payment", "payment")
	})
}

func TestDuplicateInABacklog(t *testing.T) {
	withStrategies(t, func(l *downtimeJob, strategy watermark.Strategy[event]) {
		behind := streamtest.NewSource[event](l)
		l.build = func(j *stream.Job) stream.Stream[string] {
			both := stream.Union(l.in.Stream(j, "in", strategy), throughFillers(behind.Stream(j, "behind", strategy)))
			return dedupedKeys(stream.Rebalance(both))
		}
		l.start()
		payment := eventNow("payment")
		l.push(payment)
		behind.Push(append(backlogOf(2*downtimeTTL), payment)...)
		pass(2*downtimeTTL + time.Minute)
		l.want("payment")
		l.wantKeys(l.savepoint())
	})
}

func TestQuietAndFinishedInputsKeepNoKey(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		quiet, finished := streamtest.NewSource[event](l), streamtest.NewSource[event](l)
		finished.End()
		l.build = func(j *stream.Job) stream.Stream[string] {
			return dedupedKeys(stream.Union(l.in.Stream(j, "in", boundedEvents), quiet.Stream(j, "quiet", boundedEvents), finished.Stream(j, "finished", boundedEvents)))
		}
		for range 2 {
			l.start()
			l.push(eventNow("a"))
			pass(downtimeTTL - 2*time.Second)
			l.push(eventNow("b"))
			pass(2 * time.Second)
			l.wantKeys(l.savepoint(), "b")
			l.stop()
			pass(time.Hour)
		}
	})
}

func TestWatchedFolderKeepsNoKey(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		dir := l.TempDir()
		expect.NoError(l, os.WriteFile(filepath.Join(dir, "1"), []byte(`{"Key":"a"}`+"\n"), 0o600))
		l.build = func(j *stream.Job) stream.Stream[string] {
			return dedupedKeys(stream.From(j, "in", file.Source(dir, file.JSONLines[event](), file.Watch(time.Second))))
		}
		l.start()
		pass(downtimeTTL + time.Minute)
		l.want("a")
		l.wantKeys(l.savepoint())
	})
}

// The job never catches up, so only the watermark can show that no copy follows.
func TestWatermarkBoundsTheKeysOfALongBacklog(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		l.in.Push(eventNow("ahead"))
		behind := streamtest.NewSource[event](l)
		past := time.Now().Add(-24 * time.Hour).UnixMilli()
		for i := range int64(3 * downtimeTTL / time.Second) {
			behind.Push(event{Key: filler, At: past + i*2000})
			if i == 10 {
				behind.Push(event{Key: "passed", At: past + i*2000})
			}
			if i%100 == 0 {
				behind.Push(event{Key: "busy", At: past + i*2000})
			}
		}
		l.build = func(j *stream.Job) stream.Stream[string] {
			return dedupedKeys(stream.Union(l.in.Stream(j, "in", boundedEvents), throughFillers(behind.Stream(j, "behind", boundedEvents))))
		}
		l.start()
		pass(2 * downtimeTTL)
		l.wantKeys(l.savepoint(), "ahead", "busy")
	})
}

func TestDedupeForgetsInScheduledRuns(t *testing.T) {
	inEachDowntimeSetting(t, func(l *downtimeJob) {
		l.build = func(j *stream.Job) stream.Stream[string] { return dedupedKeys(l.in.Stream(j, "in", boundedEvents)) }
		first := time.Now().UnixMilli()
		original := func(key string) event { return event{Key: key, At: first} }
		l.scheduledRuns(original, "a", "a", "b")
		l.want("a", "b")
		l.scheduledRuns(original, "a")
		l.want("a", "b", "a")
	})
}

// The checked-in savepoint is from the backlog of a second run.
func TestGoldenSnapshotOfABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newDowntimeJob(t, "execution.checkpointing.dir="+checkpoint.Memory)
		l.build = func(j *stream.Job) stream.Stream[string] {
			in := stream.KeyBy(throughFillers(l.in.Stream(j, "in", boundedEvents)), event.key)
			return stream.Union(stream.Process(in, "op", newSeenCounter), stream.Map(stream.Dedupe(in, "dedupe", downtimeTTL), event.key))
		}
		second := eventNow("a")
		first := event{Key: "a", At: second.At - 2*downtimeTTL.Milliseconds()}
		l.in.Push(first, second)
		l.start()
		path := l.savepoint()
		l.stop()
		pass(time.Hour)
		l.in.Push(append(backlogOf(time.Minute), second, event{Key: "a", At: second.At + downtimeTTL.Milliseconds() + 1})...)
		l.start(runner.WithRestore(path))
		fresh := l.savepoint()
		l.stop()
		want := []string{"a", "a", "a 1 1 1", "a 2 2 2"}
		for _, path := range []string{fresh, golden.Copy(t, "testdata/downtime/backlog1", func() string { return fresh })} {
			pass(time.Hour)
			l.start(runner.WithRestore(path))
			pass(time.Minute)
			l.stop()
			want = append(want, "a", "a 3 3 3", "a 4 2 2") // The first two elements have expired for the last record.
			l.want(want...)
		}
	})
}
