// Command aging compares what a young job and an old job cost at equal live data:
//
//	go run ./runtime/aging -backend heap -ages 100,1000
//	go run ./runtime/aging -shapes values -keys 400000 -memory 80mb -pace 400ms -over 48 -ages 64
//	go run ./runtime/aging -shapes values -keys 10000 -per 10 -standby -pace 10s -ages 30 -over 24
//	go run ./runtime/aging -slow
//
// The first command runs eight shapes side by side, and the second a quiet job. The third takes five minutes, and
// prints the monthly bill of a job with a warm standby. The fourth runs the slow job. The program needs
// Linux for the fields rss and fds.
//
// # Method
//
// The job runs at parallelism -p, with incremental checkpoints and a local copy. Each step feeds -per records, advances
// event time by an hour, and takes one checkpoint. State, input files and topics live for -life steps. Keys never
// repeat, unless -keys loads a fixed set first. A directory imitates an object storage, and counts the requests that
// S3 would receive. Kafka is imitated within the process, so its data counts as heap.
//
// Compactions recur every few checkpoints, so -over must cover several of them.
//
// # Shapes
//
//   - values: Keeps the last record of each key, without expiry, in -operators operators in a row.
//   - timers: The same in one operator, until an event-time timer deletes the record.
//   - ttl, ttlmap: Keep the records in value state, or in the maps of 16 keys, with a time to live.
//   - dedupe, eventdedupe: Remove duplicates in processing time, or in event time.
//   - tumbling, sliding, sessions: Windows. The sessions keep their records.
//   - join, temporal, latest: An interval join, a temporal join and a join with the latest record.
//   - pattern: Finds an odd record that is followed by an even record.
//   - tables: A table whose rows are deleted again, a GroupBy and a JoinOn.
//   - hourly: A file sink with a folder and a marker for each hour.
//   - kafka, kafkalog: An exactly-once Kafka sink, with transactions or with a write-ahead log.
//   - slow: Eight operators that count the records of each key, and four that keep each record until a timer.
//   - none: Only the source.
//   - all: eventdedupe, tumbling, sliding, sessions, join, temporal, pattern and tables.
//
// The shapes dedupe, ttl, ttlmap and latest expire by the wall clock and need -pace. If a step takes longer than the
// pace, less data is live.
//
// # The slow job
//
// With -slow, twelve operators at parallelism 3 have 10 MB of state in a budget of 16 MB. A backlog sends many of them to
// the disk. Then follow 100 steps of 880 records, which stand for 440 records per second and a checkpoint every 2 s. The
// steps do not wait, unless -pace is set. With -keys 20000, the state exceeds the budget after the backlog too.
//
// The only line has the sum of all counts and the peak memory of the process. Its other fields cover the steps after the
// backlog: the CPU time per record, the uploaded bytes and files, and at the end the memory of keyed state and the files in
// the storage.
//
// # Output
//
// The program prints a line at each of the -ages. Without a standby, a job on generated records then prints a line
// for a restart.
//
//   - snapshot: The mean size of the state in a checkpoint.
//   - state, rss, heap: The memory of keyed state, of the process, and of Go's heap.
//   - storage, local: The files and bytes in the storage, and on the local disk.
//   - series: The number of metric series.
//   - put, list, get, up, down, cpu, wall: The requests, traffic and time per step, averaged over -over steps.
//   - requests, traffic, cores: With -standby, the cost of 30 days for each process, at $5 per million PUT or LIST
//     requests and $0.40 per million GET requests.
package main
