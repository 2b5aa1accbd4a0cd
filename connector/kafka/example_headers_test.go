package kafka_test

import (
	"encoding/json"

	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// TracedOrder carries the W3C trace context of its record. State stores it like any other field.
type TracedOrder struct {
	Order Order
	Trace []kafka.Header
}

func decodeTraced(r *kafka.Record, emit func(TracedOrder, int64)) error {
	var o TracedOrder
	if err := json.Unmarshal(r.Value, &o.Order); err != nil {
		return err
	}
	for _, h := range r.Headers {
		// Other headers, such as a schema id, describe only the record that they came with.
		if h.Key == "traceparent" || h.Key == "tracestate" {
			o.Trace = append(o.Trace, h)
		}
	}
	emit(o, r.Millis())
	return nil
}

func encodeTraced(o TracedOrder, r *kafka.Record) (err error) {
	r.Key = o.Order.Key()
	r.Headers = o.Trace
	r.Value, err = json.Marshal(o.Order)
	return err
}

func buildTraced(job *stream.Job) {
	orders := stream.From(job, "orders", kafka.SourceFunc("orders", decodeTraced))
	large := stream.Filter(orders, func(o TracedOrder) bool { return o.Order.Amount > 1000 })
	stream.To(large, "large", kafka.SinkFunc("large-orders", encodeTraced))
}

// This job passes the headers of a trace context from its input to its output. It needs a broker.
func Example_headers() {
	runner.Main("orders", buildTraced)
}
