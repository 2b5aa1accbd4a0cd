package table

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/stream"
)

// To writes a table to a sink, such as kafka.TableSink or postgres.TableSink. It writes nothing until
// the sources of t have delivered their initial load. Then it writes each changed key once per
// checkpoint and at the end of the input, so the sink never receives an intermediate value. See
// Immediately for lower latency. A dry run takes no checkpoints, so it implies Immediately.
//
// Only an exactly-once sink is certain to equal the table after a failure. To never deletes a row that
// the job's state lacks, so empty the destination before --fresh or --rewind; the sink then receives all rows again.
// The exactly-once sinks of Kafka and PostgreSQL refuse such a start while they hold rows that the job has committed.
//
// The sink has the id, and the operator ID-rows stores the rows.
//
//go:noinline
func To[K comparable, V, C any](t Table[K, V], id string, sink connector.Sink[Upsert[K, V], C], opts ...stream.Option) {
	c := begin(id, "table-sink", opts, t.t.ByKey())
	upserts := tables.Publish(c, tables.Publication{
		Table: t.t, ExactlyOnce: sink.Delivery() == connector.ExactlyOnce, Upserts: erased.Of[Upsert[K, V]](),
		Describe: func(key, row, result erased.Ref) {
			*erased.As[Upsert[K, V]](result) = Upsert[K, V]{Key: *erased.As[K](key), Value: copyOf[V](row)}
		},
	})
	stream.To(stream.Stream[Upsert[K, V]](upserts), id, sink, connectorOptions(c)...)
}

// Immediately makes To write the changes after the initial load within the job's buffer timeout,
// including intermediate values. An exactly-once sink still shows them only after the next checkpoint.
func Immediately() stream.Option {
	return options().Wrap(declare.Option{Name: "table.Immediately", Owners: "table.To"}).(stream.Option)
}
