package kafkatest_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func shout(job *stream.Job) {
	words := stream.From(job, "words", kafka.Source("words", codec.String()))
	stream.To(stream.Map(words, strings.ToUpper), "shouts", kafka.Sink("shouts", codec.String(), kafka.ExactlyOnce("shout")))
}

func TestAJobWritesEachRecordOnceAcrossACrash(t *testing.T) {
	t.Parallel()
	broker, dir := kafkatest.Start(t), t.TempDir()
	broker.CreateTopic("words", 2)
	start := func() *runner.Handle {
		job, err := runner.Start(t.Context(), "shout", shout,
			runner.WithOption("kafka.bootstrap.servers", broker.Addr()),
			runner.WithOption("execution.checkpointing.dir", dir),
			runner.WithOption("execution.checkpointing.interval", "50 ms"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { <-job.Done() })
		return job
	}

	job := start()
	broker.Produce("words", "a", "b")
	broker.Await("shouts", 2)
	broker.Produce("words", "c")
	job.Cancel()
	<-job.Done()

	job = start()
	broker.Produce("words", "d")
	broker.Await("shouts", 4)
	if err := job.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := kafkatest.Values(broker.Read("shouts"))
	slices.Sort(got)
	if want := []string{"A", "B", "C", "D"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRecordsAreOrderedByPartition(t *testing.T) {
	t.Parallel()
	broker := kafkatest.Start(t)
	broker.CreateTopic("t", 2)
	broker.Produce("t", "a", "b", "c")
	want := []kafkatest.Record{{Value: "a"}, {Value: "c"}, {Value: "b", Partition: 1}}
	if got := broker.Await("t", 1); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// failing records the message of Fatalf instead of failing the test.
type failing struct {
	testing.TB
	message chan string
}

func (f failing) Fatalf(format string, args ...any) {
	f.message <- fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestFailuresNameTheCause(t *testing.T) {
	t.Parallel()
	for want, misuse := range map[string]func(*kafkatest.Broker){
		"reading t: the topic does not exist": func(b *kafkatest.Broker) { b.Read("t") },
		"invalid topic name":                  func(b *kafkatest.Broker) { b.Produce("a b", "x") },
		"the limit is 1000000":                func(b *kafkatest.Broker) { b.Produce("t", strings.Repeat("x", 1_000_001)) },
		"outside the years 1970 to 2261":      func(b *kafkatest.Broker) { b.ProduceAt("t", time.UnixMilli(-1), "", "x") },
		"has 0 committed records after 1ms, want 1; reading t": func(b *kafkatest.Broker) {
			b.Timeout = time.Millisecond
			b.Await("t", 1)
		},
	} {
		f := failing{t, make(chan string, 1)}
		go func() {
			defer close(f.message)
			misuse(kafkatest.Start(f))
		}()
		if got := <-f.message; !strings.Contains(got, want) {
			t.Errorf("the failure is %q, want %q", got, want)
		}
	}
}
