// Package weir is the overview of Weir, a stateful stream processor with checkpoints and
// exactly-once output. It exports nothing. Most jobs need only the twenty names below.
//
// # Run and test a job
//
//   - [github.com/weirstream/weir/stream.Job] is the graph that a job's build function describes.
//   - [github.com/weirstream/weir/runner.Main] makes the job a program, with flags, signal
//     handling and a dashboard.
//   - [github.com/weirstream/weir/runner.Run] runs the job inside an existing program.
//   - [github.com/weirstream/weir/streamtest.Run] runs the job in a test and returns its records.
//
// # Read and write
//
//   - [github.com/weirstream/weir/stream.From] begins a stream at a source.
//   - [github.com/weirstream/weir/stream.To] ends a stream at a sink.
//   - [github.com/weirstream/weir/connector/kafka.Source] reads a Kafka topic.
//   - [github.com/weirstream/weir/connector/kafka.Sink] writes to a Kafka topic.
//   - [github.com/weirstream/weir/connector/funcsink.New] makes a sink of one function.
//   - [github.com/weirstream/weir/codec.JSON] converts between records and JSON.
//
// # Transform records
//
//   - [github.com/weirstream/weir/stream.Map] converts each record.
//   - [github.com/weirstream/weir/stream.Filter] drops records.
//   - [github.com/weirstream/weir/stream.KeyBy] partitions a stream by key, as keyed state, windows
//     and joins require.
//
// # Aggregate and join in event time
//
//   - [github.com/weirstream/weir/watermark.Bounded] reads the time of each record, and bounds
//     how far records are out of order.
//   - [github.com/weirstream/weir/stream.Aggregate] computes a result for each key and window.
//   - [github.com/weirstream/weir/window.Tumbling] divides time into windows of equal length.
//   - [github.com/weirstream/weir/agg.Sum] adds up a number of each record.
//   - [github.com/weirstream/weir/stream.IntervalJoin] pairs the records of two streams that are
//     close in time.
//
// # Keep your own state
//
//   - [github.com/weirstream/weir/stream.Process] runs a function that has state and timers.
//   - [github.com/weirstream/weir/state.ValueIn] declares a value for each key, which survives
//     restarts.
//
// # Beyond these names
//
// Package [github.com/weirstream/weir/stream] lists all operators by task, and package
// [github.com/weirstream/weir/table] joins, aggregates and serves data that changes. The other
// sources and sinks are below [github.com/weirstream/weir/connector]. The manual begins at
// docs/README.md in the repository.
package weir
