package kafkatest_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

func build(job *stream.Job) {
	words := stream.From(job, "words", kafka.Source("words", codec.String()))
	stream.To(stream.Map(words, strings.ToUpper), "shouts", kafka.Sink("shouts", codec.String(), kafka.ExactlyOnce("shout")))
}

func TestWordsAreShouted(t *testing.T) {
	broker := kafkatest.Start(t)
	broker.Produce("words", "a", "b")
	job, err := runner.Start(t.Context(), "shout", build,
		runner.WithOption("kafka.bootstrap.servers", broker.Addr()),
		runner.WithOption("execution.checkpointing.dir", t.TempDir()),
		runner.WithOption("execution.checkpointing.interval", "100 ms"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := job.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	got := kafkatest.Values(broker.Await("shouts", 2))
	if want := []string{"A", "B"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
