//go:build long

package load

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
)

// logCount counts the lines of a log that have a text.
type logCount struct {
	text string
	atomic.Int64
}

func (c *logCount) Write(line []byte) (int, error) {
	c.Add(int64(strings.Count(string(line), c.text)))
	return len(line), nil
}

// startIn runs a job with a checkpoint directory. stop takes a checkpoint and ends the job.
func startIn(t *testing.T, dir string, log *logCount, build func(*stream.Job), opts ...runner.Option) (h *runner.Handle, stop func()) {
	t.Helper()
	common := []runner.Option{runner.WithParallelism(1), runner.WithLogger(warningsTo(log)), runner.WithOption("execution.checkpointing.dir", dir)}
	h, err := runner.Start(t.Context(), "late", build, append(common, opts...)...)
	expect.NoError(t, err)
	t.Cleanup(func() { <-h.Done() })
	return h, func() {
		_, err := h.Checkpoint(t.Context())
		expect.NoError(t, err)
		h.Cancel()
		<-h.Done()
	}
}

func TestLoadWaitsForAFileThatIsTooNew(t *testing.T) {
	dir := t.TempDir()
	view := table.NewView[int, int]()
	log := &logCount{text: "file.QuietFor"}
	path := filepath.Join(dir, "prices")
	expect.NoError(t, os.WriteFile(path, []byte("1\n"), 0o600))
	h, _ := startIn(t, t.TempDir(), log, func(j *stream.Job) {
		prices := stream.From(j, "prices", file.Source(dir, file.JSONLines[int](), file.Watch(time.Millisecond), file.QuietFor(time.Hour)))
		table.Serve(table.Latest(byKey(prices), "latest"), "view", view)
	}, runner.WithLogger(slog.New(slog.NewTextHandler(log, nil))))
	jobtest.Await(t, "the source reports the wait", func() bool { return log.Load() == 1 })
	_, err := h.Checkpoint(t.Context())
	expect.NoError(t, err)
	if _, _, err := view.Get(t.Context(), 1); !errors.Is(err, state.ErrNotReady) {
		t.Errorf("got %v, want ErrNotReady", err)
	}
	expect.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(-2*time.Hour)))
	jobtest.WantFirstAnswer(t, 1, func() (int, bool, error) { return view.Get(t.Context(), 1) })
}

func TestLoadDoesNotWaitForAFileThatKeepsGrowing(t *testing.T) {
	dir := t.TempDir()
	view := table.NewView[int, int]()
	log := &logCount{text: "file.QuietFor"}
	complete, growing := filepath.Join(dir, "complete"), filepath.Join(dir, "growing")
	expect.NoError(t, os.WriteFile(complete, []byte("1\n"), 0o600))
	expect.NoError(t, os.WriteFile(growing, []byte("2\n"), 0o600))
	startIn(t, t.TempDir(), log, func(j *stream.Job) {
		prices := stream.From(j, "prices", file.Source(dir, file.JSONLines[int](), file.Watch(time.Millisecond), file.QuietFor(time.Hour)))
		table.Serve(table.Latest(byKey(prices), "latest"), "view", view)
	}, runner.WithLogger(slog.New(slog.NewTextHandler(log, nil))))
	jobtest.Await(t, "the source reports the wait", func() bool { return log.Load() == 1 })
	expect.NoError(t, os.WriteFile(growing, []byte("2\n3\n"), 0o600))
	expect.NoError(t, os.Chtimes(complete, time.Time{}, time.Now().Add(-2*time.Hour)))
	jobtest.WantFirstAnswer(t, 1, func() (int, bool, error) { return view.Get(t.Context(), 1) })
}

func TestTopicThatIsAddedAtARestore(t *testing.T) {
	broker := kafkatest.Start(t)
	dir := t.TempDir()
	view := table.NewView[int, int]()
	log := &logCount{text: "not part of the initial load"}
	for _, topic := range []string{"1", "2", "3"} {
		broker.CreateTopic(topic, 1)
		broker.Produce(topic, topic)
	}
	// A discovery takes much longer than reading a restored split.
	times := watermark.Monotonous(func(n int) time.Time { return time.UnixMilli(int64(n)) })
	var read atomic.Int64
	start := func(added ...string) (stop func()) {
		_, stop = startIn(t, dir, log, func(j *stream.Job) {
			in := stream.From(j, "prices", kafka.Source("1", codec.JSON[int](), kafka.Brokers(broker.Addr()), kafka.Topics(added...)), times)
			stream.To(stream.Map(in, func(n int) int { read.Add(1); return n }), "out", connector.Discard[int]())
			if len(added) > 0 {
				table.Serve(table.Latest(byKey(in), "latest"), "view", view)
			}
		}, runner.WithAllowNonRestoredState()) // The new table lacks the row that was read before it.
		return stop
	}
	stop := start() // Without a view, the snapshot has positions but no finished load.
	jobtest.Await(t, "the first topic is read", func() bool { return read.Load() == 1 })
	stop()

	stop = start("2")
	jobtest.WantFirstAnswer(t, 2, func() (int, bool, error) { return view.Get(t.Context(), 2) })
	stop()

	start("2", "3")
	jobtest.Await(t, "the third topic is read", func() bool { return read.Load() >= 3 })
	if got := log.Load(); got != 1 {
		t.Errorf("got %d warnings, want one about the third topic", got)
	}
}

func warningsTo(w io.Writer) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
}
