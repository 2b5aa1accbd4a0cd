//go:build long

package starts

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

func TestDirectoryWithoutAnIntervalLosesNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kafkatest.Start(t).Addr())
	c.start = kafka.Latest()
	// The pause keeps the first periodic checkpoint away, so only the early checkpoint can store the position.
	opts := []runner.Option{checkpointsIn(c.dir), runner.WithOption("execution.checkpointing.min-pause", "1 h")}
	first := newCopier(t).start(fromTopic("in", c.source()), opts...)
	first.awaitReading(c)
	await(t, "the early checkpoint", func() bool { return first.Status().Checkpoints > 0 })
	first.Cancel()
	<-first.Done()
	first.wantLog("level=WARN", 0)

	c.put(1)
	second := newCopier(t).start(fromTopic("in", c.source()), opts...)
	c.put(109)
	await(t, "the last record", second.ended.Load)
	if got := second.stop(); !slices.Equal(got, []int{1, 109}) {
		t.Errorf("got %v, want the record that arrived while the job was down, and the last one", got)
	}
}

func TestDeploymentWithoutCheckpointsRepeatsNoOutput(t *testing.T) {
	t.Parallel()
	broker := kafkatest.Start(t)
	start := func(opts ...runner.Option) (*runner.Handle, error) {
		return runner.Start(t.Context(), "job", func(j *stream.Job) {
			stream.To(stream.From(j, "in", kafka.Source("in", codec.String())), "out", kafka.Sink("out", codec.String()))
		}, append(opts, runner.WithParallelism(1), runner.WithOption("kafka.bootstrap.servers", broker.Addr()))...)
	}
	deploy := func(remedy runner.Option, value string, want ...string) {
		t.Helper()
		broker.Produce("in", value)
		h, err := start(remedy)
		expect.NoError(t, err)
		broker.Await("out", len(want))
		expect.NoError(t, h.Stop(t.Context()))
		got := kafkatest.Values(broker.Read("out"))
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("the topic has %q, want %q", got, want)
		}
	}
	_, err := start()
	expect.Error(t, err, `sink "out"`, "set --checkpoint-dir", "--checkpoint-interval 0")

	dir := checkpointsIn(t.TempDir())
	deploy(dir, "a", "a")
	deploy(dir, "b", "a", "b")
	deploy(runner.WithOption("execution.checkpointing.interval", "0"), "c", "a", "a", "b", "b", "c")
}
