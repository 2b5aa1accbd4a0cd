//go:build long

package eventtime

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

// wantFirstPrice requires that the first answer of a view has the price n for the key n.
func wantFirstPrice(t *testing.T, view *table.View[int64, int64], n int) {
	t.Helper()
	jobtest.WantFirstAnswer(t, n, func() (int, bool, error) {
		price, found, err := view.Get(t.Context(), int64(n))
		return int(price), found, err
	})
}

// startLoggedJob runs a job with a checkpoint directory. stop takes a checkpoint and ends the job.
func startLoggedJob(t *testing.T, dir string, log *logCount, build func(*stream.Job), opts ...runner.Option) (h *runner.Handle, stop func()) {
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
	view := table.NewView[int64, int64]()
	log := &logCount{text: "file.QuietFor"}
	path := filepath.Join(dir, "prices")
	expect.NoError(t, os.WriteFile(path, []byte("1\n"), 0o600))
	h, _ := startLoggedJob(t, t.TempDir(), log, func(j *stream.Job) {
		prices := stream.From(j, "prices", file.Source(dir, file.JSONLines[int64](), file.Watch(time.Millisecond), file.QuietFor(time.Hour)))
		table.Serve(table.Latest(byLastDigit(prices), "latest"), "view", view)
	}, runner.WithLogger(slog.New(slog.NewTextHandler(log, nil))))
	jobtest.Await(t, "the source reports the wait", func() bool { return log.Load() == 1 })
	_, err := h.Checkpoint(t.Context())
	expect.NoError(t, err)
	if _, _, err := view.Get(t.Context(), 1); !errors.Is(err, state.ErrNotReady) {
		t.Errorf("got %v, want ErrNotReady", err)
	}
	expect.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(-2*time.Hour)))
	wantFirstPrice(t, view, 1)
}

func TestLoadDoesNotWaitForAFileThatKeepsGrowing(t *testing.T) {
	dir := t.TempDir()
	view := table.NewView[int64, int64]()
	log := &logCount{text: "file.QuietFor"}
	complete, growing := filepath.Join(dir, "complete"), filepath.Join(dir, "growing")
	expect.NoError(t, os.WriteFile(complete, []byte("1\n"), 0o600))
	expect.NoError(t, os.WriteFile(growing, []byte("2\n"), 0o600))
	startLoggedJob(t, t.TempDir(), log, func(j *stream.Job) {
		prices := stream.From(j, "prices", file.Source(dir, file.JSONLines[int64](), file.Watch(time.Millisecond), file.QuietFor(time.Hour)))
		table.Serve(table.Latest(byLastDigit(prices), "latest"), "view", view)
	}, runner.WithLogger(slog.New(slog.NewTextHandler(log, nil))))
	jobtest.Await(t, "the source reports the wait", func() bool { return log.Load() == 1 })
	expect.NoError(t, os.WriteFile(growing, []byte("2\n3\n"), 0o600))
	expect.NoError(t, os.Chtimes(complete, time.Time{}, time.Now().Add(-2*time.Hour)))
	wantFirstPrice(t, view, 1)
}

func TestTopicThatIsAddedAtARestore(t *testing.T) {
	broker := kafkatest.Start(t)
	dir := t.TempDir()
	view := table.NewView[int64, int64]()
	log := &logCount{text: "not part of the initial load"}
	for _, topic := range []string{"1", "2", "3"} {
		broker.CreateTopic(topic, 1)
		broker.Produce(topic, topic)
	}
	// A discovery takes much longer than reading a restored split.
	times := watermark.Monotonous(func(n int64) time.Time { return time.UnixMilli(n) })
	var read atomic.Int64
	start := func(added ...string) (stop func()) {
		_, stop = startLoggedJob(t, dir, log, func(j *stream.Job) {
			in := stream.From(j, "prices", kafka.Source("1", codec.JSON[int64](), kafka.Brokers(broker.Addr()), kafka.Topics(added...)), times)
			stream.To(stream.Map(in, func(n int64) int64 { read.Add(1); return n }), "out", connector.Discard[int64]())
			if len(added) > 0 {
				table.Serve(table.Latest(byLastDigit(in), "latest"), "view", view)
			}
		}, runner.WithAllowNonRestoredState()) // The new table lacks the row that was read before it.
		return stop
	}
	stop := start() // Without a view, the snapshot has positions but no finished load.
	jobtest.Await(t, "the first topic is read", func() bool { return read.Load() == 1 })
	stop()

	stop = start("2")
	wantFirstPrice(t, view, 2)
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
