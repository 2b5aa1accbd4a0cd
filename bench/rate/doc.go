// Command rate measures the throughput of a job that is built with the public API and run on the
// embedded runner:
//
//	go run ./rate -job keyed -records 40000000 -keys 1000000 -parallelism 2 -json
//	go run ./rate -job keyed -scale
//	go run ./rate -job kafka-load -records 5000000 -keys 10000 -bootstrap-servers localhost:9092
//	go run ./rate -job kafka-copy -records 5000000 -keys 10000 -bootstrap-servers localhost:9092
//	go run ./rate -job kafka-copy -rate 100000 -records 3000000 -bootstrap-servers localhost:9092
//
// For a synthetic job it reports the steady-state rate, which excludes the first third of the
// records as warm-up. For a Kafka job it reports the rate of the whole run. With -rate it measures
// a Kafka job's latency instead.
//
// # Jobs
//
//   - source: Generates and discards records.
//   - chain: Map, filter (7 of 8 pass) and map, all chained.
//   - keyed: Counts per key in value state and emits every 1,024th count.
//   - keyed-string: The same, keyed by a 36-character id.
//   - dedupe: Passes the first record of each id, using value state with a TTL of one hour.
//   - mapstate: Counts per key and val % 16 in map state.
//   - timers: Deletes the key's event-time timer and sets one 5 s later; reports quiet keys.
//   - tumbling: Sums per key in event-time windows of 10 s.
//   - sliding: Sums per key in windows of 60 s that slide by 1 s.
//   - profile: Gets and sets a struct with a string, a count and the last 10 values.
//   - history: Adds a struct to a list; reads and clears the list at 20 elements.
//   - bigmap: Counts per key in the map state of one of 8 stream keys.
//   - sliding-hour, tumbling-slow: Sum in windows of 1 h that slide by 1 s, or of 10 s; 200 records per second of
//     event time.
//   - p99-sliding, p99-tumbling: The 99th percentile in windows of 1 h that slide by 1 min, or of 1 min; 1,000
//     records per second of event time.
//
// Record i has key = mix64(i) % KEYS and val = i & 1023, where mix64 is the finalizer of SplitMix64. The records are
// divided among the source subtasks and interleaved in event time, with 1,000 records per millisecond. Watermarks
// allow 100 ms of disorder. The jobs profile, history, bigmap and p99-… have val = mix64(^i) & 1023.
//
// For peers/flink/run.sh, FILL=1 corresponds to -fill, and VALUE=100 to -value-bytes 100.
//
// # Kafka jobs
//
// kafka-load writes the input: uncompressed JSON records of about 85 bytes, in 4 partitions, with 100 records per
// millisecond of event time. kafka-read decodes the records into a struct and discards them. kafka-window sums per key
// in windows of 10 s, with 2 s of disorder, and writes JSON to a new topic of 4 partitions, exactly once.
//
// # Output
//
// In the JSON output, cpu_us_per_record covers the whole process. batch_gap_p999_us measures the time between the
// starts of two pieces of work in a stage that did not wait in between. For each checkpoint, encoding_ms is the time
// for encoding and writing, including waits and summed over the subtasks, and barrier_max_us is the longest time that
// a subtask spent on its barrier.
//
// rate refuses a flag that has no effect on the job, and a -checkpoint-dir that holds checkpoints of an earlier run.
// A run fails if the job did not read all records.
//
// # Latency through Kafka
//
// kafka-copy maps each record to a struct of three fields, and writes it to another topic. With -rate N, kafka-copy and
// kafka-window are the jobs copy and window of the command live, which describes the measurement. They run within this
// process, on 4 partitions, for as long as -records last at N per second. The first 3 s are excluded. The default
// -checkpoint-interval is 970 ms here, because with 1 s every window would end at the same distance from a checkpoint.
package main
