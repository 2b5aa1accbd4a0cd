package kafka_test

import (
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

func buildTraced(job *stream.Job) {
	orders := stream.From(job, "orders", kafka.MessageSource("orders", codec.String(), codec.JSON[Order]()))
	large := stream.Filter(orders, func(m kafka.Message[string, Order]) bool { return m.Value.Amount > 1000 })
	stream.To(large, "large", kafka.MessageSink("large-orders", codec.String(), codec.JSON[Order]()))
}

// This job passes keys and headers, such as a trace context, from its input to its output. It needs a broker.
func ExampleMessage() {
	runner.Main("orders", buildTraced)
}
