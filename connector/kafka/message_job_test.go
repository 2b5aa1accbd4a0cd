//go:build long

package kafka_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// holder keeps messages in state until one has the key "release".
type holder[V any] struct {
	held   state.List[kafka.Message[string, V]]
	stored chan<- struct{}
}

func (h *holder[V]) Process(ctx *stream.Ctx[int, kafka.Message[string, V]], m kafka.Message[string, V]) error {
	if m.Key != "release" {
		h.stored <- struct{}{}
		return h.held.Add(m)
	}
	held, err := h.held.Get()
	for _, m := range held {
		ctx.Emit(m)
	}
	return err
}

// describe shows the key, the value and the headers of each record, and tells nil from empty.
func describe(records []*kgo.Record) (lines []string) {
	for _, r := range records {
		line := fmt.Sprintf("%#v %#v", r.Key, r.Value)
		for _, h := range r.Headers {
			line += fmt.Sprintf(" %q=%#v", h.Key, h.Value)
		}
		lines = append(lines, line)
	}
	return lines
}

// passThroughState sends records through an encoded shuffle, the state of one backend, a savepoint, the state of
// another backend, and a sink of each delivery.
func passThroughState[V any](t *testing.T, values codec.Codec[V], value []byte, first, second string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	broker, outputs := kafkatest.Start(t), []string{"plain", "exact", "logged"}
	for _, topic := range append(outputs, "in") {
		broker.CreateTopic(topic, 1)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.DefaultProduceTopic("in"),
		kgo.ConsumeTopics(outputs...), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	expect.NoError(t, err)
	defer client.Close()
	headers := []kgo.RecordHeader{
		{Key: "a", Value: []byte("1")}, {Key: "nil"}, {Key: "", Value: []byte{}}, {Key: "a", Value: []byte{0xff, 0}},
	}
	input := []*kgo.Record{
		{Key: []byte("k"), Value: value, Headers: headers},
		{Value: value},
		{Key: []byte{}, Value: value, Headers: headers[1:]},
		{Key: []byte("k"), Headers: headers},
		{},
	}
	want := describe(input)
	expect.NoError(t, client.ProduceSync(ctx, input...).FirstErr())

	stored := make(chan struct{}, len(input))
	build := func(job *stream.Job) {
		in := stream.From(job, "in", kafka.MessageSource("in", codec.String(), values))
		keyed := stream.KeyBy(in, func(kafka.Message[string, V]) int { return 0 })
		out := stream.Process(keyed, "hold", func(r *state.Registry) *holder[V] {
			return &holder[V]{state.ListIn[kafka.Message[string, V]](r, "held"), stored}
		})
		stream.To(out, "plain", kafka.MessageSink("plain", codec.String(), values))
		stream.To(out, "exact", kafka.MessageSink("exact", codec.String(), values, kafka.ExactlyOnce("exact")))
		stream.To(out, "logged", kafka.MessageSink("logged", codec.String(), values).WriteAhead("logged"))
	}
	common := []runner.Option{
		runner.WithOption("kafka.bootstrap.servers", broker.Addr()),
		runner.WithOption("execution.checkpointing.dir", t.TempDir()),
		runner.WithOption("execution.checkpointing.interval", "1 s"),
		runner.WithOption("parallelism.default", "2"),
		runner.WithOption("pipeline.check-wire", "true"),
	}
	job, err := runner.Start(ctx, "hold", build, append(common, runner.WithOption("state.backend.type", first))...)
	expect.NoError(t, err)
	for range input {
		select {
		case <-stored:
		case <-job.Done():
			t.Fatal(job.Wait())
		}
	}
	savepoint, err := job.StopWithSavepoint(ctx, t.TempDir())
	expect.NoError(t, err)
	expect.NoError(t, client.ProduceSync(ctx, &kgo.Record{Key: []byte("release")}).FirstErr())
	expect.NoError(t, runner.Run(ctx, "hold", build, append(common, runner.WithRestore(savepoint),
		runner.WithOption("state.backend.type", second), runner.WithOption("execution.until-caught-up", "true"))...))

	got := map[string][]*kgo.Record{}
	for n := 0; n < len(outputs)*len(input) && ctx.Err() == nil; {
		for r := range client.PollFetches(ctx).RecordsAll() {
			got[r.Topic] = append(got[r.Topic], r)
			n++
		}
	}
	for _, topic := range outputs {
		if lines := describe(got[topic]); !slices.Equal(lines, want) {
			t.Errorf("topic %s has\n%q, want\n%q", topic, lines, want)
		}
	}
}

func TestMessagesSurviveState(t *testing.T) {
	t.Parallel()
	order := []byte(`{"ID":"a","Amount":7,"At":"2026-01-01T12:00:00+02:00"}`)
	t.Run("struct", func(t *testing.T) {
		t.Parallel()
		passThroughState(t, codec.JSON[Order](), order, "heap", "lsm")
	})
	t.Run("empty Protobuf message", func(t *testing.T) {
		t.Parallel()
		passThroughState(t, protobuf.For(&wrapperspb.StringValue{}), []byte{}, "lsm", "heap")
	})
}
