package kafka_test

import (
	"crypto/tls"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

type Order struct {
	ID     string
	Amount int64
	At     time.Time
}

func (o Order) Time() time.Time { return o.At }
func (o Order) Key() []byte     { return []byte(o.ID) }

func build(job *stream.Job) {
	cluster := kafka.Brokers("broker-1:9093", "broker-2:9093")
	secure := kafka.Client(kgo.DialTLSConfig(&tls.Config{MinVersion: tls.VersionTLS13}))

	orders := stream.From(job, "orders",
		kafka.Source("orders", codec.JSON[Order](), cluster, secure,
			kafka.StartAt(kafka.Committed("orders-job", kafka.Earliest())),
			kafka.Group("orders-job")),
		watermark.Bounded(5*time.Second, Order.Time).Idle(time.Minute))
	large := stream.Filter(orders, func(o Order) bool { return o.Amount > 1000 })
	stream.To(large, "large", kafka.KeyedSink("large-orders", Order.Key, codec.JSON[Order](), cluster, secure,
		kafka.ExactlyOnce("large-orders")))
}

// This job copies the large orders to another topic, exactly once. It needs a broker and checkpoints.
func Example() {
	runner.Main("orders", build)
}
