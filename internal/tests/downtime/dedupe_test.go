//go:build long

package downtime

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
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// dedupe emits the keys of the records that pass.
func dedupe(in events) stream.Stream[string] {
	return stream.Map(stream.Dedupe(stream.KeyBy(in, event.key), "op", ttl), event.key)
}

// withStrategies runs a story with and without watermarks.
func withStrategies(t *testing.T, story func(*life, watermark.Strategy[event])) {
	for name, strategy := range map[string]watermark.Strategy[event]{"bounded": bounded, "untimed": watermark.NoEventTime[event]()} {
		t.Run(name, func(t *testing.T) { virtually(t, func(l *life) { story(l, strategy) }) })
	}
}

func TestDuplicateAcrossDowntime(t *testing.T) {
	withStrategies(t, func(l *life, strategy watermark.Strategy[event]) {
		l.build = func(j *stream.Job) stream.Stream[string] { return dedupe(slowly(l.in.Stream(j, "in", strategy))) }
		payment := now("payment")
		l.in.Push(payment)
		l.start()
		l.stop()
		l.in.Push(append(backlog(2*ttl), payment)...)
		pass(time.Hour)
		l.start()
		l.stop()
		pass(time.Hour)
		l.start()
		pass(2 * ttl)
		l.want("payment")
		l.push(payment)
		l.want("payment", "payment")
	})
}

func TestDuplicateInABacklog(t *testing.T) {
	withStrategies(t, func(l *life, strategy watermark.Strategy[event]) {
		behind := streamtest.NewSource[event](l)
		l.build = func(j *stream.Job) stream.Stream[string] {
			both := stream.Union(l.in.Stream(j, "in", strategy), slowly(behind.Stream(j, "behind", strategy)))
			return dedupe(stream.Rebalance(both))
		}
		l.start()
		payment := now("payment")
		l.push(payment)
		behind.Push(append(backlog(2*ttl), payment)...)
		pass(2*ttl + time.Minute)
		l.want("payment")
		l.wantKeys(l.savepoint())
	})
}

func TestQuietAndFinishedInputsKeepNoKey(t *testing.T) {
	virtually(t, func(l *life) {
		quiet, finished := streamtest.NewSource[event](l), streamtest.NewSource[event](l)
		finished.End()
		l.build = func(j *stream.Job) stream.Stream[string] {
			return dedupe(stream.Union(l.in.Stream(j, "in", bounded), quiet.Stream(j, "quiet", bounded), finished.Stream(j, "finished", bounded)))
		}
		for range 2 {
			l.start()
			l.push(now("a"))
			pass(ttl - 2*time.Second)
			l.push(now("b"))
			pass(2 * time.Second)
			l.wantKeys(l.savepoint(), "b")
			l.stop()
			pass(time.Hour)
		}
	})
}

func TestWatchedFolderKeepsNoKey(t *testing.T) {
	virtually(t, func(l *life) {
		dir := l.TempDir()
		expect.NoError(l, os.WriteFile(filepath.Join(dir, "1"), []byte(`{"Key":"a"}`+"\n"), 0o600))
		l.build = func(j *stream.Job) stream.Stream[string] {
			return dedupe(stream.From(j, "in", file.Source(dir, file.JSONLines[event](), file.Watch(time.Second))))
		}
		l.start()
		pass(ttl + time.Minute)
		l.want("a")
		l.wantKeys(l.savepoint())
	})
}

// The job never catches up, so only the watermark can show that no copy follows.
func TestWatermarkBoundsTheKeysOfALongBacklog(t *testing.T) {
	virtually(t, func(l *life) {
		l.in.Push(now("ahead"))
		behind := streamtest.NewSource[event](l)
		past := time.Now().Add(-24 * time.Hour).UnixMilli()
		for i := range int64(3 * ttl / time.Second) {
			behind.Push(event{filler, past + i*2000})
			if i == 10 {
				behind.Push(event{"passed", past + i*2000})
			}
			if i%100 == 0 {
				behind.Push(event{"busy", past + i*2000})
			}
		}
		l.build = func(j *stream.Job) stream.Stream[string] {
			return dedupe(stream.Union(l.in.Stream(j, "in", bounded), slowly(behind.Stream(j, "behind", bounded))))
		}
		l.start()
		pass(2 * ttl)
		l.wantKeys(l.savepoint(), "ahead", "busy")
	})
}

func TestDedupeForgetsInScheduledRuns(t *testing.T) {
	virtually(t, func(l *life) {
		l.build = func(j *stream.Job) stream.Stream[string] { return dedupe(l.in.Stream(j, "in", bounded)) }
		first := time.Now().UnixMilli()
		original := func(key string) event { return event{key, first} }
		l.scheduledRuns(original, "a", "a", "b")
		l.want("a", "b")
		l.scheduledRuns(original, "a")
		l.want("a", "b", "a")
	})
}

// The checked-in savepoint is from the backlog of a second run.
func TestGoldenSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, "execution.checkpointing.dir="+checkpoint.Memory)
		l.build = func(j *stream.Job) stream.Stream[string] {
			in := stream.KeyBy(slowly(l.in.Stream(j, "in", bounded)), event.key)
			return stream.Union(stream.Process(in, "op", newCounter), stream.Map(stream.Dedupe(in, "dedupe", ttl), event.key))
		}
		second := now("a")
		first := event{"a", second.At - 2*ttl.Milliseconds()}
		l.in.Push(first, second)
		l.start()
		path := l.savepoint()
		l.stop()
		pass(time.Hour)
		l.in.Push(append(backlog(time.Minute), second, event{"a", second.At + ttl.Milliseconds() + 1})...)
		l.start(restoring(path))
		fresh := l.savepoint()
		l.stop()
		want := []string{"a", "a", "a 1 1 1", "a 2 2 2"}
		for _, path := range []string{fresh, golden.Copy(t, "testdata/golden/backlog1", func() string { return fresh })} {
			pass(time.Hour)
			l.start(restoring(path))
			pass(time.Minute)
			l.stop()
			want = append(want, "a", "a 3 3 3", "a 4 2 2") // The first two elements have expired for the last record.
			l.want(want...)
		}
	})
}
