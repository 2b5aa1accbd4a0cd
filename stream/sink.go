package stream

import (
	"os"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/console"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/endpoint"
)

// To writes the records of s to a sink. The id identifies the sink's pending commits in snapshots.
func To[T, C any](s Stream[T], id string, sink connector.Sink[T, C], opts ...Option) {
	addSink(begin(id, "sink", opts, s.input()), endpoint.NewSink(sink))
}

// KeyedTo is like [To], but one subtask of the sink receives all records of a key, at any parallelism. Those that one
// subtask has emitted keep their order. Use it where the last record of a key wins, as in a compacted topic or an
// upsert. To suffices if the stream is already divided by that key and the sink has the same parallelism.
//
// A sink can change between To and KeyedTo across a restore.
func KeyedTo[K comparable, T, C any](s Keyed[K, T], id string, sink connector.Sink[T, C], opts ...Option) {
	addSink(begin(id, "sink", opts, s.input()), endpoint.NewSink(sink))
}

func addSink(c *declare.Call, sink *endpoint.Sink) {
	c.Role = graph.Sink
	c.Stateful = true
	c.Body = sink
	c.NeedsKeyOrder = ability.NeedsKeyOrder(sink.Connector())
	c.Describe("delivery", sink.Delivery())
	c.Add()
}

// Print writes each record to standard output, prefixed with the label and the subtask.
func Print[T any](s Stream[T], label string, opts ...Option) {
	c := begin("", "print", opts, s.input())
	c.Role, c.Body = graph.Sink, endpoint.NewSink(console.Sink[T](os.Stdout, label))
	c.Add()
}
