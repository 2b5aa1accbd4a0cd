//go:build long

package kafka_test

import (
	"context"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
)

func TestExamplePassesTheTraceContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	broker := kafkatest.Start(t)
	broker.CreateTopic("orders", 1)
	broker.CreateTopic("large-orders", 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.ConsumeTopics("large-orders"))
	expect.NoError(t, err)
	defer client.Close()
	headers := []kgo.RecordHeader{{Key: "other"}, {Key: "traceparent", Value: []byte("00-0af7-b7ad-01")}}
	order := &kgo.Record{Topic: "orders", Value: []byte(`{"amount":2000}`), Headers: headers}
	expect.NoError(t, client.ProduceSync(ctx, order).FirstErr())
	expect.NoError(t, runner.Run(ctx, "orders", buildTraced, runner.WithOption("kafka.bootstrap.servers", broker.Addr()),
		runner.WithOption("execution.until-caught-up", "true"),
		runner.WithOption("execution.checkpointing.dir", t.TempDir())))
	if got := client.PollFetches(ctx).Records(); len(got) != 1 || !reflect.DeepEqual(got[0].Headers, headers[1:]) {
		t.Errorf("got %v", got)
	}
}
